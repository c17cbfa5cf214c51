import html as markup
import re

import pytest
from django.test import Client
from django.urls import reverse

from apps.experiments.editor_page.draft import Draft
from apps.experiments.editor_page.watched_draft import prefix
from apps.experiments.models import Experiment
from apps.experiments.services import save_experiment
from apps.runs.models import Run
from apps.targets.models import Target
from engine.experiment import Experiment as Definition
from engine.formats.document import dump, load
from tests.apps.experiments.conftest import kill_document, make_target

ADD = "/experiments/add/"
DRAW = "/experiments/draw/"
PREVIEW = "/experiments/preview/"


def fields_of(html: str) -> dict[str, object]:
    """What a browser would post of the editor's form, as it stands."""
    form = html[html.index('id="editor"') :] if 'id="editor"' in html else html
    fields: dict[str, object] = {"step": [], "watch": []}
    for name, value, rest in re.findall(r'<input[^>]*?name="([^"]+)"(?:[^>]*?value="([^"]*)")?([^>]*)', form):
        if name == "step" or (name == "watch" and "checked" in rest):
            fields[name].append(markup.unescape(value))
        elif name != "watch":
            fields[name] = markup.unescape(value)
    for name, body in re.findall(r'<select[^>]*?name="([^"]+)".*?>(.*?)</select>', form, re.DOTALL):
        options = re.findall(r'<option value="([^"]*)"([^>]*)>', body)
        chosen = [value for value, rest in options if "selected" in rest]
        fields[name] = markup.unescape(chosen[0] if chosen else options[0][0])
    for name, body in re.findall(r'<textarea[^>]*?name="([^"]+)"[^>]*>\n?(.*?)</textarea>', form, re.DOTALL):
        fields[name] = (
            body.replace("&gt;", ">").replace("&lt;", "<").replace("&#x27;", "'").replace("&quot;", '"')
        )
    return fields


def drawn(ada: Client, address: str = ADD) -> dict[str, object]:
    return fields_of(ada.get(address).content.decode())


@pytest.mark.usefixtures("orders")
def test_name_and_service_are_enough(ada: Client) -> None:
    answer = ada.post(ADD, {"name": "one dies", "target": "orders"})
    experiment = Experiment.objects.get()
    assert answer.url == experiment.get_absolute_url()
    document = experiment.current.document
    assert document["faults"][0]["for"] == "10s"
    assert document["expect"] == {"users_recover_within": "5s"}
    assert "kill" in document["faults"][0]


@pytest.mark.usefixtures("orders")
def test_a_new_form_asks_for_the_service_and_lists_no_faults_of_what_was_not_begun(ada: Client) -> None:
    make_target("payments")
    page = ada.get(ADD).content.decode()
    assert "Select a service to see the plan." in page
    assert "Fix before saving" not in page


@pytest.mark.usefixtures("orders")
def test_the_drawn_form_needs_only_a_name(ada: Client) -> None:
    fields = drawn(ada)
    assert fields["target"] == "orders"
    answer = ada.post(ADD, {**fields, "name": "one dies"})
    assert answer.status_code == 302
    assert "kill" in Experiment.objects.get().current.document["faults"][0]


def test_what_was_saved_is_shown_again_and_saved_unchanged(ada: Client, dies: Experiment) -> None:
    address = reverse("experiments:edit", args=[dies.pk])
    assert ada.post(address, drawn(ada, address)).status_code == 302
    assert dies.versions.count() == 1


@pytest.mark.slow
@pytest.mark.parametrize("nodes", [2, "2", ["<=50%"], "n0, n2", ["minority"]])
def test_nodes_stay_as_they_were_written(ada: Client, orders: Target, nodes: object) -> None:
    step = {"at": "0s", "for": "5s", "kill": {"nodes": nodes}}
    experiment = save_experiment(kill_document(faults=[step], seed=4711), by="ada")
    address = reverse("experiments:edit", args=[experiment.pk])
    page = ada.get(address).content.decode()
    assert "&#x27;&lt;=50%&#x27;</option>" not in page  # it is among the choices, with its own text
    assert ada.post(address, {**fields_of(page), "baseline": "3s"}).status_code == 302
    before, after = (version.to_engine() for version in experiment.versions.order_by("number"))
    assert (before.faults, before.seed) == (after.faults, after.seed)


def test_early_ends_and_waits_for_the_recovery_stay_as_they_were_written(ada: Client, orders: Target) -> None:
    step = {"for": "5s", "until": "2s, steady", "kill": {"nodes": "one"}}
    document = kill_document(faults=[step], recovery={"after_each": True}, stored_journeys=False)
    experiment = save_experiment(document, by="ada")
    address = reverse("experiments:edit", args=[experiment.pk])
    assert (
        ada.post(address, {**fields_of(ada.get(address).content.decode()), "baseline": "3s"}).status_code
        == 302
    )
    before, after = (version.to_engine() for version in experiment.versions.order_by("number"))
    assert (after.faults, after.recovery, after.stored_journeys) == (before.faults, before.recovery, False)


def test_an_empty_form_is_answered_in_words(ada: Client, orders: Target) -> None:
    html = ada.post(ADD, {}).content.decode()
    assert "Enter a name." in html
    assert "Select a service." in html
    assert not Experiment.objects.exists()


@pytest.mark.slow
@pytest.mark.usefixtures("orders")
@pytest.mark.parametrize(
    ("field", "value", "says"),
    [
        ("every", "often", "100ms"),
        ("baseline", "10", "Add a unit"),
        ("availability", ">= 200%", "at most 100%"),
        ("p99", "fast", "&lt;= 200ms"),
        ("step-0-at", "noon", "is not a duration"),
        ("step-0-for", "", "Add a duration"),
        ("step-0-kill-signal", "HUG", "not terminate a process"),
        ("step-0-kill-nodes", "n9", "n9"),
        ("step-0-fault", "meteor", "meteor"),
        ("expect_lost_writes", "few", "whole number"),
        ("abort_when", "when it hurts", "not a condition"),
        ("abort_when", "p99 > 2s and p99 < 5s", "two limits for the same metric"),
        ("target", "nobody", "nobody"),
        ("recovery_stable", "90s", "longer than the timeout"),
    ],
)
def test_bad_input_is_answered_at_its_field(ada: Client, field: str, value: str, says: str) -> None:
    html = ada.post(ADD, {**drawn(ada), "name": "x", field: value}).content.decode()
    lists = re.findall(r'<ul class="errors.*?</ul>', html, re.DOTALL)
    assert any(says in text for text in lists), lists
    assert not Experiment.objects.exists()


@pytest.mark.slow
@pytest.mark.usefixtures("orders")
def test_more_faults_can_be_added_and_removed(ada: Client) -> None:
    fields = fields_of(ada.post(DRAW, {**drawn(ada), "do": "add"}).content.decode())
    assert (fields["step"], fields["step-1-at"]) == (["0", "1"], "20s")
    fields = fields_of(ada.post(DRAW, {**fields, "do": "remove-0"}).content.decode())
    assert (fields["step"], fields["step-1-at"]) == (["1"], "20s")
    fields = fields_of(ada.post(DRAW, {**fields, "do": "remove-1"}).content.decode())
    assert fields["step"] == []


@pytest.mark.usefixtures("orders")
def test_choosing_a_fault_draws_its_parameters(ada: Client) -> None:
    html = ada.post(DRAW, {**drawn(ada), "step-0-fault": "pause"}).content.decode()
    assert 'name="step-0-pause-nodes"' in html
    assert 'name="step-0-kill-signal"' not in html


@pytest.mark.usefixtures("orders")
def test_a_chosen_node_stays_chosen_when_the_fault_changes(ada: Client) -> None:
    fields = {**drawn(ada), "step-0-kill-nodes": "n1", "step-0-fault": "pause"}
    assert fields_of(ada.post(DRAW, fields).content.decode())["step-0-pause-nodes"] == "n1"


@pytest.mark.usefixtures("orders")
def test_the_fault_and_the_section_of_an_error_are_open(ada: Client) -> None:
    fields = fields_of(ada.post(DRAW, {**drawn(ada), "do": "add"}).content.decode())
    assert fields["chosen"] == "1"
    fields |= {"name": "x", "step-0-for": "soon", "baseline": "soon"}
    page = ada.post(ADD, fields).content.decode()
    assert fields_of(page)["chosen"] == "0"
    assert re.search(r"<details open>\s*<summary><b>Baseline and recovery", page)
    assert 'data-field="id_step-0-for"' in page


def test_faults_that_the_service_cannot_suffer_are_shown_disabled_with_the_reason(ada: Client, db) -> None:
    make_target("web", kind="http", control="", control_params={})
    html = ada.get(f"{ADD}?fault=kill").content.decode()
    selected, other = (re.search(rf'<option value="{name}"[^>]*>[^<]*', html)[0] for name in ("kill", "stop"))
    assert "knows only the address" in selected
    assert "disabled" not in selected  # a browser would not send it
    assert "disabled" in other
    assert "knows only the address" in other


def test_another_service_changes_what_is_offered(ada: Client, orders: Target) -> None:
    make_target("web", kind="http")
    fields = drawn(ada, f"{ADD}?target=orders")
    fields = fields_of(ada.post(DRAW, {**fields, "target": "web"}).content.decode())
    assert (fields["probe"], fields["drawn_for"], fields["probe-http-path"]) == ("http", "web", "")


@pytest.mark.usefixtures("orders")
def test_a_workload_leaves_lost_writes_to_the_objectives(ada: Client) -> None:
    fields = fields_of(ada.post(DRAW, {**drawn(ada), "workload": "set"}).content.decode())
    assert (fields["expect_lost_writes"], fields["expect_lost_for"]) == ("", "")
    assert "workload-set-rate" in fields


@pytest.mark.usefixtures("orders")
def test_a_workload_that_cannot_tell_what_is_lost_does_not_ask_for_it(ada: Client) -> None:
    fields = fields_of(ada.post(DRAW, {**drawn(ada), "workload": "set"}).content.decode())
    fields = fields_of(
        ada.post(DRAW, {**fields, "workload": "queue", "expect_lost_writes": "0"}).content.decode()
    )
    assert fields["expect_lost_writes"] == ""


@pytest.mark.usefixtures("orders")
def test_the_form_becomes_yaml_and_the_yaml_a_form(ada: Client) -> None:
    fields = {**drawn(ada), "name": "one dies", "step-0-for": "7s", "abort_when": "availability < 20% for 5s"}
    yaml = fields_of(ada.post(DRAW, {**fields, "do": "yaml"}).content.decode())
    assert yaml["mode"] == "yaml"
    assert "for: 7s" in yaml["text"]
    again = fields_of(ada.post(DRAW, {**yaml, "do": "form"}).content.decode())
    assert (again["name"], again["step-0-for"]) == ("one dies", "7s")
    assert again["abort_when"] == "availability < 20% for 5s"
    unnamed = {**yaml, "text": str(yaml["text"]).replace("one dies", "''"), "do": "form"}
    assert fields_of(ada.post(DRAW, unnamed).content.decode())["step-0-for"] == "7s"


@pytest.mark.usefixtures("orders")
@pytest.mark.parametrize("line", ["p99 > 2s and p99 < 5s", "p99 above 2s"])
def test_an_unreadable_abort_condition_survives_the_switch_to_yaml(ada: Client, line: str) -> None:
    fields = {**drawn(ada), "name": "one dies", "abort_when": f"max > 9s\r\n{line}", "do": "yaml"}
    text = str(fields_of(ada.post(DRAW, fields).content.decode())["text"])
    readable, unreadable = load(text)[0]["abort_when"]
    assert (readable["tolerance"], unreadable) == ({"max": "> 9s"}, line)
    ada.post(ADD, {"mode": "yaml", "text": text})
    assert not Experiment.objects.exists()


@pytest.mark.usefixtures("orders")
def test_yaml_that_cannot_be_read_names_its_lines_and_is_kept(ada: Client) -> None:
    text = "name: x\ntarget: orders\nfaults: [{kill: {}}]\nspeed: 3"
    html = ada.post(ADD, {"mode": "yaml", "text": text}).content.decode()
    assert "line 4" in html
    assert "speed" in html
    assert fields_of(html)["text"] == text
    assert not Experiment.objects.exists()


def test_yaml_is_saved_as_it_was_written(ada: Client, dies: Experiment) -> None:
    text = f"# mine\n{dies.current.text}".replace("5s", "6s")
    ada.post(reverse("experiments:edit", args=[dies.pk]), {"mode": "yaml", "text": text})
    assert dies.current.number == 2
    assert dies.current.text.startswith("# mine")


@pytest.mark.usefixtures("orders")
def test_the_preview_tells_the_plan_or_what_is_missing(ada: Client) -> None:
    fields = {**drawn(ada), "name": ""}
    assert "Name missing" in ada.post(PREVIEW, fields).content.decode()
    assert "Add a unit" in ada.post(PREVIEW, {**fields, "baseline": "10"}).content.decode()
    html = ada.post(PREVIEW, {**fields, "name": "x"}).content.decode()
    assert "Kill one of n0, n1, n2 (SIGKILL): at most 1 of 3 nodes at once" in html
    assert "<svg" in html
    assert "style=" not in html


def test_what_the_form_does_not_show_is_kept() -> None:
    document = kill_document(expect={"linearizable": True, "recover_within": "5s"})
    document["steady_state"][0] |= {"name": "front", "tolerance": {"p50": "<= 1s"}}
    document["steady_state"].append({"probe": {"tcp": {}}})
    again, problems = Draft.of(document).document()
    assert problems == []
    assert again["steady_state"] == document["steady_state"]
    assert again["expect"] == document["expect"]


def test_the_detail_page_shows_versions_and_runs(ada: Client, dies: Experiment) -> None:
    run = Run.objects.create(
        version=dies.current,
        target=dies.target,
        target_document={},
        state="done",
        verdict="held",
        headline="fine",
    )
    ada.post(
        reverse("experiments:edit", args=[dies.pk]),
        {**drawn(ada, f"/experiments/{dies.pk}/edit/"), "baseline": "3s"},
    )
    html = ada.get(dies.get_absolute_url()).content.decode()
    for text in ("version 2", f"run {run.pk}", "Passed", "fine", "Plan"):
        assert text in html
    assert "Changes since version 1" in ada.get(dies.get_absolute_url()).content.decode()
    assert "version 1 of 2" in ada.get(f"{dies.get_absolute_url()}?version=1").content.decode()
    assert ada.get(f"{dies.get_absolute_url()}?version=x").status_code == 404
    assert ada.get(f"/experiments/{dies.pk}/1.yaml").content.decode().startswith("name:")


def test_the_list_shows_the_last_verdict(ada: Client, dies: Experiment) -> None:
    assert "No runs yet" in ada.get("/experiments/").content.decode()
    Run.objects.create(
        version=dies.current, target=dies.target, target_document={}, state="done", verdict="violated"
    )
    assert ">Failed<" in ada.get("/experiments/").content.decode()


def test_the_fault_library_is_searched_and_tells_what_a_service_supports(ada: Client, db) -> None:
    make_target("web", kind="http", control="", control_params={})
    page = ada.get("/experiments/faults/").content.decode()
    assert (
        page.index("Processes") < page.index(">Kill</a>") < page.index("Network") < page.index(">Latency</a>")
    )
    page = ada.get("/experiments/faults/?q=packet network").content.decode()
    assert ">Packet loss</a>" in page
    assert ">Kill</a>" not in page
    page = ada.get("/experiments/faults/?q=kill&service=web").content.decode()
    assert "No faults match “kill” for web" in page
    assert "knows only the address of n0" in page


def test_a_fault_is_used_from_its_page(ada: Client, orders: Target) -> None:
    page = ada.get("/experiments/faults/pause/?service=orders").content.decode()
    assert f"{ADD}?fault=pause&amp;target=orders" in page
    assert drawn(ada, f"{ADD}?fault=pause&target=orders")["step-0-fault"] == "pause"
    make_target("payments")
    fields = {**drawn(ada, f"{ADD}?fault=pause"), "target": "payments"}  # which service is asked first
    assert fields_of(ada.post(DRAW, fields).content.decode())["step-0-fault"] == "pause"
    assert ada.get("/experiments/faults/meteor/").status_code == 404


def test_without_a_service_the_page_leads_to_one(ada: Client) -> None:
    assert "Add service" in ada.get(ADD).content.decode()
    assert "Add a service first" in ada.get("/experiments/").content.decode()


@pytest.fixture
def shop(orders: Target) -> Target:
    """A service that depends on `orders` through another; `mail` needs neither."""
    api, shop = make_target("shop api"), make_target("shop")
    api.depends_on.add(orders)
    shop.depends_on.add(api)
    make_target("mail")
    return shop


@pytest.mark.slow
@pytest.mark.usefixtures("shop")
def test_the_services_that_depend_on_the_target_are_watched_and_named(ada: Client) -> None:
    address = f"{ADD}?target=orders"
    page = ada.get(address).content.decode()
    assert "(shop api, shop)" in page
    assert "Also watch shop api and shop." in page
    fields = drawn(ada, address)
    assert fields["watch"] == ["dependents"]
    assert ada.post(ADD, {**fields, "name": "one dies"}).status_code == 302
    assert "watch" not in Experiment.objects.get().current.document


@pytest.mark.usefixtures("shop")
def test_other_services_are_watched_with_a_probe_and_limits_of_their_own(ada: Client) -> None:
    fields = {**drawn(ada, f"{ADD}?target=orders"), "name": "one dies", "watch": ["dependents", "mail"]}
    fields = fields_of(ada.post(DRAW, fields).content.decode())
    start = prefix("mail")
    own = {f"{start}-probe": "tcp", f"{start}-p99": "1s", f"{start}-expect_availability": "80%"}
    assert ada.post(ADD, {**fields, **own}).status_code == 302
    document = Experiment.objects.get().current.document
    assert document["watch"] == ["dependents", {"service": "mail", "expect": {"availability": ">= 80%"}}]
    assert document["steady_state"][1]["service"] == "mail"
    assert document["steady_state"][1]["tolerance"] == {"p99": "<= 1s"}


@pytest.mark.usefixtures("shop")
def test_all_dependents_have_fields_for_their_limits(ada: Client) -> None:
    fields = {**drawn(ada, f"{ADD}?target=orders"), "name": "one dies"}
    field = f"{prefix('dependents')}-expect_availability_during_faults"
    assert fields[field] == ""
    page = ada.post(ADD, {**fields, field: "99%"}, follow=True).content.decode()
    assert "For shop api and shop: availability ≥ 99% during faults." in page


@pytest.mark.usefixtures("shop")
def test_no_service_is_watched_where_none_is_ticked(ada: Client) -> None:
    fields = {**drawn(ada, f"{ADD}?target=orders"), "name": "one dies", "watch": []}
    assert ada.post(ADD, fields).status_code == 302
    assert Experiment.objects.get().current.document["watch"] == []


@pytest.mark.slow
@pytest.mark.usefixtures("shop")
@pytest.mark.parametrize(
    ("field", "says"),
    [("every", "100ms"), ("availability", "at most 100%"), ("expect_recover_within", "is not a duration")],
)
def test_a_mistake_about_a_watched_service_is_answered_at_its_field(
    ada: Client, field: str, says: str
) -> None:
    name = f"{prefix('shop')}-{field}"
    fields = {**drawn(ada, f"{ADD}?target=orders"), "name": "x", name: ">= 200%"}
    html = ada.post(ADD, fields).content.decode()
    errors = re.search(rf'<ul class="errors" id="id_{name}_error">.*?</ul>', html, re.DOTALL)
    assert errors
    assert says in errors[0]


WATCHES = [
    {},
    {"watch": []},
    {"watch": ["dependents"]},
    {"watch": ["shop"]},
    {"watch": ["dependents", "mail"]},
    {"watch": [{"service": "dependents", "expect": {"recover_within": "9s"}}]},
    {"watch": [{"service": "shop", "expect": {"availability": ">= 80%", "lost_writes": 0}}, "mail"]},
    {
        "watch": [{"service": "dependents", "expect": {"availability_during_faults": ">= 100%"}}],
        "expect": {"p99_during_faults": "<= 1s", "new_leader_within": "9s", "crashes": 0},
    },
]
STATES = [
    [],
    [
        {
            "service": "mail",
            "probe": {"tcp": {}},
            "name": "post",
            "tolerance": {"p50": "<= 1s", "max": "<= 2s"},
        }
    ],
    [
        {"service": "shop", "probe": {"http": {"path": "/orders"}}, "every": "200ms"},
        {"service": "shop", "probe": {"tcp": {}}},
    ],
]


@pytest.mark.slow
@pytest.mark.usefixtures("shop")
@pytest.mark.parametrize("watch", WATCHES, ids=str)
@pytest.mark.parametrize("states", STATES, ids=len)
def test_watched_services_go_from_yaml_through_the_form_and_back_unchanged(
    ada: Client, watch: dict[str, object], states: list[dict[str, object]]
) -> None:
    document = kill_document(**watch)
    document["steady_state"] = [*states, *document["steady_state"], {"probe": {"tcp": {}}}]
    before = Definition.from_dict(document).to_document()
    form = fields_of(ada.post(DRAW, {"mode": "yaml", "text": dump(before), "do": "form"}).content.decode())
    form = fields_of(ada.post(DRAW, form).content.decode())  # drawn again, as after any change
    yaml = fields_of(ada.post(DRAW, {**form, "do": "yaml"}).content.decode())
    after = load(str(yaml["text"]))[0]
    assert by_service(after) == by_service(before)


def by_service(document: dict) -> dict:
    """The document with its steady states in the order in which the form has them."""
    order = sorted(document["steady_state"], key=lambda state: state.get("service", ""))
    return {**document, "steady_state": order}
