"""Histories as other tools write them: without times, without a process, in one array; and what was there at first."""

import gzip
import json
import zipfile
from pathlib import Path
from typing import Any

import pytest

from engine.__main__ import main
from engine.history import read
from tests.support.inputs.spellings import SPELLINGS, edn_event

STALE = [("write", 1, 1), ("write", 2, 2), ("read", None, 1)]  # f, argument, answer: 1 is read after 2
RIGHT = [("write", 1, 1), ("write", 2, 2), ("read", None, 2)]


def events(calls: list[tuple[str, Any, Any]], **common: Any) -> list[dict[str, Any]]:
    return [
        {"process": i, "type": kind, "f": f, "value": argument if kind == "invoke" else result, **common}
        for i, (f, argument, result) in enumerate(calls)
        for kind in ("invoke", "ok")
    ]


def check(monkeypatch: pytest.MonkeyPatch, file: Path, *options: str) -> int:
    monkeypatch.setattr("sys.argv", ["engine", "check", str(file), *options])
    return main()


@pytest.mark.parametrize("spelling", SPELLINGS)
@pytest.mark.parametrize(("calls", "status"), [(RIGHT, 0), (STALE, 1)], ids=["right", "stale"])
def test_order_is_not_lost_where_there_are_no_times(
    spelling: str, calls: list[Any], status: int, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    suffix, write = SPELLINGS[spelling]
    file = tmp_path / f"history{suffix}"
    file.write_text(write(events(calls)))
    assert check(monkeypatch, file) == status


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
def test_a_history_may_be_encoded_as_windows_does(
    encoding: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (tmp_path / "h.jsonl").write_text("\r\n".join(map(json.dumps, events(STALE))), encoding=encoding)
    assert check(monkeypatch, tmp_path / "h.jsonl") == 1


def test_the_folder_and_the_archive_of_a_test_are_histories_with_the_value_of_its_model(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    store = tmp_path / "store" / "20260101T000000"
    store.mkdir(parents=True)
    calls = [("write", 7, 7), ("cas", [7, 1], [7, 1]), ("read", None, 1)]
    (store / "history.edn").write_text("\n".join(map(edn_event, events(calls))))
    (store / "test.fressian").write_bytes(b"\x00\xff")
    model, end = ":model #knossos.model.CASRegister{:value 5}", ":model #knossos.model.CASRegister{:value 1}"
    (store / "jepsen.log").write_text(f"INFO Running test: {{{model}}}\n0\t:invoke\t:write\t7\n{{{end}}}\n")
    with zipfile.ZipFile(tmp_path / "store.zip", "w") as archive:
        for file in store.iterdir():
            archive.write(file, f"store/{file.name}")
    (tmp_path / "h.edn.gz").write_bytes(gzip.compress((store / "history.edn").read_bytes()))
    for path in (store, tmp_path / "store", tmp_path / "store.zip"):
        assert check(monkeypatch, path) == 0
        assert "initial value 5" in capsys.readouterr().out
    assert check(monkeypatch, tmp_path / "h.edn.gz") == 0
    (tmp_path / "empty").mkdir()
    assert check(monkeypatch, tmp_path / "empty") == 3
    assert "has no history; the file must be called history.edn" in capsys.readouterr().err


def test_answers_without_calls_are_judged_as_far_as_they_tell(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    """Each call may have been at any time after the last answer of its process."""

    def judged(calls: list[Any], process: Any) -> int:
        answers = [event | {"process": process(event["process"])} for event in events(calls)[1::2]]
        (tmp_path / "h.edn").write_text("\n".join(map(edn_event, answers)))
        return check(monkeypatch, tmp_path / "h.edn")

    assert judged(STALE, lambda n: 0) == 1
    assert judged(STALE, lambda n: n) == 2
    assert "the history has no calls" in capsys.readouterr().out
    skew = [("txn", None, [["r", 1, []], ["append", 2, 1]]), ("txn", None, [["r", 2, []], ["append", 1, 1]])]
    reads = ("txn", None, [["r", 1, [1]], ["r", 2, [1]]])
    assert judged([*skew, reads], lambda n: n) == 1
    assert judged([skew[0], reads], lambda n: n) == 1  # 1 was never appended to key 1
    assert judged(skew[:1], lambda n: n) == 0


def test_steps_of_transactions_may_have_long_names_and_any_f(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    calls = [("write", [["write", 1, 1]], [["write", 1, 1]]), ("read", [["read", 1, None]], [["read", 1, 2]])]
    (tmp_path / "h.edn").write_text("\n".join(map(edn_event, events(calls))))
    assert check(monkeypatch, tmp_path / "h.edn") == 1


def test_values_that_only_clojure_knows_are_read_past(tmp_path: Path) -> None:
    odd = '#inst "2019-01-01" #"a.b" #object[a.B 0x12 "b"] #<Atom@1 {> ##NaN ##-Inf #:a{:b 1} \\a 1/2 {{:a 1} #{1}}'
    nemesis = f"{{:process :nemesis, :type :info, :f :start, :value [{odd}]}}"
    (tmp_path / "h.edn").write_text(f"{nemesis}\n{edn_event(events(RIGHT)[0])}")
    (op,) = read(tmp_path / "h.edn").ops
    assert (op.f, op.value) == ("write", 1)


def test_one_client_needs_no_process_and_transactions_no_f(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    lines = [{k: v for k, v in event.items() if k != "process"} for event in events(STALE)]
    (tmp_path / "a.jsonl").write_text("\n".join(map(json.dumps, lines)))
    assert check(monkeypatch, tmp_path / "a.jsonl") == 1
    reads = [("txn", [["append", 1, 1]], [["append", 1, 1]]), ("txn", [["r", 1, None]], [["r", 1, [2]]])]
    lines = [{k: v for k, v in event.items() if k != "f"} for event in events(reads)]
    (tmp_path / "b.edn").write_text("\n".join(map(edn_event, lines)))
    assert check(monkeypatch, tmp_path / "b.edn") == 1


@pytest.mark.parametrize(
    ("spec", "calls", "options", "status", "said"),
    [
        ("register", [("read", None, 0), ("write", 7, 7), ("read", None, 7)], (), 0, "initial value 0"),
        ("register", [("write", 7, 7), ("read", None, 0)], (), 1, ""),  # too late to have been there at first
        ("register", [("write", 7, 7), ("read", None, 0)], ("--initial", "0"), 1, "initial value 0"),
        ("register", [("read", None, 3)], ("--initial", "4"), 1, "initial value 4"),
        ("cas-register", [("cas", [0, 7], [0, 7]), ("read", None, 7)], (), 0, "initial value 0"),
        ("kv", [("get", None, ""), ("append", "x", "x"), ("get", None, "x")], (), 0, 'initial value ""'),
        ("kv", [("append", "x", "x"), ("get", None, "")], (), 1, ""),
    ],
)
def test_a_register_may_have_had_a_value_before(
    spec: str,
    calls: list[Any],
    options: tuple[str, ...],
    status: int,
    said: str,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
) -> None:
    (tmp_path / "h.jsonl").write_text("\n".join(map(json.dumps, events(calls))))
    assert check(monkeypatch, tmp_path / "h.jsonl", "--spec", spec, *options) == status
    assert said in capsys.readouterr().out
