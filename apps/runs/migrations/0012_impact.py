from django.db import migrations, models


class Migration(migrations.Migration):
    dependencies = [("runs", "0011_traced")]

    operations = [
        migrations.AddField(
            model_name="run",
            name="impact",
            field=models.CharField(help_text="on users; null until computed", max_length=10, null=True),
        ),
        migrations.AddIndex(
            model_name="run",
            index=models.Index(condition=models.Q(impact=None), fields=["id"], name="runs_without_impact"),
        ),
    ]
