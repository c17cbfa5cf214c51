"""python -m apps.reports.files.rendering PANGO SCRATCH: answers each line of JSON that `process.py` sends.

PANGO is the folder of a Pango that was fetched without root, or empty. SCRATCH is removed at the end.
"""

import base64
import gc
import json
import logging
import os
import resource
import shutil
import signal
import sys
from contextlib import suppress
from pathlib import Path

NICENESS = 5  # runs and pages go first, but a busy host still finishes a PDF
MAX_MEMORY = 2**31  # bytes
COLLECT_AFTER = 1_000_000  # new objects; a layout keeps nearly all, so a search for garbage finds little


def answer_requests(pango: str) -> None:
    answers, sys.stdout = sys.stdout, sys.stderr  # WeasyPrint prints advice

    def answer(**values: object) -> None:
        print(json.dumps(values), file=answers, flush=True)

    if pango:
        from engine.lab.fetching import unpacked

        unpacked.load(Path(pango))
    try:
        from apps.reports.files.rendering.layout import Typesetter
    except OSError as error:
        answer(missing=str(error))
        return
    typesetter = Typesetter(lambda page: answer(page=page))
    gc.freeze()
    for request in map(json.loads, sys.stdin):
        if "html" in request:
            answer(pages=typesetter.lay_out(**request))
        else:
            answer(pdf=base64.b64encode(typesetter.write_pdf(**request)).decode())


def limit_process() -> None:
    """Lowers this process's priority, limits its memory, and makes it the first victim of the OOM killer."""
    os.nice(NICENESS)
    with suppress(ValueError, OSError):  # the limit is lower already
        resource.setrlimit(resource.RLIMIT_DATA, (MAX_MEMORY, MAX_MEMORY))
    with suppress(OSError):
        Path("/proc/self/oom_score_adj").write_text("1000", encoding="ascii")


if __name__ == "__main__":
    limit_process()
    gc.set_threshold(COLLECT_AFTER, 0, 0)
    logging.basicConfig(level=logging.ERROR)  # WeasyPrint warns of each style rule that only browsers know
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    with suppress(KeyboardInterrupt, BrokenPipeError):  # it ends silently with its parent
        answer_requests(sys.argv[1])
    shutil.rmtree(sys.argv[2], ignore_errors=True)
    os._exit(0)
