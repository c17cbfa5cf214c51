from django.db import migrations, models


class Migration(migrations.Migration):
    dependencies = [("notifications", "0006_events")]

    operations = [
        migrations.AddField(
            model_name="delivery",
            name="reached",
            field=models.JSONField(help_text="digests of the receivers that a retry leaves out", null=True),
        ),
    ]
