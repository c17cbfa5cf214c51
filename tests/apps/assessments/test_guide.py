"""The calls about assessments in docs/api.md, sent by curl. The test ends the runs."""

from pathlib import Path
from typing import Any

import pytest

from apps.accounts.models import Token
from apps.assessments.models import Assessment
from apps.journeys import services as journeys
from tests.support.records.assessed import Taken
from tests.support.rows import factories
from tests.support.rows.stored_assessments import perform
from tests.whole.test_api_guide import OF_ASSESSMENTS, follow

pytestmark = pytest.mark.systems


def test_each_call_gets_the_answer_that_is_shown(live_server: Any, admin_user: Any, tmp_path: Path) -> None:
    service = factories.target("storefront")
    service.nodes.exclude(name="storefront-n1").delete()
    journeys.save({"name": "browse", "steps": [{"get": "/"}]}, service, "admin")

    def end_runs(call: str) -> None:
        if call.startswith("until"):
            perform(Assessment.objects.get(), {"storefront": Taken(failing=["browse"])})

    secret = Token.make(admin_user, "guide")[1]
    variables = {
        "API": f"{live_server}/api/v1",
        "AUTH": f"Authorization: Bearer {secret}",
        "SERVICE": str(service.pk),
    }
    follow(OF_ASSESSMENTS, variables, tmp_path, end_runs)
