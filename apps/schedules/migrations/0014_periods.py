import django.db.models.deletion
from django.db import migrations, models


class Migration(migrations.Migration):
    dependencies = [
        ("schedules", "0013_waiting"),
        ("targets", "0027_rto_and_rpo"),
    ]

    operations = [
        migrations.CreateModel(
            name="KeptSkip",
            fields=[
                (
                    "id",
                    models.BigAutoField(
                        auto_created=True, primary_key=True, serialize=False, verbose_name="ID"
                    ),
                ),
                (
                    "experiment",
                    models.BigIntegerField(
                        help_text="its key; null for an assessment of the target", null=True
                    ),
                ),
                ("fire_time", models.DateTimeField()),
                ("reason", models.TextField(blank=True)),
                (
                    "target",
                    models.ForeignKey(
                        on_delete=django.db.models.deletion.CASCADE, related_name="+", to="targets.target"
                    ),
                ),
            ],
        ),
    ]
