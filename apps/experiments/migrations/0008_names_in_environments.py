from django.db import migrations, models


class Migration(migrations.Migration):
    dependencies = [("experiments", "0007_keys_of_stored_names")]

    operations = [
        migrations.AlterModelOptions(name="experiment", options={"ordering": ["name", "pk"]}),
        migrations.AlterField(model_name="experiment", name="name", field=models.CharField(max_length=200)),
        migrations.AddConstraint(
            model_name="experiment",
            constraint=models.UniqueConstraint(fields=("name", "target"), name="experiment_name_of_service"),
        ),
    ]
