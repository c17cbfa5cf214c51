"""Which alerts count for a run."""

import pytest

from engine.alerts import Scope, Subject, labels

WEB = Subject.from_service(
    {
        "name": "web",
        "selector": {"kubernetes": {"workload": "deployment/front", "namespace": "shop", "container": "app"}},
        "nodes": [{"name": "n1", "address": "10.0.0.7:80"}],
    }
)
STOCK = "service=mon-kube-state-metrics, job=kube-state-metrics, instance=10.0.0.9:8080, namespace=shop"


@pytest.mark.parametrize(
    ("alert", "wanted", "counts"),
    [
        (f"{STOCK}, pod=mon-kube-state-metrics-7c8b8bf58c-x4vcd, deployment=front", "", True),
        (f"{STOCK}, pod=front-7c8b8bf58c-x4vcd", "", True),
        (f"{STOCK}, pod=web-0", "", True),
        (f"{STOCK}, pod=web-admin-7c8b8bf58c-x4vcd", "", False),
        (f"{STOCK}, deployment=front, namespace=staging", "", False),
        (f"{STOCK}, deployment=wiki, alertname=NoReplicas", "alertname=NoReplicas", False),
        (f"{STOCK}, deployment=wiki", "job=kube-state-metrics", False),
        ("job=shop/web", "", True),
        ("job=web-exporter", "", True),
        ("job=blackbox, instance=http://10.0.0.7:80/health", "", True),
        ("instance=web.shop.svc:80", "", True),
        ("instance=10.0.0.7:9100", "", False),
        ("container=app", "", False),
        ("service=backup, job=web", "", False),
        ("alertname=WebDown", "", True),
        ("alertname=WebhookDown", "", False),
        ("alertname=Errors", "", False),
        ("alertname=Errors, severity=page", "severity=page", True),
        ("job=wiki, severity=page", "severity=page", False),
        ("job=postgres-exporter, severity=page", "severity=page", False),
        ("job=nginx, alertname=Errors", "alertname=Errors", True),
        ("service=storefront", "service=storefront", True),
        ("service=web, severity=info", "severity=page", False),
    ],
)
def test_an_alert_counts_if_it_is_about_the_service_or_was_selected(alert, wanted, counts):
    assert Scope([WEB], labels.read(wanted)).counts(labels.read(alert)) is counts
