from django.db import migrations, models


class Migration(migrations.Migration):
    dependencies = [("monitors", "0008_incident_evidence")]

    operations = [
        migrations.AddField(
            "incident",
            "part_of",
            models.ForeignKey(
                "monitors.incident", models.SET_NULL, null=True, related_name="parts", db_constraint=False
            ),
        ),
        migrations.AddField(
            "incident", "doubt", models.CharField(max_length=200, blank=True, default="", db_default="")
        ),
    ]
