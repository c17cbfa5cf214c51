"""Lists the log lines that findings quote: `python -m bench.applications.quotes DIR`.

DIR is that of `python -m bench.applications --assess --keep DIR`. The present rules read its runs again.
"""

import json
import sys
from collections.abc import Iterator
from pathlib import Path

from engine.assessment import Plan, Try
from engine.assessment.reports import reporting
from engine.assessment.result import Finding
from engine.formats import stack_traces, text
from engine.judge.result import Result

WIDTH = 200  # characters of an excerpt


def defects(journal: Path) -> list[Finding]:
    files = sorted(journal.glob("try-*.json"), key=lambda file: int(file.stem.removeprefix("try-")))
    stored = [json.loads(file.read_text()) for file in files]
    tries = [Try(one["step"], one["run"], Result.from_dict(one["result"]), one["took"]) for one in stored]
    plan = Plan.from_dict(json.loads((journal / "plan.json").read_text()))
    return list(reporting.build_report(plan, tries).defects)


def lines(finding: Finding) -> Iterator[str]:
    yield f"  {finding.key}, under {finding.question}"
    yield f"    cause: {finding.cause or 'none'}"
    for excerpt in (each for each in finding.evidence if each.type == "log"):
        trace = stack_traces.read(excerpt.text)
        line = (trace and trace.error) or excerpt.text.partition("\n")[0]
        yield f"    excerpt: {text.shorten(line, WIDTH)}"


def main(words: list[str]) -> int:
    plans = sorted(Path(words[0]).glob("*/assessments/*/plan.json")) if len(words) == 1 else []
    if not plans:
        print(f"No kept assessment was found.\n\n{__doc__}", file=sys.stderr)
        return 2
    for plan in plans:
        print(plan.parents[2].name)
        for finding in defects(plan.parent):
            print(*lines(finding), sep="\n")
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
