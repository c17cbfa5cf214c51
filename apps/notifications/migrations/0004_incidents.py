from django.db import migrations, models


class Migration(migrations.Migration):

    dependencies = [
        ('notifications', '0003_teams'),
    ]

    operations = [
        migrations.AddField(
            model_name='delivery',
            name='incident',
            field=models.BigIntegerField(help_text='the number of the incident that it is about', null=True),
        ),
        migrations.AddField(
            model_name='delivery',
            name='resolved',
            field=models.BooleanField(db_default=False, default=False, help_text='whether it tells the end of that'),
        ),
        migrations.AddField(
            model_name='notice',
            name='incident',
            field=models.BigIntegerField(help_text='the number of the incident that it is about', null=True),
        ),
        migrations.AddField(
            model_name='notice',
            name='resolved',
            field=models.BooleanField(db_default=False, default=False, help_text='whether it tells the end of that'),
        ),
    ]
