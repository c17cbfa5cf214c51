import django.db.models.deletion
from django.db import migrations, models


class Migration(migrations.Migration):
    dependencies = [
        ("runs", "0009_outcomes"),
        ("targets", "0015_logs"),
    ]

    operations = [
        migrations.AddField(
            model_name="injection",
            name="service",
            field=models.ForeignKey(
                help_text="null for the run's target",
                null=True,
                on_delete=django.db.models.deletion.SET_NULL,
                related_name="+",
                to="targets.target",
            ),
        ),
    ]
