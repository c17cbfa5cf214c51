from datetime import UTC, datetime, timedelta

import pytest
from django.core import mail
from django.utils import timezone

from apps.weekly import services
from apps.weekly.models import Delivery, Subscription
from tests.apps.runs.test_changes import ran
from tests.support.rows import factories
from tests.support.rows.stored_defects import defect
from tests.support.rows.stored_lists import fill_lists
from tests.support.servers.mail_server import sink

pytestmark = pytest.mark.django_db
MONDAY = datetime(2026, 11, 23, 8, tzinfo=UTC)


@pytest.fixture
def subscription(django_user_model) -> Subscription:
    user = factories.user("ada", "viewer", email="ada@example.org")
    return Subscription.objects.create(user=user, wanted=True, address=user.email)


@pytest.mark.parametrize(
    ("now", "zone", "expected"),
    [
        ("2026-11-23T08:00+00:00", "UTC", "2026-11-23T08:00+00:00"),
        ("2026-11-23T07:59+00:00", "UTC", "2026-11-16T08:00+00:00"),
        ("2026-11-29T23:00+00:00", "UTC", "2026-11-23T08:00+00:00"),
        ("2026-11-23T07:00+00:00", "Europe/Paris", "2026-11-23T07:00+00:00"),
        ("2026-07-06T06:00+00:00", "Europe/Paris", "2026-07-06T06:00+00:00"),
        ("2026-11-22T20:00+00:00", "Pacific/Auckland", "2026-11-22T19:00+00:00"),
    ],
)
def test_a_week_ends_on_the_day_and_hour_of_the_persons_own_clock(now: str, zone: str, expected: str) -> None:
    moment = services.due(Subscription(timezone=zone, day=0, hour=8), datetime.fromisoformat(now))
    assert moment == datetime.fromisoformat(expected)


def test_a_summary_is_sent_once_however_often_the_tick_comes(subscription: Subscription) -> None:
    assert [services.tick(MONDAY + timedelta(minutes=m)) for m in (-1, 0, 0, 5, 600)] == [0, 1, 0, 0, 0]
    assert services.tick(MONDAY + timedelta(days=7)) == 1
    assert [m.to for m in mail.outbox] == [["ada@example.org"]] * 2
    assert list(Delivery.objects.values_list("week", flat=True)) == ["2026-W49", "2026-W48"]


def test_who_moves_the_day_within_a_week_does_not_get_it_twice(subscription: Subscription) -> None:
    assert services.tick(MONDAY) == 1
    subscription.day = 2
    subscription.save()
    assert services.tick(MONDAY + timedelta(days=2)) == 0


def test_nothing_is_sent_late_nor_for_the_time_before_it_was_wanted(subscription: Subscription) -> None:
    assert services.tick(MONDAY + timedelta(days=3)) == 0
    subscription.since = MONDAY + timedelta(hours=1)
    subscription.save()
    assert services.tick(MONDAY + timedelta(hours=2)) == 0
    assert services.tick(MONDAY + timedelta(days=7)) == 1


def test_what_could_not_be_sent_says_why(subscription: Subscription, settings) -> None:
    settings.EMAIL_BACKEND = "django.core.mail.backends.smtp.EmailBackend"
    settings.EMAIL_HOST, settings.EMAIL_PORT = "127.0.0.1", 1
    assert services.tick(MONDAY) == 0
    assert "refused" in Delivery.objects.get().error


@pytest.fixture
def server(settings):
    settings.EMAIL_BACKEND = "django.core.mail.backends.smtp.EmailBackend"
    with sink() as server:
        settings.EMAIL_HOST, settings.EMAIL_PORT = "127.0.0.1", server.port
        yield server


def test_a_summary_is_sent_again_after_a_temporary_error(subscription: Subscription, server, client) -> None:
    server.deferred.add(subscription.address)
    assert services.tick(MONDAY) == 0
    client.force_login(subscription.user, backend="django.contrib.auth.backends.ModelBackend")
    assert "not sent: the mail server answered “451 try later”" in client.get("/weekly/").text
    server.deferred.clear()
    assert [services.tick(MONDAY + timedelta(minutes=m)) for m in (0, 5, 5, 10)] == [0, 1, 0, 0]
    assert len(server.letters) == 1
    assert "not sent" not in client.get("/weekly/").text


def test_a_summary_that_was_refused_for_good_waits_for_a_new_address(
    subscription: Subscription, server, client, monkeypatch
) -> None:
    monkeypatch.setattr(timezone, "now", lambda: MONDAY + timedelta(hours=2))
    server.unknown.add(subscription.address)
    assert services.tick(MONDAY) == 0
    server.unknown.clear()
    assert services.tick(MONDAY + timedelta(hours=1)) == 0
    client.force_login(subscription.user, backend="django.contrib.auth.backends.ModelBackend")
    client.post(
        "/weekly/", {"wanted": "on", "address": "a@example.org", "day": 0, "hour": 8, "timezone": "UTC"}
    )
    assert services.tick(timezone.now()) == 1
    assert server.recipients == ["a@example.org"]


def test_the_mail_tells_what_got_worse_what_to_fix_and_what_is_untested(subscription: Subscription) -> None:
    experiment = factories.experiment(name="Kill\n<one>")
    factories.target("billing")
    ran(experiment, 2, 2, started_at=MONDAY - timedelta(days=10), target_version="2.7")
    bad = ran(experiment, 11, started_at=MONDAY - timedelta(days=1), target_version="2.8")
    defect(experiment.target, text="orders lost 1,169 writes.")
    Subscription.objects.update(timezone="Europe/Berlin", hour=9)
    services.tick(MONDAY)
    (sent,) = mail.outbox
    assert sent.subject == "[chaosboard] Worse: Kill <one> (orders)"
    html, kind = sent.alternatives[0]
    assert kind == "text/html"
    assert "<one>" not in html
    for text in (sent.body, html):
        assert "recovery time rose from 2.00 s to 11.0 s" in text
        assert "since Sun 22 Nov 09:00 CET, version 2.8" in text
        assert f"http://localhost:8000/runs/{bad.pk}/report/" in text
        assert "orders lost 1,169 writes." in text
        assert "not tested" in text.partition("billing")[2].lower()


def test_a_mail_arrives_with_text_and_with_html_that_loads_nothing(
    subscription: Subscription, settings
) -> None:
    ran(factories.experiment(), 0, started_at=MONDAY - timedelta(days=1), verdict="unknown")
    fill_lists()
    settings.EMAIL_BACKEND = "django.core.mail.backends.smtp.EmailBackend"
    with sink() as server:
        settings.EMAIL_HOST, settings.EMAIL_PORT = "127.0.0.1", server.port
        assert services.tick(MONDAY) == 1
    (letter,) = server.letters
    assert (letter["To"], letter["Subject"]) == (
        "ada@example.org",
        "[chaosboard] 0 of 1 run passed",
    )
    text, html = (letter.get_body((kind,)) for kind in ("plain", "html"))
    assert text
    assert html
    for part in (text.get_content(), html.get_content()):
        assert "1 inconclusive" in part
        assert "0 passed" not in part
        assert "http://localhost:8000/weekly/" in part
    assert "<style>" in html.get_content()
    assert not [word for word in ("<link", "src=", "url(", "@import") if word in html.get_content()]


def test_the_wish_is_kept_by_its_page_and_the_mail_can_be_seen(client, django_user_model) -> None:
    client.force_login(
        django_user_model.objects.create_user("ada"), backend="django.contrib.auth.backends.ModelBackend"
    )
    form = {
        "wanted": "on",
        "address": "ada@example.org",
        "day": "4",
        "hour": "17",
        "timezone": "Europe/Paris",
    }
    assert client.post("/weekly/", {**form, "timezone": "Mars"}).status_code == 400
    assert client.post("/weekly/", {**form, "address": ""}).status_code == 400
    assert client.post("/weekly/", form).status_code == 302
    assert str(Subscription.objects.get()) == "ada: Friday 17:00 Europe/Paris"
    assert "FIX FIRST" in client.get("/weekly/preview/?as=text").content.decode()
    seen = client.get("/weekly/preview/")
    assert "Changes" in seen.content.decode()
    assert "<style" not in seen.content.decode()  # which the policy of the board would not let the page use
    assert "No runs" in seen.text
