from django.db import migrations, models


class Migration(migrations.Migration):
    dependencies = [("targets", "0014_entry")]

    operations = [
        migrations.AddField(
            model_name="target",
            name="collects_logs",
            field=models.BooleanField(db_default=True, default=True),
        ),
        migrations.AddField(
            model_name="target",
            name="log_files",
            field=models.JSONField(blank=True, db_default=models.Value([], models.JSONField()), default=list),
        ),
    ]
