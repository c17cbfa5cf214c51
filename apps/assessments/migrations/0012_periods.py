import django.db.models.deletion
from django.db import migrations, models


class Migration(migrations.Migration):
    dependencies = [
        ("assessments", "0011_loss_as_a_time"),
        ("experiments", "0008_names_in_environments"),
    ]

    operations = [
        migrations.AddField(
            model_name="findingevent",
            name="run_number",
            field=models.BigIntegerField(help_text="stays when the run is deleted", null=True),
        ),
        migrations.AddField(
            model_name="listedresult",
            name="details",
            field=models.JSONField(help_text="see apps.assessments.lists.run_details", null=True),
        ),
        migrations.AddField(
            model_name="listedresult",
            name="is_repeat",
            field=models.BooleanField(
                db_default=False,
                default=False,
                help_text="whether the same Verify fix has made an earlier run",
            ),
        ),
        migrations.AddField(
            model_name="listedresult",
            name="is_scheduled",
            field=models.BooleanField(db_default=False, default=False),
        ),
        migrations.AddField(
            model_name="listedresult",
            name="run_number",
            field=models.BigIntegerField(help_text="stays when the run is deleted", null=True),
        ),
        migrations.AddField(
            model_name="listedresult",
            name="tests_alerts",
            field=models.BooleanField(
                db_default=False,
                default=False,
                help_text="whether it kept a service down until an alert came",
            ),
        ),
        migrations.AlterField(
            model_name="listedresult",
            name="text",
            field=models.TextField(
                blank=True, help_text="what a question showed, or why the run of an experiment did not pass"
            ),
        ),
        migrations.AlterField(
            model_name="listedtest",
            name="experiment",
            field=models.ForeignKey(
                db_constraint=False,
                null=True,
                on_delete=django.db.models.deletion.DO_NOTHING,
                related_name="tests",
                to="experiments.experiment",
            ),
        ),
        migrations.CreateModel(
            name="VersionOfList",
            fields=[
                (
                    "id",
                    models.BigAutoField(
                        auto_created=True, primary_key=True, serialize=False, verbose_name="ID"
                    ),
                ),
                ("since", models.DateTimeField()),
                ("application", models.TextField(help_text="its name")),
                ("environment", models.TextField()),
                ("objectives", models.JSONField(help_text="engine.experiment.objectives.Objectives")),
                ("services", models.JSONField(help_text="the key and the name of each")),
                ("tests", models.JSONField(help_text="the key, the title and the basis of each listed one")),
                (
                    "test_list",
                    models.ForeignKey(
                        db_index=False,
                        on_delete=django.db.models.deletion.CASCADE,
                        related_name="versions",
                        to="assessments.listoftests",
                    ),
                ),
            ],
            options={
                "indexes": [models.Index(fields=["test_list", "since"], name="versions_of_list")],
            },
        ),
    ]
