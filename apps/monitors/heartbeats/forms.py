"""The form of a heartbeat. `changes.save` checks its values, as it does for the API."""

from django import forms
from django.http import QueryDict

from apps.monitors.heartbeats import changes
from apps.monitors.models import Heartbeat
from engine.errors import BadInput
from engine.formats import units


class HeartbeatForm(forms.Form):
    name = forms.CharField(max_length=changes.MAX_NAME, help_text="For example, nightly backup.")
    schedule = forms.CharField(
        max_length=changes.MAX_SCHEDULE,
        help_text="An interval such as 10m, or a cron expression such as 30 2 * * 1-5.",
    )
    grace = forms.CharField(
        label="Grace period", help_text="How late a call may be. Include the time that the job takes."
    )
    timezone = forms.CharField(label="Time zone", required=False, help_text="Applies to a cron expression.")

    def __init__(self, data: QueryDict | None, heartbeat: Heartbeat) -> None:
        initial = {key: getattr(heartbeat, key) for key in changes.KEYS}
        initial["grace"] = units.show(heartbeat.grace or changes.USUAL_GRACE, "duration")
        super().__init__(data, initial=initial)
        self._heartbeat = heartbeat

    def save(self) -> bool:
        """Saves the heartbeat, or returns False if the form has errors."""
        try:
            return self.is_valid() and bool(changes.save(self._heartbeat, self.cleaned_data))
        except BadInput as error:
            for problem in error.problems:
                self.add_error(problem.where, problem.message)
            return False
