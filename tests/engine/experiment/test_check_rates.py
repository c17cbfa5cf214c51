"""Only the target and the entry are checked at the full rate."""

from engine.experiment import Experiment

CALLS = {"front": ["api"], "api": ["db"], "db": ["disk"], "disk": [], "mailer": ["db"]}


def rates(**parts):
    targets = [
        {
            "name": name,
            "kind": "http",
            "depends_on": called,
            "nodes": [{"name": "n", "address": "127.0.0.1:1"}],
        }
        for name, called in CALLS.items()
    ]
    targets[-1] |= {"kind": "worker", "nodes": [{"name": "n", "driver": {"process": {"match": "mailer"}}}]}
    document = {"name": "rates", "target": "db", "targets": targets, "steady_state": [{"probe": "http"}]}
    experiment = Experiment.from_dict({**document, "watch": ["dependents", "disk"], **parts})
    bound = experiment.watching(experiment.watched_targets, experiment.targets[2])
    return {state.service or "db": state.every for state in bound.steady_state}


def test_services_behind_the_entry_and_workers_get_a_low_rate():
    assert rates() == {"db": 0.1, "front": 0.1, "api": 0.5, "disk": 0.5, "mailer": 0.5}


def test_a_written_rate_stays():
    written = [{"probe": "http"}, {"service": "api", "probe": "http", "every": "50ms"}]
    assert rates(steady_state=written)["api"] == 0.05


def test_a_limit_on_the_time_to_detect_needs_the_full_rate():
    watch = ["dependents", {"service": "api", "expect": {"detect_within": "300ms"}}]
    assert rates(watch=watch)["api"] == 0.1


def test_a_fault_that_could_fall_between_two_checks_needs_the_full_rate():
    assert rates(faults=[{"for": "400ms", "pause": {}}])["api"] == 0.1
