"""Copies the numbers of runs into the rows that outlast them."""

from django.db import migrations
from django.db.models import Exists, F, OuterRef, Q, Subquery


def copy_numbers(apps, schema_editor):
    results = apps.get_model("assessments", "ListedResult")._base_manager
    events = apps.get_model("assessments", "FindingEvent")._base_manager
    runs = apps.get_model("runs", "Run")._base_manager
    findings = apps.get_model("assessments", "Finding")._base_manager
    scheduled = runs.filter(Q(trigger__startswith="schedule ") | Q(assessment_schedule__isnull=False))
    results.update(run_number=F("run"), is_scheduled=Exists(scheduled.filter(pk=OuterRef("run"))))
    events.update(run_number=F("run"))
    closing = findings.filter(pk=OuterRef("finding"), closed_at=OuterRef("at")).values("closed_by")
    events.filter(kind="fixed", run=None).update(run_number=Subquery(closing))


class Migration(migrations.Migration):
    dependencies = [("assessments", "0012_periods"), ("runs", "0022_origin")]
    operations = [migrations.RunPython(copy_numbers, migrations.RunPython.noop)]
