from django.db import migrations, models


class Migration(migrations.Migration):
    dependencies = [
        ("targets", "0019_objectives"),
    ]

    operations = [
        migrations.AddField(
            model_name="target",
            name="demo",
            field=models.CharField(
                choices=[("on", "On"), ("off", "Off")],
                db_default="",
                default="",
                editable=False,
                help_text="whether the demo runs its servers; empty for a user's own service",
                max_length=3,
            ),
        ),
    ]
