from importlib import import_module

from django.db import migrations

StoreLast = import_module("apps.runs.migrations.0023_large_columns_last").StoreLast


class Migration(migrations.Migration):
    dependencies = [("assessments", "0015_results_in_period")]

    operations = [StoreLast("assessment", ["before_continue", "plan", "report"])]
