"""From `helm install` to findings on a real cluster: `python -m bench.helm [assess] [uninstall]`. It takes root.

`assess` enters the address of an application with three weaknesses on the first page, and assesses it and its fixed form.
`uninstall` removes the release during faults, and reads the API server and the kernel. Nothing but the address is typed.
"""

import argparse
import re
import sys
import time
from collections.abc import Callable, Collection, Iterable, Iterator
from typing import Literal

from engine.formats.json_object import Json
from tests.support.harness.deadline import until
from tests.support.kubernetes import real, shop
from tests.support.kubernetes.chart import NAME, Board, Release, traces

ADDRESS = f"http://web.{shop.NAMESPACE}.svc/"
DEFECTS: dict[Literal["weak", "fixed"], set[str]] = {
    "weak": {"no-timeout", "liveness-restart", "unclean-shutdown"},
    "fixed": set(),
}
ASSESSMENT_TIMEOUT = 1800  # seconds
THROUGH_AGENTS: list[Json] = [{"partition": {"nodes": "all", "to": "redis"}}, {"cpu": {"nodes": "all"}}]
THROUGH_API: list[Json] = [{"scale": {"replicas": 1}}]
Line = tuple[bool, str]  # whether it is as it should be, and what was seen


def set_up(board: Board, address: str = ADDRESS) -> int:
    """Enters the address, and returns the id of its service."""
    board.sign_in()
    page = board.submit("/services/address/add/", url=address)
    found = re.search(r"/services/(\d+)/setup/", str(page.url))
    assert found, page.text
    until(lambda: "Choose tests" in board.get(page.url).text)
    return int(found[1])


def finished(board: Board, service: int, **options: object) -> tuple[Json, Json]:
    """Makes an assessment, and returns it with its report."""
    end = time.monotonic() + ASSESSMENT_TIMEOUT
    options = {"fail_on": "defects", "allow_data_loss": True, **options}
    path = f"assessments/{board.api(f'services/{service}/assess', options)['id']}"
    while board.api(path)["state"] == "running" and time.monotonic() < end:
        time.sleep(5)  # the API is polled, as by a user's script
    return board.api(path), board.api(f"{path}/report/json")


def assessed(board: Board, service: int, form: Literal["weak", "fixed"]) -> Iterator[Line]:
    began = time.monotonic()
    ended, report = finished(board, service)
    defects = {finding["kind"] for finding in report["findings"] if finding["class"] == "defect"}
    untested = DEFECTS["weak"] & {kind["kind"] for kind in report["kinds"] if kind["state"] == "not-tested"}
    is_right = defects == DEFECTS[form] and ended["verdict"] == ("violated" if defects else "held")
    if untested:
        yield False, f"{form}: not tested: {', '.join(sorted(untested))}"
    if closed := ended["closed_findings"]:
        yield True, f"{form}: {len(closed)} findings closed"
    yield is_right, f"{form}: {ended['headline']}, after {time.monotonic() - began:.0f} s"
    for finding in report["findings"]:
        yield True, f"  {finding['class']} {finding['kind']}: {finding['text']} {finding['location'] or ''}"


def assess(release: Release) -> Iterator[Line]:
    board = release.board()
    service = set_up(board)
    for form in DEFECTS:
        shop.deploy(release.cluster, form)
        until(lambda: "Terminating" not in release.cluster.kubectl("get", "pods", f"-n={shop.NAMESPACE}"))
        yield from assessed(board, service, form)


def uninstalled(release: Release, name: str, faults: list[Json], remove: Callable[[], object]) -> Line:
    release.apply()
    board = release.board()
    set_up(board)
    release.kubectl("exec", f"{NAME}-0", "--", "python", "manage.py", "resume")
    before = traces(release.cluster, shop.NAMESPACE)
    board.inject("web", *faults)
    during, began = traces(release.cluster, shop.NAMESPACE), time.monotonic()
    remove()
    seconds, after = time.monotonic() - began, traces(release.cluster, shop.NAMESPACE)
    seen, left = ({key: now[key] for key in now if now[key] != before[key]} for now in (during, after))
    return bool(seen) and not left, f"{name}: seen {seen}; left after {seconds:.0f} s: {left or 'nothing'}"


def uninstall(release: Release) -> Iterator[Line]:
    def without_board() -> None:
        """The pod ends as by kill -9, and no other comes."""
        release.kubectl("delete", f"statefulset/{NAME}", "--cascade=orphan")
        release.kill_board()
        release.uninstall()

    shop.deploy(release.cluster, "fixed")
    yield uninstalled(release, "through agents", THROUGH_AGENTS, release.uninstall)
    yield uninstalled(release, "through the API", THROUGH_API, release.uninstall)
    yield uninstalled(release, "through the API, board killed", THROUGH_API, without_board)
    yield uninstalled(
        release, "through agents, --no-hooks", THROUGH_AGENTS, lambda: release.uninstall("--no-hooks")
    )


PARTS = {"assess": assess, "uninstall": uninstall}


def shown(lines: Iterable[Line]) -> int:
    """Prints each line as it comes, and returns the exit status."""
    wrong = 0
    for is_right, text in lines:
        print(f"{'ok' if is_right else 'WRONG':<6}{text}", flush=True)
        wrong += not is_right
    return int(wrong > 0)


def chosen_parts(description: str, parts: Collection[str]) -> list[str]:
    """Reads them from the command line."""
    parser, names = argparse.ArgumentParser(description=description), " or ".join(parts)
    parser.add_argument("parts", nargs="*", metavar="PART", help=f"{names}; default: both")
    wanted = parser.parse_args().parts or list(parts)
    if unknown := set(wanted) - set(parts):
        parser.error(f"Unknown part {min(unknown)}. Use {names}.")
    return wanted


def main(names: list[str]) -> int:
    if why := real.missing():
        print(f"Skipped: {why}.")
        return 0
    with real.running() as cluster, cluster.joined():
        cluster.add_engine_image()
        shop.deploy(cluster, "weak")
        release = Release(cluster, shop.NAMESPACE)
        release.provide()
        release.apply()
        return shown(line for name in PARTS if name in names for line in PARTS[name](release))


if __name__ == "__main__":
    sys.exit(main(chosen_parts("From `helm install` to findings on a real cluster.", PARTS)))
