import django.db.models.deletion
from django.db import migrations, models

CASCADE = django.db.models.deletion.CASCADE


class Migration(migrations.Migration):
    dependencies = [("assessments", "0005_before_continue"), ("runs", "0018_certainty")]

    operations = [
        migrations.AddField(
            model_name="source",
            name="trials",
            field=models.JSONField(help_text="its later runs, if the finding depends on timing", null=True),
        ),
        migrations.CreateModel(
            name="Repeat",
            fields=[
                (
                    "finding",
                    models.OneToOneField(
                        "assessments.finding", CASCADE, primary_key=True, related_name="+", serialize=False
                    ),
                ),
                ("run", models.ForeignKey("runs.run", CASCADE, null=True, related_name="+")),
                ("approval", models.ForeignKey("runs.approval", CASCADE, null=True, related_name="+")),
                (
                    "number",
                    models.PositiveSmallIntegerField(default=1, help_text="of the run in this verification"),
                ),
            ],
        ),
    ]
