"""Works out a period's figures from the diary of a generated year, by the rules in the manual.

It imports nothing of chaosboard, so that it can't share a mistake with it.
"""

from datetime import timedelta

NEVER = float("inf")


def figures(diary, start, end):
    past = [note for note in diary if note["at"] < end]
    runs = [describe_run(note, past) for note in notes(past, "run") if note["at"] >= start]
    counted = [run for run in runs if not run["is_repeat"] or run["verdict"] == "violated"]
    titles, listed = read_list(past)
    tests = {test: state_of(test, past, end) for test in listed}
    limits = objectives_at(past, end)
    ran = {run["test"] for run in runs}
    return {
        "tests": {
            titles[test]: (
                state,
                sum(run["test"] == test for run in counted),
                sum(run["test"] == test and run["verdict"] == "violated" for run in runs),
                latest and latest["number"],
            )
            for test, (state, latest) in tests.items()
        },
        "former_tests": sorted(
            [run["number"] for run in runs if run["test"] == test] for test in ran - listed
        ),
        "objectives": {key: (limits[key], state_of_objective(key, limits[key], tests)) for key in limits},
        "changes": [
            (note["at"], note["rto"], note["rpo"])
            for before, note in zip(notes(past, "objectives"), notes(past, "objectives")[1:], strict=False)
            if note["at"] >= start and (before["rto"], before["rpo"]) != (note["rto"], note["rpo"])
        ],
        "runs": [{key: value for key, value in run.items() if key != "test"} for run in runs],
        "totals": (
            len(counted),
            sum(run["verdict"] == "held" for run in counted),
            sum(run["verdict"] == "violated" for run in counted),
            sum(run["is_scheduled"] for run in counted),
            len(runs) - len(counted),
        ),
        "findings": sorted(findings(past, start)),
        "incidents": [
            (note["at"], note["duration"], note["duration"] > objectives_at(past, note["at"])["rto"])
            for note in notes(past, "incident")
            if note["is_real"] and note["at"] >= start
        ],
        "never_run": sorted(titles[test] for test, (state, _) in tests.items() if state == "never-run"),
        "skipped": [note["at"] for note in notes(past, "skipped") if note["at"] >= start],
    }


def notes(diary, what, **values):
    return [note for note in diary if note["what"] == what and values.items() <= note.items()]


def read_list(past):
    titles, listed = {}, set()
    for note in past:
        if "title" in note:
            titles[note["test"]] = note["title"]
        if note["what"] in ("listed", "relisted"):
            listed.add(note["test"])
        if note["what"] == "unlisted":
            listed.remove(note["test"])
    return titles, listed


def objectives_at(past, moment):
    latest = [note for note in notes(past, "objectives") if note["at"] <= moment][-1]
    return {"rto": latest["rto"], "rpo": latest["rpo"]}


def measured(run, key):
    if key == "rpo":
        return run["lost_for"]
    return NEVER if run["recovery"] is None else run["recovery"]


def meets(run, key, limit):
    if (
        run["verdict"] == "unknown"
        or measured(run, key) is None
        or (key == "rto" and run.get("is_cut_short"))
    ):
        return None
    return measured(run, key) <= limit


def describe_run(note, past):
    limits = objectives_at(past, note["at"])
    same = "test number at verdict version by approver is_scheduled is_repeat is_clean"
    figures = None if note["verdict"] == "unknown" else (note["recovery"], note["lost"], note["lost_for"])
    judged = {key: (limit, meets(note, key, limit)) for key, limit in limits.items()}
    return {key: note[key] for key in same.split()} | {"figures": figures} | judged


def state_of(test, past, end):
    decided = [run for run in notes(past, "run", test=test) if run["verdict"] != "unknown"]
    if not decided:
        return "never-run", None
    if (latest := decided[-1])["verdict"] == "violated":
        return "failed", latest
    since, (added,) = past[past.index(latest) :], notes(past, "listed", test=test)
    versioned = [run for run in notes(past, "run") if run["version"]]
    running = versioned[-1]["version"] if versioned else ""
    is_before_version = running and notes(past, "run", version=running)[0]["at"] > latest["at"]
    is_outdated = (
        notes(since, "edited", test=test)
        or notes(since, "moved", service=added["service"])
        or objectives_at(past, latest["at"]) != objectives_at(past, end)
        or (latest["version"] != running if latest["version"] else is_before_version)
        or end - latest["at"] > timedelta(days=30)
    )
    return "outdated" if is_outdated else "passed", latest


def state_of_objective(key, limit, tests):
    """It is met if every test that measures it is Passed, exceeded if one is Failed on it, and otherwise open."""
    said = [
        (state, latest and meets(latest, key, limit))
        for state, latest in tests.values()
        if not latest or measured(latest, key) is not None
    ]
    if ("failed", False) in said:
        return "exceeded"
    return "met" if set(said) == {("passed", True)} else "open"


def findings(past, start):
    """Each test has one weakness. A failure opens its finding, and the next pass verifies the fix."""
    for test in {run["test"] for run in notes(past, "run", verdict="violated")}:
        first, verified, times_back = None, None, 0
        for run in notes(past, "run", test=test):
            if run["verdict"] == "violated":
                first, times_back, verified = first or run, times_back + bool(verified), None
            elif run["verdict"] == "held" and first and not verified:
                verified = run
        if not verified or verified["at"] >= start:
            fix = verified and (verified["at"], verified["number"])
            yield first["at"], first["number"], "fixed" if verified else "open", times_back, fix
