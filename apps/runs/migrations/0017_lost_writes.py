from django.db import migrations, models


def count_lost_writes(apps, schema_editor):
    """Of the stored runs whose data was judged."""
    figures = apps.get_model("runs", "Figures")._base_manager.using(schema_editor.connection.alias)
    judged = figures.filter(
        models.Q(evidence__data=True) | models.Q(evidence__data=False) | models.Q(evidence=None)
    )
    for pk, operations, journeys in judged.values_list(
        "pk", "run__result__operations", "run__result__journeys"
    ).iterator(200):
        counted = [
            operations or {},
            *(effect for journey in journeys or () for effect in journey.get("effects", ())),
        ]
        counts = [
            each["lost"] for each in counted if each.get("acknowledged") and each.get("lost") is not None
        ]
        if counts:
            figures.filter(pk=pk).update(lost_writes=max(counts))


class Migration(migrations.Migration):
    dependencies = [("runs", "0016_compare_again")]

    operations = [
        migrations.AddField(
            model_name="figures",
            name="lost_writes",
            field=models.PositiveIntegerField(help_text="null where the run did not count them", null=True),
        ),
        migrations.RunPython(count_lost_writes, migrations.RunPython.noop),
    ]
