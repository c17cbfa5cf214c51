"""Seals the logins that earlier releases stored in clear, and masks them where results and messages quote them.

It belongs to this app because it must lift the protection of the audit log for a moment.
"""

import hashlib
import json
from pathlib import Path

from django.conf import settings
from django.db import migrations

DOCUMENTS = {  # their secrets are still needed
    "targets.Target": ("connection", "entry"),
    "journeys.Journey": ("document",),
    "experiments.SavedTemplate": ("document",),
    "experiments.ExperimentVersion": ("document",),
    "runs.Run": ("target_document",),
    "assessments.Assessment": ("plan",),
    "dashboard.Setup": ("path", "requests"),
}
QUOTES = {
    "targets.Target": ("entry_error",),
    "targets.Node": ("answer",),
    "journeys.Journey": ("error",),
    "runs.Run": ("headline", "stop_reason", "result", "involved"),
    "runs.Event": ("data",),
    "runs.Judgement": ("headline", "result"),
    "runs.Figures": ("evidence",),
    "runs.Outcome": ("evidence",),
    "assessments.Assessment": ("report", "reason", "involved"),
    "assessments.Finding": ("data", "involved"),
    "dashboard.Setup": ("error", "notes"),
    "monitors.Incident": ("answer",),
    "monitors.IncidentEvent": ("text",),
    "notifications.Delivery": ("title", "text"),
    "notifications.Notice": ("title", "text"),
    "schedules.Slot": ("reason",),
    "searches.Search": ("reason",),
}
BATCH = 200  # rows
UNPROTECT = {
    "sqlite": "DROP TRIGGER IF EXISTS audit_entry_no_update",
    "postgresql": "ALTER TABLE audit_entry DISABLE TRIGGER USER",
}
PROTECT = {
    "sqlite": "CREATE TRIGGER audit_entry_no_update BEFORE update ON audit_entry "
    "BEGIN SELECT RAISE(ABORT, 'entries of the audit log are never changed or deleted'); END",
    "postgresql": "ALTER TABLE audit_entry ENABLE TRIGGER USER",
}


def seal_secrets(apps, schema_editor):
    def table(name):
        return apps.get_model(name)._base_manager.using(schema_editor.connection.alias)

    if not any(table(name).exists() for name in (*DOCUMENTS, "audit.Entry")):
        return
    from engine._upgrade import Sealer  # not above: each start loads all migrations

    sealer, vendor = Sealer(), schema_editor.connection.vendor
    if vendor == "sqlite":  # or the old values stay in free pages and in the write-ahead log
        schema_editor.execute("PRAGMA secure_delete = ON")
        schema_editor.connection.on_commit(lambda: schema_editor.execute("PRAGMA wal_checkpoint(TRUNCATE)"))
    changed = {name: rewrite(table(name), fields, sealer.sealed) for name, fields in DOCUMENTS.items()}
    nodes = table("targets.Node").filter(control="ssh")
    rewrite(
        nodes,
        ["control_params"],
        lambda row: {"control_params": sealer.sealed(row["control_params"], "driver", "ssh")},
    )
    for pk in changed["experiments.ExperimentVersion"]:
        version = table("experiments.ExperimentVersion").filter(pk=pk)
        version.update(text=sealer.sealed_yaml(*version.values_list("text", "document").get()))
    for pk in changed["runs.Run"]:  # or trends would show a change of the service
        document = table("runs.Run").values_list("target_document", flat=True).get(pk=pk)
        digest = hashlib.sha256(json.dumps(document, sort_keys=True).encode()).hexdigest()
        table("runs.Figures").filter(run_id=pk).update(target_print=digest[:12])
    for pk in table("runs.Run").values_list("pk", flat=True):
        sealer.rewrite_run(Path(settings.CHAOSBOARD_STATE, "runs", str(pk)))
    finished = Path(settings.CHAOSBOARD_STATE, "undo", "done")  # the warden owns the active records
    for file in finished.glob("*.json"):
        sealer.rewrite_file(file)
    for name, fields in QUOTES.items():
        rewrite(table(name), fields, lambda values: sealer.masked(sealer.sealed(values)))

    schema_editor.execute(UNPROTECT[vendor])
    entries = rewrite(
        table("audit.Entry"), ["changes"], lambda row: {"changes": sealer.hidden(row["changes"])}
    )
    schema_editor.execute(PROTECT[vendor])
    if entries:
        changes = {"entries with secrets removed": [None, entries]}
        table("audit.Entry").create(through="upgrade", action="changed", name="audit log", changes=changes)


def rewrite(rows, fields, change):
    """Returns the keys of the rows that `change` has changed."""
    changed, last = [], 0
    while batch := list(rows.filter(pk__gt=last).order_by("pk").values("pk", *fields)[:BATCH]):
        for old in batch:
            last = old.pop("pk")
            if new := {name: value for name, value in change(old).items() if value != old[name]}:
                rows.filter(pk=last).update(**new)
                changed.append(last)
    return changed


class Migration(migrations.Migration):
    dependencies = [
        ("assessments", "0002_operator"),
        ("audit", "0004_assessments"),
        ("dashboard", "0002_setup_path"),
        ("experiments", "0004_fault_services"),
        ("journeys", "0001_initial"),
        ("monitors", "0007_certificate_authority"),
        ("notifications", "0005_closings"),
        ("runs", "0010_fault_services"),
        ("schedules", "0009_agreed"),
        ("searches", "0001_initial"),
        ("targets", "0018_long_entry"),
    ]

    operations = [migrations.RunPython(seal_secrets, migrations.RunPython.noop)]
