"""A seeded year of one application, made with the dashboard's own operations under a moved clock.

The diary notes what happened in plain values, and never what the dashboard made of it. It needs the fixture `shop`.
"""

from collections.abc import Callable
from dataclasses import dataclass, replace
from datetime import UTC, datetime, timedelta
from random import Random
from typing import Any

from django.contrib.auth.models import User

from apps.accounts import people
from apps.assessments import finding_list, services
from apps.assessments.lists import editing, proposals, running
from apps.assessments.lists.models import ListedTest
from apps.assessments.models import Finding
from apps.experiments.models import Experiment
from apps.experiments.services import delete_experiment, save_experiment
from apps.journeys.models import Journey
from apps.monitors.models import Incident
from apps.runs import retention
from apps.runs.controls.approvals import ApprovalNeeded
from apps.runs.models import Run
from apps.runs.services import approve, request_run
from apps.schedules import services as schedules
from apps.schedules.models import Freeze
from apps.targets.models import Environment, Node, Target
from apps.targets.services import save_target
from engine.judge.result import Result
from tests.support.rows import factories, stored_assessments
from tests.support.rows.clock import Clock, moved_clock

START, END = datetime(2025, 1, 1, tzinfo=UTC), datetime(2026, 1, 1, tzinfo=UTC)
SCHEDULED = [datetime(2025, month, 1, 3, tzinfo=UTC) for month in (3, 6, 9, 12)]
FROZEN = SCHEDULED[2]
QUESTION, LATE = "question", "late"
# By the key of each saved experiment: its service. Each fails in its own way, and `LATE` joins in the summer.
EXPERIMENTS = {"loses": "db", "slow": "shop", "stuck": "cache", LATE: "db"}
FAULT = {"id": "f0", "name": "pause", "line": "", "nodes": [], "state": "clean", "text": "", "injected_at": 1}
USUAL_ORIGIN = {"by": "ada", "approver": "", "version": "", "is_scheduled": False, "is_repeat": False}

Note = dict[str, Any]  # has `at` and `what`


@dataclass(frozen=True)
class Year:
    entry: Target
    diary: list[Note]


def generate(entry: Target, seed: int = 0, steps: int = 40) -> Year:
    """Lives through `START` to `END`. Besides its `steps` random runs, fixes and regressions, each year has every change."""
    Node.objects.update(addressed_at=START)
    Journey.objects.update(reset_at=START)
    with moved_clock(START) as clock:
        team = Team(entry, clock, Random(seed))
        for moment, act in team.plan_year(steps):
            with clock.at(moment):
                team.now = moment
                act()
    return Year(entry, team.diary)


class Team:
    """The people who own the application."""

    def __init__(self, entry: Target, clock: Clock, dice: Random) -> None:
        self.dice, self.now, self.diary = dice, clock.now, list[Note]()
        self.test_list = proposals.list_of(entry)
        self.services = dict(Target.objects.values_list("name", "pk"))
        self.experiments: dict[str, int] = {}
        self.users = ["ada", "bob", "cy"]
        self.broken, self.failing, self.version = {"loses"}, set[str](), "1.0"

    def plan_year(self, steps: int) -> list[tuple[datetime, Callable[[], None]]]:
        changes = [
            *[self.change_objectives] * 3,
            *(self.rename_service, self.rename_experiment, self.edit_experiment, self.move_node),
            *(self.deploy, self.deploy, self.have_incident, self.have_incident, self.run_with_approval),
            *(self.break_question, self.break_question, self.delete_old_runs),
        ]
        usual = self.dice.choices([self.run, self.regress, self.fix], [5, 2, 3], k=steps)
        acts = self.dice.sample([*changes, *usual], len(changes) + steps)
        days = sorted(self.dice.sample(range(2, 360), len(acts)))
        fixed = {
            0: self.begin,
            120: self.take_test_off,
            170: self.add_late_test,
            200: self.put_test_back,
            250: self.let_users_leave,
            300: self.archive_experiment,
            362: self.delete_old_runs,
        }
        plan = [(START + timedelta(days=day, hours=10), act) for day, act in zip(days, acts, strict=True)]
        plan += [(START + timedelta(days=day, hours=8), act) for day, act in fixed.items()]
        plan += [(moment, self.run_schedule) for moment in SCHEDULED]
        return sorted(plan, key=lambda pair: pair[0])

    def note(self, what: str, **values: object) -> None:
        self.diary.append({"at": self.now, "what": what, **values})

    def experiment(self, key: str) -> Experiment:
        return Experiment.objects.get(pk=self.experiments[key])

    def begin(self) -> None:
        for name in self.users:
            factories.user(name)
        self.change_objectives()
        running.propose(self.test_list, "ada")
        editing.add(
            self.test_list, self.test_list.tests.filter(question="down", dependency__name="cache"), "ada"
        )
        self.note("listed", test=QUESTION, title="cache is down", service="cache")
        for key in ("loses", "slow", "stuck"):
            self.add_experiment(key)
        schedules.save_schedule({"application": self.test_list.entry, "cron": "0 3 1 3,6,9,12 *"}, by="ada")
        Freeze.objects.create(name="Sale", starts_at=FROZEN, ends_at=FROZEN + timedelta(hours=1))

    def add_experiment(self, key: str) -> None:
        service = Target.objects.get(pk=self.services[EXPERIMENTS[key]])
        self.experiments[key] = save_experiment(factories.document(service.name, name=key), by="ada").pk
        self.note("listed", test=key, title=key, service=EXPERIMENTS[key])

    def add_late_test(self) -> None:
        self.add_experiment(LATE)

    def take_test_off(self) -> None:
        editing.remove_tests(
            self.test_list, ListedTest.objects.filter(experiment=self.experiments["slow"]), "ada"
        )
        self.note("unlisted", test="slow")

    def put_test_back(self) -> None:
        editing.add(self.test_list, ListedTest.objects.filter(experiment=self.experiments["slow"]), "ada")
        self.note("relisted", test="slow")

    def archive_experiment(self) -> None:
        delete_experiment(self.experiment("stuck"), "ada")
        del self.experiments["stuck"]
        self.note("unlisted", test="stuck")

    def edit_service(self, key: str, **changes: object) -> None:
        row = Target.objects.get(pk=self.services[key])
        save_target(row.to_engine().to_dict() | changes, by="ada", instance=row)

    def change_objectives(self) -> None:
        rto, rpo = self.dice.choice([20, 30, 60]), self.dice.choice([2, 10])
        self.edit_service("shop", rto=rto, rpo=rpo)
        self.note("objectives", rto=rto, rpo=rpo)

    def rename_service(self) -> None:
        self.edit_service("cache", name="valkey")
        self.note("renamed", test=QUESTION, title="valkey is down")

    def edit_document(self, key: str, **changes: object) -> None:
        experiment = self.experiment(key)
        save_experiment(experiment.current.document | changes, by="ada", instance=experiment)

    def rename_experiment(self) -> None:
        self.edit_document("loses", name="The leader crashes")
        self.note("renamed", test="loses", title="The leader crashes")

    def edit_experiment(self) -> None:
        self.edit_document("slow", baseline="2s")
        self.note("edited", test="slow")

    def move_node(self) -> None:
        first, *others = Target.objects.get(pk=self.services["db"]).to_engine().to_dict()["nodes"]
        moved = {"name": first["name"], "driver": first["driver"], "address": "127.0.0.1:99"}
        self.edit_service("db", nodes=[moved, *others])  # with its `upstream`, a link proxy would start
        self.note("moved", service="db")

    def deploy(self) -> None:
        self.version = f"{float(self.version) + 1}"

    def have_incident(self) -> None:
        duration, is_real = self.dice.choice([10, 240]), self.dice.random() < 0.8
        end = self.now + timedelta(seconds=duration)
        times = {"began_at": self.now, "seen_at": end, "ended_at": end}
        Incident.objects.create(target_id=self.services["db"], status="down", hurt=not is_real, **times)
        self.note("incident", duration=duration, is_real=is_real)

    def let_users_leave(self) -> None:
        people.deactivate(User.objects.get(username="bob"))
        User.objects.get(username="cy").delete()
        self.users = ["ada"]

    def delete_old_runs(self) -> None:
        retention.save(retention.Rules(keep_days=20, keep_violated=False), by="")
        retention.sweep()

    def break_question(self) -> None:
        self.broken ^= {QUESTION}

    def regress(self) -> None:
        self.broken.add(key := self.dice.choice(sorted(self.experiments.keys() - {LATE})))
        self.run(key)

    def run(self, key: str = "") -> None:
        key, by = key or self.dice.choice(sorted(self.experiments)), self.dice.choice(self.users)
        run = request_run(self.experiment(key), by=by, target_version=self.version)
        self.end_run(run, key, by=by, version=self.version, is_inconclusive=self.dice.random() < 0.15)

    def run_with_approval(self) -> None:
        approver = factories.user("dee").username
        Environment.objects.update(confirmation="approval")
        try:
            request_run(self.experiment("slow"), by="ada")
        except ApprovalNeeded as needed:
            self.end_run(approve(needed.approval, approver), "slow", approver=approver)
        Environment.objects.update(confirmation="")

    def fix(self) -> None:
        """*Verify fix* repeats an inconclusive run by itself."""
        if not (keys := sorted(self.failing & self.experiments.keys())):
            return self.run()
        self.broken.discard(key := self.dice.choice(keys))
        finding_list.verify(Finding.objects.get(experiment=self.experiments[key], state="open"), "ada")
        repeats = self.dice.choice([0, 1, 2])
        for number in range(repeats + 1):
            run = Run.objects.get(state="queued")
            self.end_run(run, key, is_inconclusive=number < repeats, is_repeat=number > 0)
        return None

    def run_schedule(self) -> None:
        (slot,) = schedules.tick()
        if self.now == FROZEN:
            return self.note("skipped")
        while run := services.current_run(slot.assessment):
            if not run.assessment_id:
                (key,) = (key for key, pk in self.experiments.items() if pk == run.version.experiment_id)
                self.end_run(run, key, is_scheduled=True)
                continue
            self.end_step(run)
        return None

    def end_step(self, run: Run) -> None:
        """Of the runs of one assessment, the last one with the fault gives the question its result."""
        fails, has_fault = QUESTION in self.broken, bool(run.version.document.get("faults"))
        result = stored_assessments.result_of(run, stored_assessments.HARD if fails else {})
        faults = tuple(replace(fault, needed_rollback=fails) for fault in result.faults)
        stored_assessments.end(run, replace(result, clean=True, faults=faults))
        if has_fault:
            self.diary = [
                note for note in self.diary if (note["at"], note.get("test")) != (self.now, QUESTION)
            ]
            outage = max(
                each.time_to_recover_from_injected or 0.0 for one in result.journeys for each in one.faults
            )
            figures = {
                "recovery": outage,
                "lost": 0,
                "lost_for": 0.0,
                "is_clean": True,
                "is_cut_short": fails,
            }
            origin = USUAL_ORIGIN | {"is_scheduled": True}
            self.note(
                "run",
                test=QUESTION,
                number=run.pk,
                verdict="violated" if fails else "held",
                **figures,
                **origin,
            )

    def end_run(self, run: Any, key: str, *, is_inconclusive: bool = False, **origin: object) -> None:
        fails = key in self.broken and not is_inconclusive
        recovery: float | None = round(self.dice.uniform(1, 25), 1)
        lost, lost_for = (0, 0.0) if key == "loses" else (None, None)
        if fails and key == "loses":
            lost, lost_for = self.dice.randint(2, 50), self.dice.choice([1.5, 5.0, 20.0])
        elif fails:
            recovery = None if key == "stuck" else self.dice.choice([26.0, 45.0, 90.0])
        verdict = "unknown" if is_inconclusive else "violated" if fails else "held"
        is_clean = not is_inconclusive or self.dice.random() < 0.5
        stored_assessments.end(run, _result(verdict, recovery, lost, lost_for, is_clean))
        if not is_inconclusive:
            self.failing = self.failing | {key} if fails else self.failing - {key}
        figures = {"recovery": recovery, "lost": lost, "lost_for": lost_for, "is_clean": is_clean}
        self.note("run", test=key, number=run.pk, verdict=verdict, **figures, **USUAL_ORIGIN | origin)


def _result(
    verdict: str, recovery: float | None, lost: int | None, lost_for: float | None, is_clean: bool
) -> Result:
    limit = "recovers" if lost is None else "lost writes"
    headline = {"held": "Recovered", "violated": f"Missed the limit “{limit}”", "unknown": "Not measured"}[
        verdict
    ]
    operations = {"attempted": 500, "acknowledged": 500, "lost": lost, "lost_span": lost_for or None}
    return Result.from_dict(
        {
            "verdict": verdict,
            "ending": "finished",
            "headline": headline,
            "duration": 100.0,
            "clean": is_clean,
            "impact": "errors",
            "faults": [FAULT],
            "recovery": {"broken": True, "availability": 0.8, "time_to_recover_from_injected": recovery},
            "operations": None if lost is None else operations,
            "lost_for": lost_for,
            "expectations": [
                {"name": limit, "verdict": verdict, "headline": headline, "expected": "a limit"}
            ],
        }
    )
