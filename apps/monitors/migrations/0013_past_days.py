import django.db.models.deletion
from django.db import migrations, models


class Migration(migrations.Migration):
    dependencies = [("monitors", "0012_times_and_maintenance")]

    operations = [
        migrations.CreateModel(
            name="PastDays",
            fields=[
                (
                    "target",
                    models.OneToOneField(
                        on_delete=django.db.models.deletion.CASCADE,
                        primary_key=True,
                        related_name="+",
                        serialize=False,
                        to="targets.target",
                    ),
                ),
                ("sums", models.JSONField()),
            ],
        ),
        migrations.AlterField(
            model_name="bucket",
            name="target",
            field=models.ForeignKey(
                db_constraint=False,
                db_index=False,
                on_delete=django.db.models.deletion.DO_NOTHING,
                related_name="buckets",
                to="targets.target",
            ),
        ),
        migrations.AlterField(
            model_name="nodebucket",
            name="target",
            field=models.ForeignKey(
                db_constraint=False,
                db_index=False,
                on_delete=django.db.models.deletion.DO_NOTHING,
                related_name="+",
                to="targets.target",
            ),
        ),
    ]
