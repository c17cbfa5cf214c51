import django.db.models.deletion
from django.conf import settings
from django.db import migrations, models


def editors(apps, _):
    """Until now, every user could do what an editor may."""
    users = apps.get_model(*settings.AUTH_USER_MODEL.split('.')).objects.all()
    member = apps.get_model('accounts', 'Member')
    member.objects.bulk_create([member(user=user, role='editor') for user in users], batch_size=500)


class Migration(migrations.Migration):

    dependencies = [
        ('accounts', '0002_tokens_end'),
        migrations.swappable_dependency(settings.AUTH_USER_MODEL),
    ]

    operations = [
        migrations.CreateModel(
            name='Member',
            fields=[
                ('id', models.BigAutoField(auto_created=True, primary_key=True, serialize=False, verbose_name='ID')),
                ('role', models.CharField(choices=[('viewer', 'Viewer'), ('operator', 'Operator'), ('editor', 'Owner')], default='viewer', max_length=20)),
                ('user', models.OneToOneField(on_delete=django.db.models.deletion.CASCADE, related_name='member', to=settings.AUTH_USER_MODEL)),
            ],
        ),
        migrations.RunPython(editors, migrations.RunPython.noop),
    ]
