from django.conf import settings
from django.db import migrations, models


def here(apps, _):
    apps.get_model('runs', 'Run').objects.filter(site='').update(site=settings.CHAOSBOARD_SITE)


class Migration(migrations.Migration):

    dependencies = [
        ('runs', '0005_sites'),
    ]

    operations = [
        migrations.AddField(
            model_name='halt',
            name='site',
            field=models.CharField(blank=True, db_default='', help_text='that stored this row', max_length=20),
        ),
        migrations.AddConstraint(
            model_name='halt',
            constraint=models.UniqueConstraint(condition=models.Q(('site', ''), _negated=True), fields=('at',), name='one_row_of_a_halt'),
        ),
        migrations.RunPython(here, migrations.RunPython.noop),
    ]
