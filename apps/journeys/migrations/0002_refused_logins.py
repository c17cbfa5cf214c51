from django.db import migrations, models


class Migration(migrations.Migration):
    dependencies = [("journeys", "0001_initial")]

    operations = [
        migrations.AddField(
            "journey",
            "reset_at",
            models.DateTimeField(null=True, help_text="results of passes from before are dropped"),
        ),
        migrations.AddField(
            "journey",
            "refusal",
            models.JSONField(null=True, help_text="of its login, since the last good pass"),
        ),
    ]
