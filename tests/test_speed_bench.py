"""`bench.speed` leaves out no route and no command without a reason."""

import pytest
from django.core.management import get_commands, load_command_class

from bench.dashboard.speed import _commands, _table
from bench.dashboard.speed._cases import CASES, NOT_TIMED
from bench.dashboard.speed._routes import Request, find_requests, key_of


def test_each_route_has_its_arguments_or_a_reason() -> None:
    requests, problems = list(find_requests()), {}
    for request in requests:
        try:
            if not request.reason:
                request.sources()
        except LookupError as error:
            problems[request.name] = str(error)
    assert problems == {}
    names = {request.name for request in requests}
    assert {"/", "/runs/{pk}/report/pdf", "GET /api/v1/findings?limit=100", "POST /api/v1/halt"} <= names
    keys = {f"{method}{key_of(each.route)}" for each in requests for method in ("", f"{each.method} ")}
    assert (CASES.keys() | NOT_TIMED.keys()) - keys == set()


def test_a_route_with_an_unknown_argument_is_not_passed_over() -> None:
    with pytest.raises(LookupError, match="has no value"):
        Request("widgets/{pk}/").sources()


def test_each_command_has_its_arguments_or_a_reason() -> None:
    lines = _commands.find_lines()
    assert {line: problem for line, problem in lines.items() if problem} == {}
    assert {"doctor", "lab list", "manage migrate", "up --help"} <= lines.keys()
    assert _commands.LINES.keys() | _commands.ONLY_HELP.keys() <= dict(_commands.parsers()).keys()


def test_no_command_imports_all_pages_only_to_check_them() -> None:
    own = {name: app for name, app in get_commands().items() if app.startswith(("apps.", "chaosboard"))}
    assert [
        name for name, app in own.items() if load_command_class(app, name).requires_system_checks == "__all__"
    ] == []


def test_the_benchmark_fails_for_what_is_slow_grows_or_was_not_timed() -> None:
    def page(seconds: float, kind: str = _table.PAGE) -> dict[str, object]:
        return {"kind": kind, "seconds": seconds}

    usual = {"fine": page(0.05), "slow": page(0.15), "growing": page(0.02), "csv": page(0.2, _table.EXPORT)}
    large = {"fine": page(0.1), "slow": page(0.3), "growing": page(0.1), "csv": page(1.8, _table.EXPORT)}
    large["refused"] = {"kind": _table.PAGE, "problem": "409"}
    large["pdf"] = {"kind": _table.EXPORT, "export": "/report/{form}"}
    assert list(_table.find_problems({"usual": usual, "large": large})) == [
        "large: slow takes 300 ms",
        "growing grows 5.0 times",
        "large: NOT TIMED refused: 409",
        "large: NOT TIMED /report/{form}: it has none of the formats",
    ]


def test_the_summary_has_the_figures_of_the_goals() -> None:
    def figures(page: float, command: float) -> dict[str, dict[str, object]]:
        return {
            "/runs/": {"kind": _table.PAGE, "seconds": page},
            "/audit/": {"kind": _table.PAGE, "seconds": 0.1},
            "/new/": {"kind": _table.PAGE, "problem": "404"},
            "chaosboard list": {"kind": _table.COMMAND, "seconds": command},
        }

    ours, peer = {"usual": figures(0.1, 1), "large": figures(0.3, 1)}, {"large": figures(0.1, 4)}
    assert list(_table.summarize({_table.OURS: ours, _table.PEER: peer})) == [
        "ours: 2 pages and API calls, median 200 ms, 1 above 200 ms, worst 300 ms: /runs/",
        "ours: worst growth of any page, 3.0 times: /runs/",
        "peer: 2 pages and API calls, median 100 ms, 0 above 200 ms, worst 100 ms: /runs/",
        "chaosboard list: 1000 ms, 0.25 of the peer's 4000 ms",
    ]
