from django.db import migrations, models


class Migration(migrations.Migration):

    dependencies = [
        ('monitors', '0010_nodes_and_heartbeats'),
    ]

    operations = [
        migrations.AddField(
            model_name='heartbeat',
            name='duration',
            field=models.FloatField(help_text='seconds that the last job took, if it sent its start', null=True),
        ),
        migrations.AddField(
            model_name='heartbeat',
            name='rid',
            field=models.CharField(blank=True, db_default='', default='', help_text='the ID that this job has sent', max_length=64),
        ),
        migrations.AddField(
            model_name='heartbeat',
            name='started_at',
            field=models.DateTimeField(help_text='of the latest job, until it reports its end', null=True),
        ),
    ]
