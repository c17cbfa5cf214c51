"""The editor's select boxes, which redraw the form and explain their unavailable options."""

from typing import Any

from django import forms
from django.urls import reverse_lazy

from engine.faults import REGISTRY as FAULTS
from engine.inspection import catalogue

REDRAW = {
    "hx-post": reverse_lazy("experiments:draw"),
    "hx-trigger": "change",
    "hx-target": "#drawn",
    "hx-swap": "outerMorph",
    "hx-include": "#editor",
}


class OfferSelect(forms.Select):
    """A select that shows unavailable options as disabled, with the reason.

    The selected one stays enabled: browsers send no disabled option, and the plan says what is wrong with it.
    """

    def __init__(self, reasons: dict[str, str], **kwargs: Any) -> None:
        self.reasons = reasons
        super().__init__(**kwargs)

    def create_option(self, name: str, value: Any, label: Any, selected: bool, *args: Any, **kw: Any) -> Any:
        option = super().create_option(name, value, label, selected, *args, **kw)
        if not selected and (why := self.reasons.get(str(value), "")):
            option["attrs"]["disabled"] = True
            option["label"] = f"{label} – {why.partition('. ')[0].rstrip('.')}"
        return option


class FaultSelect(OfferSelect):
    """Each option carries what `fault-search.js` searches and shows."""

    def create_option(self, name: str, value: Any, label: Any, *args: Any, **kw: Any) -> Any:
        option = super().create_option(name, value, label, *args, **kw)
        fault = FAULTS.get(value)
        option["attrs"] |= {
            "data-title": label,
            "data-group": fault.breaks,
            "data-about": catalogue.first_paragraph(fault),
            "data-why": self.reasons[value] or False,
        }
        return option
