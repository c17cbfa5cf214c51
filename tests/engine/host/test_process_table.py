"""Several threads may read the processes of this host at once."""

import os

import psutil

from engine import ROOT
from engine.host import processes


def test_a_reading_is_not_overwritten_by_another_one(monkeypatch):
    each = psutil.process_iter

    def interrupted(*attributes):
        for process in each(*attributes):
            process.info = {"pid": process.pid}  # what the reading of another thread leaves there
            yield process

    monkeypatch.setattr(psutil, "process_iter", interrupted)
    assert os.getpid() not in processes.find_by_command_line("python")
    assert (psutil.Process(), os.getcwd()) in processes.each_with("cwd")


def test_no_module_reads_the_info_that_threads_share():
    files = [file for folder in ("engine", "apps", "chaosboard") for file in (ROOT / folder).rglob("*.py")]
    assert [file for file in files if "process_iter([" in file.read_text()] == []
