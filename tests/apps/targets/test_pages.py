import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

import pytest
from django.template.loader import render_to_string
from django.urls import reverse

from apps.dashboard import parts
from apps.experiments.editor_page.link_preview import preview_links
from apps.targets.documents.reading import read
from apps.targets.models import Target
from apps.targets.node_map import picture
from tests.support.databases.logins import Authority
from tests.support.rows import factories

pytestmark = pytest.mark.django_db


def form(*nodes: dict[str, str], **parts: Any) -> dict[str, Any]:
    data = {"name": "orders", "kind": "tcp", "environment": "default", "description": ""} | parts
    data |= {"nodes-TOTAL_FORMS": len(nodes) + 1, "nodes-INITIAL_FORMS": 0}
    for i, node in enumerate(nodes):
        data |= {f"nodes-{i}-{key}": value for key, value in node.items()}
    return data


def said(response: Any) -> str:
    return response.content.decode()


def test_the_list_teaches_while_it_is_empty(admin_client):
    assert "Add service" in said(admin_client.get(reverse("targets:list")))


def test_the_list_and_the_page_show_the_nodes(admin_client):
    target = factories.target()
    for page in (reverse("targets:list"), reverse("targets:detail", args=[target.pk])):
        assert "orders-n2" in said(admin_client.get(page))


def test_a_form_without_javascript_has_three_rows(admin_client):
    assert said(admin_client.get(reverse("targets:add"))).count("data-row>") == 4  # one is the template's


def test_the_types_have_the_names_of_their_products(admin_client):
    choices = dict(admin_client.get(reverse("targets:add")).context["form"].fields["kind"].choices)
    assert (choices["postgres"], choices["ceph-mon"]) == ("PostgreSQL", "Ceph monitor")
    assert list(choices.values()) == sorted(choices.values(), key=str.casefold)


def test_a_service_is_registered(admin_client, answering):
    response = admin_client.post(reverse("targets:add"), form({"name": "a", "address": answering}))
    target = Target.objects.get()
    assert response.url == reverse("targets:detail", args=[target.pk])
    assert (target.nodes.get().address, target.created_by) == (answering, "admin")


def test_parameters_of_the_chosen_driver_are_kept_and_shown_again(admin_client, victim):
    node = {"name": "a", "address": victim.address, "control": "process", "process-pid": str(victim.pid)}
    admin_client.post(reverse("targets:add"), form(node | {"memory-cluster": "other"}))
    target = Target.objects.get()
    assert target.nodes.get().control_params == {"pid": victim.pid}
    assert f'value="{victim.pid}"' in said(admin_client.get(reverse("targets:edit", args=[target.pk])))


def test_the_process_driver_follows_the_port_of_the_address(admin_client, victim):
    admin_client.post(reverse("targets:add"), form({"address": victim.address, "control": "process"}))
    target = Target.objects.get()
    assert target.nodes.get().control_params == {"port": int(victim.address.rpartition(":")[2])}
    rows = admin_client.get(reverse("targets:edit", args=[target.pk])).context["form"].nodes
    assert not rows[0]["process-port"].value()


@pytest.mark.parametrize(
    ("node", "params"),
    [
        ({"address": "http://localhost:81/health"}, {"port": 81}),
        ({"address": "127.0.0.1:81", "upstream": "127.0.0.1:82"}, {"port": 82}),
        ({"address": "db.example:81"}, {}),
    ],
)
def test_only_a_local_address_names_a_process(node, params):
    service, _ = read({"name": "a", "nodes": [{**node, "driver": {"process": {}}}]}, None)
    assert service.nodes[0].control_params == params


def test_the_page_begins_with_health_and_keeps_it_up_to_date(admin_client):
    target, cache, web = (factories.target(name) for name in ("orders", "cache", "web"))
    target.depends_on.add(cache)
    web.depends_on.add(target)
    target.nodes.update(up=True)
    page = said(admin_client.get(reverse("targets:detail", args=[target.pk])))
    order = ["3 of 3 nodes up", "Opens an incident after 3 failed checks.", "orders-n1"]
    order += ["Depends on", ">cache<", "Called by", ">web<", 'id="tests"', 'id="templates"']
    assert sorted(order, key=page[page.index('id="health"') :].index) == order
    assert f'primary" href="{reverse("experiments:start")}?target={target.pk}">Add test' in page
    target.nodes.filter(name="orders-n2").update(up=False)
    cache.nodes.update(up=False)
    part = parts.render(f"health?service={target.pk}").text
    assert ("2 of 3 nodes up" in part, part.count(">Down<")) == (True, 2)


def test_what_stands_in_another_drivers_field_does_not_matter(admin_client, answering):
    node = {"name": "a", "address": answering, "control": "memory", "process-pid": "abc"}
    assert admin_client.post(reverse("targets:add"), form(node)).status_code == 302


@pytest.mark.slow
@pytest.mark.parametrize(
    ("node", "message"),
    [
        ({"address": "nonsense"}, "is not an address"),
        ({"address": "127.0.0.1:1", "control": "process", "process-pid": "abc"}, "is not a whole number"),
        ({"address": "127.0.0.1:1", "control": "process", "process-pid": "1"}, "t target"),
        ({"control": "process"}, "Choose the process"),
        ({"address": "127.0.0.1:1", "control": "witchcraft"}, "not one of the available choices"),
    ],
)
def test_a_bad_node_is_answered_beside_its_field(admin_client, node, message):
    response = admin_client.post(reverse("targets:add"), form(node, force="on"))
    assert response.status_code == 400
    assert message in said(response)
    assert not Target.objects.exists()


def test_an_empty_form_is_answered_in_words(admin_client):
    for data in ({}, form(name="")):
        response = admin_client.post(reverse("targets:add"), data)
        assert response.status_code == 400
        assert "Enter a service name" in said(response)
        assert "Add at least one node address" in said(response)


def test_a_form_of_10_mb_is_answered_in_words(admin_client):
    response = admin_client.post(reverse("targets:add"), form(description="x" * 10_000_000))
    assert response.status_code == 413
    assert "the limit is 1 MB" in said(response)


def test_silence_is_refused_until_told_otherwise(admin_client, silent):
    node = {"name": "a", "address": silent}
    assert "is not responding" in said(admin_client.post(reverse("targets:add"), form(node)))
    assert admin_client.post(reverse("targets:add"), form(node, force="on")).status_code == 302


def test_what_the_connection_lacks_is_said_at_its_field(admin_client, tmp_path):
    server = ThreadingHTTPServer(("127.0.0.1", 0), BaseHTTPRequestHandler)
    server.socket = Authority(tmp_path).server("127.0.0.1").wrap_socket(server.socket, server_side=True)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    try:
        node = {"name": "a", "address": f"127.0.0.1:{server.server_port}"}
        page = admin_client.post(reverse("targets:add"), form(node, kind="http"))
        assert "connection-tls" in page.context["form"].errors
        assert "it speaks TLS" in said(page)
        assert "<details open><summary>TLS" in page.content.decode()
        secured = {"connection-tls": "yes", "connection-verify": "yes"}
        page = admin_client.post(reverse("targets:add"), form(node, kind="http", **secured))
        assert "connection-ca" in page.context["form"].errors
    finally:
        server.shutdown()
        server.server_close()


def test_a_node_is_removed_by_its_box(admin_client):
    target = factories.target()
    nodes = [
        {"name": n.name, "address": n.address, "control": "memory", "memory-cluster": "orders"}
        for n in target.nodes.all()
    ]
    nodes[1]["DELETE"] = "on"
    data = form(*nodes, kind="memory") | {"nodes-INITIAL_FORMS": 3}
    assert admin_client.post(reverse("targets:edit", args=[target.pk]), data).status_code == 302
    assert [node.name for node in target.nodes.all()] == ["orders-n1", "orders-n3"]


def test_check_now_answers_with_a_fragment_for_htmx_and_a_page_without(admin_client):
    url = reverse("targets:check", args=[factories.target().pk])
    fragment = said(admin_client.post(url, headers={"HX-Request": "true"}))
    assert "the simulated node orders-n1" in fragment
    assert "<html" not in fragment
    assert "<html" in said(admin_client.post(url))


def test_a_service_in_use_is_not_deleted(admin_client):
    experiment = factories.experiment()
    response = admin_client.post(reverse("targets:delete", args=[experiment.target_id]))
    assert response.status_code == 409
    assert "one node pauses" in said(response)


def test_a_name_cannot_smuggle_markup(admin_client):
    factories.target(name="<script>alert(1)</script>")
    assert "<script>alert" not in said(admin_client.get(reverse("targets:list")))


def test_nothing_is_shown_to_strangers(client):
    assert client.get(reverse("targets:list")).url.startswith(reverse("login"))


def test_the_table_of_links_has_every_link_and_says_what_can_cut_it(db):
    target = factories.target()
    preview = preview_links({"faults": [{"partition": {"topology": "leader-alone"}}]}, target)
    table = render_to_string("experiments/editor/_link_table.html", {"link_preview": preview})
    assert table.count('scope="row"') == 6
    assert "needs a proxy in front" in table


def test_the_map_has_every_node_with_its_last_check(db):
    target = factories.target()
    target.nodes.filter(name="orders-n2").update(up=True, leads=True)
    assert [(n["name"], n["up"], n["leads"]) for n in picture(target)["nodes"]] == [
        ("orders-n1", None, False),
        ("orders-n2", True, True),
        ("orders-n3", None, False),
    ]
