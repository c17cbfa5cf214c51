from django.db import migrations, models

RTO = models.FloatField(
    blank=True, db_column="max_downtime", help_text="seconds: an objective of its application", null=True
)


class Migration(migrations.Migration):
    dependencies = [("targets", "0026_names_in_environments")]

    operations = [
        # The column keeps its name, since the version before still reads it.
        migrations.SeparateDatabaseAndState(
            state_operations=[
                migrations.RemoveField(model_name="target", name="max_downtime"),
                migrations.AddField(model_name="target", name="rto", field=RTO),
            ]
        ),
        migrations.AddField(
            model_name="target",
            name="rpo",
            field=models.FloatField(blank=True, help_text="likewise", null=True),
        ),
    ]
