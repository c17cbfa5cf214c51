from django.db import migrations, models


class Migration(migrations.Migration):
    dependencies = [("dashboard", "0005_earlier_scores")]

    operations = [
        migrations.AddField(
            model_name="setup",
            name="log_errors",
            field=models.JSONField(db_default=models.Value([], models.JSONField()), default=list),
        ),
    ]
