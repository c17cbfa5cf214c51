from django.db import migrations, models


class Migration(migrations.Migration):
    dependencies = [("monitors", "0007_certificate_authority")]

    operations = [
        migrations.AddField("incident", name, models.JSONField(null=True))
        for name in ("nodes", "checks", "noticed", "exits", "logs")
    ]
