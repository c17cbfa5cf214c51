from django.db import migrations, models


def copy_origins(apps, schema_editor):
    """Copies the approver and the schedule into each run, from the approvals and assessments that still exist."""
    alias = schema_editor.connection.alias
    runs = apps.get_model("runs", "Run")._base_manager.using(alias)
    given = apps.get_model("runs", "Approval")._base_manager.using(alias).filter(state="given")
    assessments = apps.get_model("assessments", "Assessment")._base_manager.using(alias)

    def of_assessment(number):
        return runs.filter(attempt__assessment=number)

    for run, trigger, by, at in list(
        given.order_by("pk").values_list("run", "trigger", "decided_by", "decided_at")
    ):
        if run:
            runs.filter(pk=run).update(approved_by=by)
        elif trigger.startswith("assessment ") and at:  # a later approval replaces it for the later runs
            of_assessment(int(trigger.removeprefix("assessment "))).filter(created_at__gte=at).update(
                approved_by=by
            )
    scheduled = assessments.filter(trigger__startswith="schedule ")
    for number, trigger, by, resumed_by in list(
        scheduled.values_list("pk", "trigger", "created_by", "resumed_by")
    ):
        unattended = of_assessment(number)
        if resumed_by:
            unattended = unattended.filter(
                requested_by=by, created_at__lt=models.F("attempt__assessment__since")
            )
        unattended.update(assessment_schedule=int(trigger.removeprefix("schedule ")))


class Migration(migrations.Migration):
    dependencies = [("runs", "0021_later_looks"), ("assessments", "0010_test_lists")]

    operations = [
        migrations.AddField(
            model_name="run",
            name="approved_by",
            field=models.CharField(
                blank=True, db_default="", default="", help_text="the run, or its assessment", max_length=150
            ),
        ),
        migrations.AddField(
            model_name="run",
            name="assessment_schedule",
            field=models.BigIntegerField(help_text="that started its assessment", null=True),
        ),
        migrations.RunPython(copy_origins, migrations.RunPython.noop),
    ]
