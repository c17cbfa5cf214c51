from django.db import migrations, models


class Migration(migrations.Migration):
    dependencies = [
        ("assessments", "0014_placement_warnings"),
        ("runs", "0022_origin"),
    ]

    operations = [
        migrations.RemoveIndex(
            model_name="listedresult",
            name="results_of_test",
        ),
        migrations.AddIndex(
            model_name="listedresult",
            index=models.Index(
                fields=[
                    "test",
                    "at",
                    "verdict",
                    "version",
                    "is_repeat",
                    "is_scheduled",
                    "tests_alerts",
                    "recovery_time",
                    "has_recovered",
                    "needed_rollback",
                    "assessment",
                ],
                name="results_in_period",
            ),
        ),
        migrations.AddIndex(
            model_name="listedresult",
            index=models.Index(
                condition=models.Q(("details__isnull", True)), fields=["run"], name="results_without_details"
            ),
        ),
    ]
