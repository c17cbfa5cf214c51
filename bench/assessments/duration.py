"""How long a sound service with five dependencies takes: `python -m bench.duration [quick] [full]`.

The service is the API of the lab's shop. It calls PostgreSQL, a Redis cache, Redis under Sentinel and two HTTP services.
It must have no defect, within 3 minutes with --quick and within 10 without. With KEEP=1, the files stay.
"""

import os
import shutil
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from engine import document
from tests.engine.twins import shops
from tests.support.network.proxies import end_proxies
from tests.support.runs.wardens import end_warden

LIMITS = {"quick": 180.0, "full": 600.0}  # seconds


def is_in_time(file: Path, form: str) -> bool:
    options = ["--restart", "--fail-on", "defects", *(["--quick"] if form == "quick" else [])]
    began = time.monotonic()
    status = subprocess.run([sys.executable, "-m", "engine", "assess", str(file), *options]).returncode
    took = time.monotonic() - began
    print(f"{form}: {took:.0f} s (limit {LIMITS[form]:.0f} s), exit status {status}", flush=True)
    return status == 0 and took <= LIMITS[form]


def main(words: list[str]) -> int:
    folder = Path(tempfile.mkdtemp(prefix="duration-"))
    folder.chmod(0o711)
    os.environ["CHAOSBOARD_STATE"] = str(folder / "state")
    try:
        with shops.started(shops.SHOP, folder, 0, weak=[]) as shop:
            services = [service for service in shop.documents() if service["kind"] != "worker"]
            (file := folder / "shop.yaml").write_text(
                document.dump({"target": "shop api", "targets": services})
            )
            results = [is_in_time(file, form) for form in LIMITS if form in (words or LIMITS)]
    finally:
        end_warden(folder / "state")
        end_proxies(folder / "state")
        if not os.environ.get("KEEP"):
            shutil.rmtree(folder)
    return int(not all(results))


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
