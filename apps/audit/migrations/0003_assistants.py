from django.db import migrations, models


class Migration(migrations.Migration):

    dependencies = [
        ('audit', '0002_approvals'),
    ]

    operations = [
        migrations.AlterField(
            model_name='entry',
            name='action',
            field=models.CharField(choices=[('created', 'Created'), ('changed', 'Changed'), ('deleted', 'Deleted'), ('started', 'Started'), ('approval requested', 'Approval requested'), ('approved', 'Approved'), ('refused', 'Refused'), ('aborted', 'Aborted'), ('halted', 'Halted'), ('resumed', 'Resumed'), ('rolled back', 'Rolled back'), ('resolved', 'Resolved manually'), ('called', 'Called by assistant'), ('signed in', 'Signed in'), ('sign-in failed', 'Sign-in failed'), ('signed out', 'Signed out')], max_length=20),
        ),
    ]
