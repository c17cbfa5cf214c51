from django.db import migrations, models


class Migration(migrations.Migration):
    dependencies = [
        ("schedules", "0008_assessments"),
    ]

    operations = [
        migrations.AddField(
            model_name="schedule",
            name="agreed",
            field=models.JSONField(
                editable=False,
                help_text="see apps.assessments._kills; null where it was saved before these were stored",
                null=True,
                verbose_name="allowed kills and restarts",
            ),
        ),
    ]
