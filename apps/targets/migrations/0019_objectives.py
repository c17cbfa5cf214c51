from django.db import migrations, models


class Migration(migrations.Migration):
    dependencies = [
        ("targets", "0018_long_entry"),
    ]

    operations = [
        migrations.AddField(
            model_name="target",
            name="max_downtime",
            field=models.FloatField(
                blank=True, help_text="seconds: an objective of its application", null=True
            ),
        ),
        migrations.AddField(
            model_name="target",
            name="max_lost_writes",
            field=models.PositiveIntegerField(blank=True, help_text="likewise", null=True),
        ),
    ]
