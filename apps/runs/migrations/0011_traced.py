from django.db import migrations, models


class Migration(migrations.Migration):
    dependencies = [("runs", "0010_fault_services")]

    operations = [
        migrations.AddField(
            model_name="run",
            name="traced",
            field=models.BooleanField(db_default=False, default=False, help_text="its trace was accepted"),
        ),
    ]
