"""The settings of an application."""

from django import forms
from django.http import QueryDict

from engine.assessment.plan_parts import DEFECTS, FINDINGS
from engine.formats.json_object import Json


class SettingsForm(forms.Form):
    name = forms.CharField(
        max_length=100, required=False, help_text="If empty, it is named after its services."
    )
    fail_on = forms.ChoiceField(
        label="A test fails on",
        choices=[(DEFECTS, "Defects"), (FINDINGS, "Defects and risks")],
        help_text="A risk follows from the set-up, such as a service with a single node.",
    )
    restart = forms.BooleanField(
        label="Restart a service that stays broken",
        required=False,
        help_text="Otherwise the remaining tests wait until you restart it.",
    )
    allow_data_loss = forms.BooleanField(
        label="Allow data loss",
        required=False,
        help_text="Also propose and run the tests that existing data may not survive.",
    )
    tipping_point = forms.BooleanField(
        label="Find the tipping point",
        required=False,
        help_text="Also propose tests that raise the load until the application no longer recovers.",
    )
    locks = forms.BooleanField(
        label="Test locks",
        required=False,
        help_text="For a store: check whether a lock can have two holders.",
    )
    like = forms.CharField(
        label="Settings of",
        max_length=255,
        required=False,
        help_text="For a store: an existing topic, stream, queue or index whose settings the test data gets.",
    )

    def __init__(self, data: QueryDict | None, *, initial: Json, is_store: bool) -> None:
        super().__init__(data, initial=initial, label_suffix="")
        for name in () if is_store else ("locks", "like"):
            del self.fields[name]
