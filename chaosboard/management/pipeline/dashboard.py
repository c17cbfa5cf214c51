"""What the command asks of a dashboard, and how it asks one through the API."""

from typing import Protocol

from chaosboard import api_client
from engine.assessment.result import Report
from engine.errors import Unreachable
from engine.formats.json_object import Json

POLL_TIMEOUT = 30.0  # seconds; a request that hangs also delays Ctrl-C


class Dashboard(Protocol):
    """Each JSON has the keys of the API's answer. Each method raises EngineError."""

    def find_application(self, name: str, environment: str) -> int: ...

    def read_application(self, application: int) -> Json: ...

    def start_tests(self, application: int, version: str, confirmation: str) -> int:
        """Starts the application's tests, and returns the key of their assessment, which may await an approval."""

    def read_progress(self, assessment: int) -> Json: ...

    def read_report(self, assessment: int) -> Report: ...

    def stop_tests(self, assessment: int) -> None: ...

    def link_to(self, assessment: int) -> str: ...


class RemoteDashboard:
    def find_application(self, name: str, environment: str) -> int:
        asked = {"name": name, "environment": environment}
        (found,) = api_client.call("GET", "/applications", params=asked, timeout=POLL_TIMEOUT)["applications"]
        return int(found["id"])

    def read_application(self, application: int) -> Json:
        return dict(api_client.call("GET", f"/applications/{application}", timeout=POLL_TIMEOUT))

    def start_tests(self, application: int, version: str, confirmation: str) -> int:
        asked = {"version": version, "confirm": confirmation}
        try:
            return int(api_client.call("POST", f"/applications/{application}/run", json=asked)["id"])
        except api_client.Rejected as error:
            if approval := error.answer.get("approval"):
                return int(approval["assessment"])
            raise
        except Unreachable as error:
            raise Unreachable(error.message, "The tests may have started. Check the dashboard.") from None

    def read_progress(self, assessment: int) -> Json:
        return dict(api_client.call("GET", f"/assessments/{assessment}", timeout=POLL_TIMEOUT))

    def read_report(self, assessment: int) -> Report:
        return Report.from_dict(api_client.call("GET", f"/assessments/{assessment}/report/json"))

    def stop_tests(self, assessment: int) -> None:
        api_client.call("POST", f"/assessments/{assessment}/stop", timeout=POLL_TIMEOUT)

    def link_to(self, assessment: int) -> str:
        return f"{api_client.client_options()['base_url'].rstrip('/')}/assessments/{assessment}/"
