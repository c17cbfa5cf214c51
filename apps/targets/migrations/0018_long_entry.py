"""Sealing a secret makes an entry address longer."""

from django.db import migrations, models


class Migration(migrations.Migration):
    dependencies = [("targets", "0017_addressed_at")]

    operations = [
        migrations.AlterField(
            model_name="target",
            name="entry",
            field=models.CharField(
                blank=True, db_default="", default="", help_text="see engine.target.entry"
            ),
        ),
    ]
