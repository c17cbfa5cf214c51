from django.db import migrations, models


class Migration(migrations.Migration):
    dependencies = [("runs", "0017_lost_writes")]

    operations = [
        migrations.AddField(
            model_name="figures",
            name="certainty",
            field=models.JSONField(help_text="see apps.runs._certainty; null until computed", null=True),
        ),
    ]
