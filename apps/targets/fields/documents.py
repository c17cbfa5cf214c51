"""The keys of an experiment's document that a reader gets from whom one of its services is hidden."""

from apps.targets.fields import Fields
from engine import faults
from engine.formats.json_object import Json
from engine.parameters import Parameter, parameters

KEYS = Fields(
    "name target targets connection steady_state watch workload baseline faults together seed recovery "
    "abort_when expect journeys load stored_journeys surge pace exited burst objectives"
)
OF_A_CHECK = Fields("service every timeout default_timeout tolerance entry", visible="name probe")
OF_A_STEP = Fields("at for pulse moments until service during")
# The parameters of faults that take free text. The author of the experiment wrote them.
TEXTS = Fields(
    "action answer arguments at between code command coordinator cwd database directories directory env failure "
    "files message method names path ports process resource rollback rollback_arguments signal table to tolerance "
    "undo user verify verify_arguments",
    visible="avoid call host inside last links nodes only services skip topology zone",
)


def keep_public_keys(fields: Fields, part: Json) -> Json:
    return {key: value for key, value in part.items() if key in fields.anyone}


def is_text(parameter: Parameter) -> bool:
    return parameter.kind in ("text", "names", "paths", "list", "mapping") and not parameter.choices


def hidden_fault(step: Json) -> Json:
    """Redacts a fault on a hidden service. Its required parameters stay, or the document would not load."""
    shown = keep_public_keys(OF_A_STEP, step)
    for kind in (key for key in step if key in faults.REGISTRY):
        known = parameters(faults.REGISTRY.get(kind))
        harmless = {one.name for one in known if one.required or not is_text(one)}
        kept = TEXTS.anyone | (harmless - TEXTS.all)
        given = step[kind] if isinstance(step[kind], dict) else {}
        shown[kind] = {name: value for name, value in given.items() if name in kept}
    return shown
