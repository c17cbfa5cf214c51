from django.db import migrations


class StoreLast(migrations.operations.models.ModelOptionOperation):
    """Moves columns to the end of their table. SQLite reads through all of a row's earlier columns to reach one."""

    def __init__(self, name, fields):
        super().__init__(name)
        self.fields = fields

    def state_forwards(self, app_label, state):
        fields = state.models[app_label, self.name_lower].fields
        for name in self.fields:
            fields[name] = fields.pop(name)
        state.reload_model(app_label, self.name_lower, delay=True)

    def database_forwards(self, app_label, schema_editor, from_state, to_state):
        if schema_editor.connection.vendor == "sqlite":
            schema_editor._remake_table(to_state.apps.get_model(app_label, self.name))

    database_backwards = database_forwards

    def describe(self):
        return f"Store {', '.join(self.fields)} of {self.name} last"


class Migration(migrations.Migration):
    dependencies = [("runs", "0022_origin")]

    operations = [StoreLast("run", ["target_document", "result"])]
