"""The summary of a new experiment in plain words."""

from collections.abc import Iterator

from django.utils.html import format_html
from django.utils.safestring import SafeString

from apps.experiments.start.actions import ALERTS, FAILOVER, PAUSE, POWER, RESTART, SLOW, STALL
from apps.experiments.start.failover import FailoverRecipe
from apps.experiments.start.loss import LossRecipe
from apps.experiments.start.recipe import Recipe
from engine import drivers, managers
from engine.alerts import alertmanager
from engine.formats.text import join, limit
from engine.target import WORKER

MAX_NAMES = 6
NO_API = "ALERTMANAGER_URL is not set, so the run is inconclusive unless your monitoring calls chaosboard's webhook."


def describe_recipe(recipe: Recipe) -> Iterator[str]:
    """Yields sentences that say what the experiment does, and to which nodes."""
    if isinstance(recipe, FailoverRecipe | LossRecipe):
        yield from recipe.sentences()
    else:
        yield from _describe_fault(recipe)
    if recipe.rto and recipe.tests_rto:
        rto, longest = limit(recipe.rto, "duration"), limit(recipe.longest, "duration")
        yield f"The fault stays until users have recovered, or the RTO of {rto} has passed."
        if recipe.longest < recipe.rto:
            yield f"Guard rails end it after {longest}, so the run is inconclusive if users need longer."


def _describe_fault(recipe: Recipe) -> Iterator[str]:
    subject, lasts = _describe_hit_nodes(recipe), limit(recipe.values["duration"], "duration")
    lasts = f"at least {lasts}" if recipe.tests_rto else lasts
    if recipe.has_workload:
        yield format_html("Writes test data to <b>{}</b>, reads it back and removes it.", recipe.service.name)
        if recipe.service.leader and len(recipe.service.nodes.all()) > 1:
            yield "All reads go to the leader."
    if recipe.kills:
        verb = "Stops" if _stops_gracefully(recipe) else "Kills"
        yield format_html("{} {}. After {}, chaosboard restarts what is still down.", verb, subject, lasts)
    elif recipe.action == POWER:
        yield format_html("Kills {} for {}, and discards all that is not synced to disk.", subject, lasts)
    elif recipe.action == STALL:
        yield format_html("For {}, each write to the data directory of {} hangs.", lasts, subject)
    elif recipe.action == PAUSE:
        yield format_html("Freezes {} for {}. Its connections stay open, but get no answer.", subject, lasts)
    elif recipe.action == RESTART:
        yield format_html("Stops {} gracefully, and starts it again at once.", subject)
    elif recipe.action == ALERTS and recipe.values["fault"] != "cut":
        yield format_html(
            "{} {} for {}.", "Stops" if recipe.values["fault"] == "stop" else "Freezes", subject, lasts
        )
    elif recipe.splits_cluster:
        coordinator = managers.coordinator_of(recipe.service.to_engine())
        others = f"the other nodes and any {coordinator}" if coordinator else "the other nodes"
        yield format_html("For {}, {} is cut off from {}. Clients still reach it.", lasts, subject, others)
    else:
        calls = format_html("to {}", subject)
        if recipe.called:
            calls = format_html("from {} to <b>{}</b>", subject, recipe.called.name)
        effect = "get no answer"
        if recipe.action == SLOW:
            effect = f"take {limit(recipe.values['delay'], 'duration')} longer per round trip"
        yield format_html("For {}, calls {} {}.", lasts, calls, effect)
    if recipe.action.disk_fault:
        yield "Each node that may be hit restarts on a copy of its data first, and on its own disk at the end."
    is_exact = not recipe.action.disk_fault or recipe.values["nodes"] != "leader"  # a restart may move it
    if (
        is_exact
        and (hit := _hit_node_names(recipe))
        and (spared := [n.name for n in recipe.service.nodes.all() if n.name not in hit])
    ):
        yield f"{join(spared, most=MAX_NAMES)} {'gets' if len(spared) == 1 else 'get'} no fault."
    if recipe.action == ALERTS:
        within = limit(recipe.values["alert"], "duration")
        yield f"The run fails unless an alert is sent within {within}. That alert is real, so warn the person on call."
    if recipe.producers or recipe.application.has_data_check(recipe.application.entry(recipe.service)):
        yield "The report says whether the writes of the journeys were late, lost or repeated."


def describe_data_risk(recipe: Recipe) -> str:
    """Returns a sentence on what can happen to data, for a fault that ends no node of a store."""
    if recipe.action == FAILOVER:
        return "A failover can lose the latest writes, and the leader is not moved back."
    if recipe.action in (RESTART, STALL):
        return "Data in memory is lost, but no file is deleted."
    if recipe.action == POWER:
        return "Files that were written without a sync can be lost or incomplete."
    if recipe.kills or (recipe.action == ALERTS and recipe.values["fault"] == "stop"):
        return "Requests in progress and data in memory are lost, but no file is deleted."
    if recipe.service.leader and recipe.values["nodes"] != "all" and len(recipe.service.nodes.all()) > 1:
        return "No process is stopped. If the leader changes, its latest writes can be lost."
    return "No process is stopped, and no stored data is at risk."


def limit_warning(recipe: Recipe, why_outage_lasts: str) -> str:
    """Returns a warning about what the chosen limit means for a fault of this length, or ""."""
    values = recipe.values
    if isinstance(recipe, FailoverRecipe):
        return recipe.warning()
    if recipe.action == ALERTS:
        return "" if alertmanager.is_set() else NO_API
    if not recipe.has_users:
        return why_outage_lasts
    if recipe.action != RESTART and values["allowed"] == "outage" and values["outage"] >= values["duration"]:
        return (
            "The allowed outage is at least as long as the fault, "
            "so the run can pass even if the service is down the whole time."
        )
    if not why_outage_lasts or recipe.service.kind == WORKER:
        return why_outage_lasts
    if values["allowed"] == "errors":
        return f"{why_outage_lasts} The time limit counts from the {'restart' if recipe.kills else 'end of the fault'}."
    return f"{why_outage_lasts} If users notice the outage, the run exceeds the allowed impact and fails."


def _hit_node_names(recipe: Recipe) -> list[str]:
    """Returns the names of the nodes that get the fault, or none if the run picks one at random."""
    names, chosen = [node.name for node in recipe.service.nodes.all()], recipe.values["nodes"]
    if chosen == "all" or len(names) == 1:
        return names
    return [name for name in names if name == (recipe.service.leader if chosen == "leader" else chosen)]


def _describe_hit_nodes(recipe: Recipe) -> SafeString:
    service, hit, names = (
        recipe.service.name,
        _hit_node_names(recipe),
        [n.name for n in recipe.service.nodes.all()],
    )
    if recipe.duty:
        return format_html("the node of <b>{}</b> that is {} at that moment", service, recipe.duty)
    if not hit:
        return format_html("one random node of <b>{}</b> ({})", service, join(names, most=MAX_NAMES))
    if names == [service]:
        return format_html("<b>{}</b>", service)
    if hit == names:
        return format_html("<b>{}</b> ({})", service, join(names, most=MAX_NAMES))
    if recipe.values["nodes"] == "leader":
        return format_html("the leader of <b>{}</b> (now {})", service, hit[0])
    return format_html("the node <b>{}</b> of {}", hit[0], service)


def _stops_gracefully(recipe: Recipe) -> bool:
    controls = map(drivers.control, recipe.service.to_engine().nodes)
    return all(driver and driver.stops_instead("KILL") for driver in controls)
