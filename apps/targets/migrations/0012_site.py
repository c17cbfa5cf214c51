from django.conf import settings
from django.db import migrations, models


def here(apps, _):
    apps.get_model('targets', 'Target').objects.filter(site='').update(site=settings.CHAOSBOARD_SITE)


class Migration(migrations.Migration):

    dependencies = [
        ('targets', '0011_allowed_hours'),
    ]

    operations = [
        migrations.AddField(
            model_name='target',
            name='site',
            field=models.CharField(blank=True, db_default='', help_text='that local drivers mean by “this host”', max_length=20),
        ),
        migrations.RunPython(here, migrations.RunPython.noop),
    ]
