"""Gives stored findings their history, and notes the experiments whose latest verdict is Failed."""

from django.db import migrations
from django.db.models import Max


def complete_findings(apps, schema_editor):
    services = set(apps.get_model("targets", "Target").objects.values_list("pk", flat=True))
    attempts = apps.get_model("assessments", "Attempt").objects.order_by("-pk")
    for row in apps.get_model("assessments", "Finding").objects.filter(history=None):
        keys = {service["name"]: service["key"] for service in row.involved if service["key"] in services}
        row.affected_id, row.is_risk = keys.get(row.data.get("affected")), is_risk(row.data)
        row.history.create(kind="new", at=row.opened_at, assessment_id=row.opened_in_id)
        if row.accepted_at:
            row.history.create(kind="accepted", at=row.accepted_at, by=row.accepted_by, note=row.reason)
        if row.closed_at:
            step = row.data.get("step", "")
            passed = attempts.filter(assessment=row.closed_in_id, step__in=(step, step.partition("#")[0]))
            row.closed_by_id = passed.values_list("run", flat=True).first()
            row.history.create(kind="fixed", at=row.closed_at, assessment_id=row.closed_in_id)
        row.save()


def is_risk(data):
    """Findings of 0.1.0 have no class."""
    if "class" in data:
        return data["class"] == "risk"
    is_alone = data["kind"] == "single-point" and " the only node of " in data["text"]
    return is_alone or data["kind"] == "blind-health-check"


def note_failed_runs(apps, schema_editor):
    runs, unread = apps.get_model("runs", "Run").objects, apps.get_model("assessments", "UnreadRun")
    judged = runs.filter(verdict__in=("held", "violated"), version__experiment__archived=False)
    judged = judged.exclude(trigger__startswith="search ").exclude(trigger__startswith="assessment ")
    latest = judged.order_by().values("version__experiment").annotate(last=Max("pk")).values("last")
    failed = runs.filter(pk__in=latest, verdict="violated").values_list("pk", flat=True)
    unread.objects.bulk_create([unread(run_id=pk) for pk in failed], batch_size=500, ignore_conflicts=True)


class Migration(migrations.Migration):
    dependencies = [("assessments", "0003_findings_of_runs")]
    operations = [
        migrations.RunPython(complete_findings, migrations.RunPython.noop),
        migrations.RunPython(note_failed_runs, migrations.RunPython.noop),
    ]
