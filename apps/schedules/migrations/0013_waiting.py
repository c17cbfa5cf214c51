from django.db import migrations, models


class Migration(migrations.Migration):
    dependencies = [("schedules", "0012_test_lists")]

    operations = [
        migrations.AlterField(
            model_name="schedule",
            name="busy",
            field=models.CharField(
                choices=[
                    ("skip", "Skip"),
                    ("queue", "Wait for it"),
                    ("replace", "Abort it, if it is scheduled"),
                ],
                db_default="skip",
                default="queue",
                help_text="on the same service",
                max_length=10,
                verbose_name="while another run is active",
            ),
        ),
        migrations.AddField(
            model_name="slot",
            name="waiting_since",
            field=models.DateTimeField(
                db_index=True,
                help_text="while its assessment waits for other work on the application",
                null=True,
            ),
        ),
    ]
