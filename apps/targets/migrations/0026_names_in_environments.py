from django.db import migrations, models


class Migration(migrations.Migration):
    dependencies = [("targets", "0025_test_lists")]

    operations = [
        migrations.AlterModelOptions(name="target", options={"ordering": ["name", "pk"]}),
        migrations.AlterField(model_name="target", name="name", field=models.CharField(max_length=100)),
        migrations.AddConstraint(
            model_name="target",
            constraint=models.UniqueConstraint(fields=("name", "environment"), name="name_in_environment"),
        ),
    ]
