from django.db import migrations, models


class Migration(migrations.Migration):
    dependencies = [
        ("targets", "0016_seen_calls"),
    ]

    operations = [
        migrations.AddField(
            model_name="node",
            name="addressed_at",
            field=models.DateTimeField(
                editable=False,
                help_text="when it got its address; null: when its service was added",
                null=True,
            ),
        ),
    ]
