import django.db.models.deletion
import django.utils.timezone
from django.conf import settings
from django.db import migrations, models


class Migration(migrations.Migration):
    dependencies = [
        ("assessments", "0002_operator"),
        ("experiments", "0005_kept_drafts"),
        ("runs", "0012_impact"),
        ("targets", "0018_long_entry"),
        migrations.swappable_dependency(settings.AUTH_USER_MODEL),
    ]

    operations = [
        migrations.CreateModel(
            name="UnreadRun",
            fields=[
                (
                    "run",
                    models.OneToOneField(
                        on_delete=django.db.models.deletion.CASCADE,
                        primary_key=True,
                        related_name="+",
                        serialize=False,
                        to="runs.run",
                    ),
                ),
            ],
        ),
        migrations.AddField(
            model_name="finding",
            name="affected",
            field=models.ForeignKey(
                help_text="whose users noticed",
                null=True,
                on_delete=django.db.models.deletion.SET_NULL,
                related_name="+",
                to="targets.target",
            ),
        ),
        migrations.AddField(
            model_name="finding",
            name="assignee",
            field=models.ForeignKey(
                null=True,
                on_delete=django.db.models.deletion.SET_NULL,
                related_name="+",
                to=settings.AUTH_USER_MODEL,
            ),
        ),
        migrations.AddField(
            model_name="finding",
            name="closed_by",
            field=models.ForeignKey(
                help_text="the run that verified the fix",
                null=True,
                on_delete=django.db.models.deletion.SET_NULL,
                related_name="+",
                to="runs.run",
            ),
        ),
        migrations.AddField(
            model_name="finding",
            name="experiment",
            field=models.ForeignKey(
                help_text="of `run`, unless that is a step of an assessment",
                null=True,
                on_delete=django.db.models.deletion.SET_NULL,
                related_name="findings",
                to="experiments.experiment",
            ),
        ),
        migrations.AddField(
            model_name="finding",
            name="is_risk",
            field=models.BooleanField(db_default=False, default=False),
        ),
        migrations.AddField(
            model_name="finding",
            name="is_withdrawn",
            field=models.BooleanField(
                db_default=False,
                default=False,
                help_text="closed without a fix, by a new analysis of its run",
            ),
        ),
        migrations.CreateModel(
            name="FindingEvent",
            fields=[
                (
                    "id",
                    models.BigAutoField(
                        auto_created=True, primary_key=True, serialize=False, verbose_name="ID"
                    ),
                ),
                (
                    "kind",
                    models.CharField(
                        choices=[
                            ("new", "New"),
                            ("fixed", "Fixed"),
                            ("back", "Back again"),
                            ("withdrawn", "Withdrawn"),
                            ("accepted", "Accepted"),
                            ("reopened", "Reopened"),
                            ("assigned", "Assigned"),
                            ("unassigned", "Unassigned"),
                        ],
                        max_length=12,
                    ),
                ),
                ("at", models.DateTimeField(db_index=True, default=django.utils.timezone.now)),
                ("by", models.CharField(blank=True, max_length=150)),
                ("note", models.TextField(blank=True, help_text="the reason for accepting, or the assignee")),
                (
                    "assessment",
                    models.ForeignKey(
                        null=True,
                        on_delete=django.db.models.deletion.SET_NULL,
                        related_name="+",
                        to="assessments.assessment",
                    ),
                ),
                (
                    "finding",
                    models.ForeignKey(
                        on_delete=django.db.models.deletion.CASCADE,
                        related_name="history",
                        to="assessments.finding",
                    ),
                ),
                (
                    "run",
                    models.ForeignKey(
                        null=True,
                        on_delete=django.db.models.deletion.SET_NULL,
                        related_name="finding_events",
                        to="runs.run",
                    ),
                ),
            ],
            options={
                "ordering": ["-at", "-pk"],
            },
        ),
        migrations.CreateModel(
            name="Source",
            fields=[
                (
                    "id",
                    models.BigAutoField(
                        auto_created=True, primary_key=True, serialize=False, verbose_name="ID"
                    ),
                ),
                ("is_assessment", models.BooleanField(default=False)),
                ("seen_at", models.DateTimeField()),
                ("data", models.JSONField(help_text="engine.assessment.Finding")),
                ("involved", models.JSONField(help_text="see apps.runs.involved")),
                ("fault", models.CharField(blank=True, max_length=50)),
                ("cleared_at", models.DateTimeField(null=True)),
                (
                    "cleared_by",
                    models.ForeignKey(
                        null=True,
                        on_delete=django.db.models.deletion.SET_NULL,
                        related_name="+",
                        to="runs.run",
                    ),
                ),
                (
                    "experiment",
                    models.ForeignKey(
                        null=True,
                        on_delete=django.db.models.deletion.SET_NULL,
                        related_name="+",
                        to="experiments.experiment",
                    ),
                ),
                (
                    "finding",
                    models.ForeignKey(
                        on_delete=django.db.models.deletion.CASCADE,
                        related_name="sources",
                        to="assessments.finding",
                    ),
                ),
                (
                    "run",
                    models.ForeignKey(
                        null=True,
                        on_delete=django.db.models.deletion.SET_NULL,
                        related_name="+",
                        to="runs.run",
                    ),
                ),
            ],
            options={
                "ordering": ["-seen_at", "-pk"],
            },
        ),
    ]
