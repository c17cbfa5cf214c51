"""The form and the API take the same sizes, and refuse deep nesting in words."""

import json

import pytest
from django.test import Client

from apps.journeys import services
from apps.targets.models import Target
from tests.apps.journeys.application import ORDER, Application
from tests.apps.journeys.test_pages import editor


def test_the_api_reads_a_recording_above_the_usual_size(
    admin_client: Client, shop: Target, application: Application
) -> None:
    request = {"method": "GET", "url": f"http://{application.address.removeprefix('http://')}/orders"}
    har = {
        "log": {"comment": "x" * 2_000_000, "entries": [{"request": request, "response": {"status": 200}}]}
    }
    url = f"/api/v1/services/{shop.pk}/journeys"

    answer = admin_client.post(f"{url}/read", {"text": json.dumps(har)}, "application/json")

    assert [one["method"] for one in answer.json()["requests"]] == ["GET"]
    assert admin_client.post(url, har, "application/json").status_code == 413


@pytest.mark.slow
@pytest.mark.parametrize("depth", [29, 300, 5000])
def test_deep_nesting_is_refused(admin_client: Client, shop: Target, depth: int) -> None:
    deep, url = "[" * depth + "1" + "]" * depth, f"/api/v1/services/{shop.pk}/journeys"
    journey = f'{{"name": "deep", "steps": [{{"post": "/", "json": {deep}}}]}}'
    row = services.save(ORDER, shop, "ada")

    answer = admin_client.post(url, journey, "application/json")
    as_form = editor(admin_client, row).press("save", {"request-1-body": deep})
    as_yaml = editor(admin_client, row).press("yaml").press("save", {"text": journey})

    assert answer.status_code in (400, 422)
    for text in (answer.content.decode(), as_form.text, as_yaml.text):
        assert "nested more than 30 deep" in text or "depth limit exceeded" in text


@pytest.mark.parametrize("depth", [29, 300, 1000, 5000])
def test_a_deep_body_in_a_source_is_no_server_error(
    admin_client: Client, shop: Target, application: Application, depth: int
) -> None:
    deep, url = '{"a":' * depth + "1" + "}" * depth, f"{application.address}/orders"
    request = {"method": "POST", "url": url, "postData": {"mimeType": "application/json", "text": deep}}
    response = {"status": 200, "content": {"mimeType": "application/json", "text": deep}}
    content = f'{{"content": {{"application/json": {{"example": {deep}}}}}}}'
    for text in (
        f"curl {url} --json '{deep}'",
        json.dumps({"log": {"entries": [{"request": request, "response": response}]}}),
        f'{{"openapi": "3.0.0", "paths": {{"/orders": {{"post": {{"requestBody": {content}}}}}}}}}',
    ):
        data = {"text": text, "requests": [1]}
        answer = admin_client.post(f"/api/v1/services/{shop.pk}/journeys/read", data, "application/json")
        assert answer.status_code in (200, 400, 422)
