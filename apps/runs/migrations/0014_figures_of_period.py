from django.db import migrations, models


def mark_scheduled(apps, schema_editor):
    figures = apps.get_model("runs", "Figures").objects.using(schema_editor.connection.alias)
    figures.filter(run__trigger__startswith="schedule ").update(is_scheduled=True)


class Migration(migrations.Migration):
    dependencies = [
        ("experiments", "0005_kept_drafts"),
        ("runs", "0013_comparison"),
        ("targets", "0018_long_entry"),
    ]

    operations = [
        migrations.AddField(
            model_name="figures",
            name="is_scheduled",
            field=models.BooleanField(db_default=False, default=False),
        ),
        migrations.AddIndex(
            model_name="figures",
            index=models.Index(
                fields=["target", "at", "verdict", "recover", "broken", "availability", "is_scheduled"],
                name="figures_of_period",
            ),
        ),
        migrations.RemoveIndex(model_name="figures", name="figures_of_experiment"),
        migrations.AddIndex(
            model_name="figures",
            index=models.Index(fields=["experiment", "run", "verdict", "at"], name="figures_of_experiment"),
        ),
        migrations.RunPython(mark_scheduled, migrations.RunPython.noop),
    ]
