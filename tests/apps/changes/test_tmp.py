import os
import time
import traceback

from tests.apps.changes.test_sequences import *


def short(e):
    import re
    out = []
    for x in getattr(e, "__notes__", []):
        if x.startswith("state.") and "check_" not in x:
            out.append(x.split("(")[0][6:] + str(re.findall(r"(?:name|user|way|meanwhile)='([^']*)'", x)[:2] + re.findall(r"(?:way|meanwhile)='([^']*)'", x)))
    return " ".join(out)
def test_tmp(start):
    end, n, seen = time.monotonic() + int(os.environ["T"]), int(os.environ["S"]), set()
    while time.monotonic() < end:
        n += 1
        try:
            run_state_machine_as_test(
                seed(n)(lambda: Sequence(start)),
                settings=settings(
                    max_examples=6,
                    stateful_step_count=6,
                    database=None,
                    deadline=None,
                    phases=["generate"],
                    report_multiple_bugs=False,
                    suppress_health_check=list(HealthCheck),
                ),
            )
        except Exception as e:
            fr = [
                f"{f.filename.split('/')[-1]}:{f.lineno}"
                for f in traceback.extract_tb(e.__traceback__)
                if "site-packages" not in f.filename
            ][-4:]
            if str(fr) not in seen:
                seen.add(str(fr))
                print(
                    "\n##",
                    n,
                    fr,
                    repr(e)[:450],
                    short(e),
                    sep="\n  ",
                    flush=True,
                )
    print("seeds", n)


def test_why(start):
    from apps.assessments.lists import proposals, running
    from apps.targets.models import Target

    running.prepare(proposals.list_of(Target.objects.get(name="web")), "paul")
