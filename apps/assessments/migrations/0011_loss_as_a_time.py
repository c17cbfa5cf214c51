from django.db import migrations, models


def fill_results_without_loss(apps, schema_editor):
    apps.get_model("assessments", "ListedResult")._base_manager.filter(lost=0).update(lost_for=0.0)


class Migration(migrations.Migration):
    dependencies = [("assessments", "0010_test_lists")]

    operations = [
        migrations.AddField(
            model_name="listedresult",
            name="lost_for",
            field=models.FloatField(
                help_text="from the first lost write to the last; 0 without a loss; null if unknown",
                null=True,
            ),
        ),
        migrations.AddField(
            model_name="listedresult",
            name="needed_rollback",
            field=models.BooleanField(
                db_default=False, default=False, help_text="whether the outage lasted until the rollback"
            ),
        ),
        migrations.RunPython(fill_results_without_loss, migrations.RunPython.noop),
    ]
