"""The forms of the providers. The fixture `receiver` keeps every request on loopback."""

from typing import Any

import pytest
from django.test import Client

from apps.notifications import addresses, services
from apps.notifications.event_kinds import About, Event
from apps.notifications.models import Closing, Notice, Route, Severity
from tests.apps.notifications.conftest import route_to, send_all
from tests.support.rows import factories
from tests.support.servers.mail_server import sink
from tests.support.servers.webhook import Receiver

pytestmark = pytest.mark.usefixtures("db", "receiver")

SECRET = "Secret0123456789Secret0123456789"
FORM = {"timezone": "UTC", "enabled": "on"}
INVOKE = f"workflows/abc123/triggers/manual/paths/invoke?api-version=1&sp=%2Ftriggers%2Fmanual%2Frun&sv=1.0&sig={SECRET}"
DIRECT = f"/powerautomate/automations/direct/cu/08/{INVOKE}"
JSON = "application/json"


@pytest.mark.slow
@pytest.mark.parametrize(
    ("provider", "pasted", "expected"),
    [
        ("slack", f"https://hooks.slack.com/services/T1/B2/{SECRET}", f"/services/T1/B2/{SECRET}"),
        ("teams", f"https://prod-05.westeurope.logic.azure.com:443/{INVOKE}", INVOKE),
        ("teams", f"https://default1.73.environment.api.powerplatform.com:443{DIRECT}", DIRECT),
        ("discord", f"https://ptb.discord.com/api/v10/webhooks/11/{SECRET}?thread_id=7", "thread_id=7"),
        ("pagerduty", f" {SECRET} ", f'"routing_key": "{SECRET}"'),
        ("webhook", f"https://hooks.example/{SECRET}", '"event":"test"'),
        ("other", f"jsons://hooks.example/{SECRET}", '"verdict": null'),
    ],
)
def test_a_pasted_secret_is_never_shown_and_outlasts_editing(
    admin_client: Client, receiver: Receiver, provider: str, pasted: str, expected: str
) -> None:
    form = {**FORM, "provider": provider}
    assert admin_client.post("/notifications/add/", {**form, "url": pasted, "key": pasted}).status_code == 302
    edit = f"/notifications/{Route.objects.get().pk}/edit/"
    assert admin_client.get(edit).context["form"]["provider"].value() == provider
    assert admin_client.post(edit, {**form, "name": "renamed"}).status_code == 302
    assert "Test message sent" in admin_client.post(f"{edit}?do=test", form).text
    assert expected in receiver.posts[0].path + receiver.posts[0].text
    assert len(receiver.posts) == (2 if provider == "pagerduty" else 1)  # which resolves the alert
    assert not Closing.objects.exists()
    pages = [admin_client.get(path).text for path in (edit, "/notifications/", "/api/v1/notifications")]
    assert SECRET not in "".join(pages) + admin_client.post(edit, {**form, "timezone": "?"}).text


@pytest.mark.parametrize(
    ("given", "where"),
    [
        ({"provider": "slack", "url": "https://app.slack.com/client/T1/C2"}, "url"),
        ({"provider": "teams", "url": f"https://a.logic.azure.com/{INVOKE.partition('&')[0]}"}, "url"),
        ({"provider": "webhook", "url": "hooks.example"}, "url"),
        ({"provider": "pagerduty", "key": "u+an-api-key"}, "key"),
        ({"provider": "email", "recipients": "anna@example.com, ben"}, "recipients"),
        ({"provider": "email", "recipients": "anna@example.com"}, "server"),
        ({"provider": "fax"}, "provider"),
        ({"url": "https://hooks.example/", "services": ["unknown"]}, "services"),
        ({"url": "https://hooks.example/", "team": "unknown"}, "team"),
        ({"url": "https://hooks.example/", "events": [{}]}, "events"),
        ({"url": 7}, "url"),
    ],
)
def test_a_wrong_value_is_refused_at_its_field(admin_client: Client, given: object, where: str) -> None:
    answer = admin_client.post("/api/v1/notifications", given, JSON)
    assert [problem["where"] for problem in answer.json()["problems"]] == [where]


def test_recipients_are_enough_with_the_dashboards_mail_server(admin_client: Client, settings: Any) -> None:
    form = {**FORM, "provider": "email", "recipients": "a+x@example.com; ben@example.com"}
    with sink() as server:
        settings.CHAOSBOARD_SENDS_MAIL = True
        settings.EMAIL_BACKEND = "django.core.mail.backends.smtp.EmailBackend"
        settings.EMAIL_HOST, settings.EMAIL_PORT = "127.0.0.1", server.port
        admin_client.post("/notifications/add/", {**form, "events": ["service_down"]})
        services.notify(Severity.CRITICAL, "a\nb is down", target=None, path="/x/", incident=1)
        send_all()
    (letter,) = server.letters
    assert (letter["subject"], letter["to"]) == ("a b is down", "a+x@example.com, ben@example.com")
    assert "http://localhost:8000/x/" in letter.get_content()
    assert services.send_test(Route.objects.get()).state == "failed"


def test_a_mail_password_is_kept_only_for_its_server(admin_client: Client) -> None:
    password = "p@ss/w%41rd, #?+ö"
    with sink() as server:
        given = {
            "provider": "email",
            "recipients": "a+x@example.com, b@example.com",
            "sender": "c@example.com",
        }
        given |= {"server": f"127.0.0.1:{server.port}", "security": "insecure"}
        path = f"/api/v1/notifications/{admin_client.post('/api/v1/notifications', given, JSON).json()['id']}"
        assert admin_client.post(f"{path}/test").json()["sent"]
    assert {letter["to"] for letter in server.letters} == {"a+x@example.com", "b@example.com"}
    for change in ({"username": "c@example.com", "password": password}, {"recipients": "d@example.com"}):
        assert admin_client.put(path, change, JSON).status_code == 200
    (service,) = addresses.parse_services(Route.objects.get().revealed_url())
    assert (service.user, service.password, service.port) == ("c@example.com", password, server.port)
    assert "Enter the password" in admin_client.put(path, {"server": "localhost:2525"}, JSON).text
    admin_client.put(path, {"url": "http://127.0.0.1:9/hook"}, JSON)
    assert Route.objects.get().revealed_url() == "http://127.0.0.1:9/hook"


def test_passed_runs_come_without_the_outages_that_runs_cause(admin_client: Client) -> None:
    orders = factories.target()
    for name, more in (("default", {}), ("passed", {"events": ["run_passed"], "services": ["orders"]})):
        given = {"name": name, "url": "https://hooks.example/", **more}
        made = admin_client.post("/api/v1/notifications", given, JSON).json()
        assert admin_client.put(f"/api/v1/notifications/{made['id']}", {}, JSON).json() == made
    route_to("https://hooks.example/", name="outages", events=["run_outage"])
    services.notify(Severity.INFO, "down", target=orders.pk, incident=1)
    services.notify(Severity.INFO, "Passed", target=orders.pk, about=About(Event.RUN_PASSED))
    assert [*Notice.objects.values_list("route__name", "title")] == [
        ("outages", "down"),
        ("passed", "Passed"),
    ]


def test_a_minimum_severity_stays_until_the_events_are_changed(admin_client: Client) -> None:
    route = route_to("pagerduty://integration@key", severity=Severity.CRITICAL)
    for events, stored in ((route.selected_events, None), (["approval"], ["approval"])):
        form = {**FORM, "provider": "other", "events": events}
        assert admin_client.post(f"/notifications/{route.pk}/edit/", form).status_code == 302
        assert Route.objects.values_list("events", "severity", "url").get() == (stored, 3, route.url)


def test_search_finds_settings_by_what_they_hold(admin_client: Client, client: Client) -> None:
    for word, address in (
        ("webhook", "/notifications/"),
        ("Slack", "/notifications/"),
        ("invite", "/people/"),
    ):
        assert f'"{address}"' in admin_client.get("/search/", {"q": word, "part": ""}).text
    client.force_login(factories.user(), "django.contrib.auth.backends.ModelBackend")
    assert "/people/" not in client.get("/search/", {"q": "settings", "part": ""}).text
