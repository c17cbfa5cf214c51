from django.db import migrations, models


class Migration(migrations.Migration):
    dependencies = [("targets", "0015_logs")]

    operations = [
        migrations.AddField(
            model_name="target",
            name="seen_calls",
            field=models.JSONField(
                db_default=models.Value({}, models.JSONField()),
                default=dict,
                editable=False,
                help_text="see apps.targets._seen",
            ),
        ),
    ]
