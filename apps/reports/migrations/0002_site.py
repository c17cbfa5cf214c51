from django.conf import settings
from django.db import migrations, models


def here(apps, _):
    apps.get_model('reports', 'Attachment').objects.filter(site='').update(site=settings.CHAOSBOARD_SITE)


class Migration(migrations.Migration):

    dependencies = [
        ('reports', '0001_initial'),
    ]

    operations = [
        migrations.AddField(
            model_name='attachment',
            name='site',
            field=models.CharField(blank=True, db_default='', help_text='where its file is', max_length=20),
        ),
        migrations.RunPython(here, migrations.RunPython.noop),
    ]
