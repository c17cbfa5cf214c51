from django.db import migrations, models


class Migration(migrations.Migration):
    dependencies = [("runs", "0014_figures_of_period")]

    operations = [
        migrations.AddField(
            model_name="run",
            name="impact_basis",
            field=models.CharField(blank=True, db_default="", default="", max_length=20),
        ),
    ]
