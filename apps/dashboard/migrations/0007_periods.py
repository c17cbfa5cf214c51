import django.db.models.deletion
from django.db import migrations, models


class Migration(migrations.Migration):
    dependencies = [
        ("dashboard", "0006_setup_log_errors"),
        ("targets", "0027_rto_and_rpo"),
    ]

    operations = [
        migrations.AddField(
            model_name="overviewshare",
            name="first_day",
            field=models.DateField(help_text="with `last_day`, in place of `period`", null=True),
        ),
        migrations.AddField(
            model_name="overviewshare",
            name="last_day",
            field=models.DateField(null=True),
        ),
        migrations.CreateModel(
            name="PastScore",
            fields=[
                (
                    "id",
                    models.BigAutoField(
                        auto_created=True, primary_key=True, serialize=False, verbose_name="ID"
                    ),
                ),
                ("since", models.DateTimeField()),
                ("score", models.PositiveSmallIntegerField(null=True)),
                ("tested_at", models.DateTimeField(null=True)),
                (
                    "target",
                    models.ForeignKey(
                        db_index=False,
                        on_delete=django.db.models.deletion.CASCADE,
                        related_name="+",
                        to="targets.target",
                    ),
                ),
            ],
            options={
                "indexes": [models.Index(fields=["target", "since"], name="scores_by_service")],
            },
        ),
    ]
