"""Our own rendering of form widgets, against Django's."""

import pytest
from django import forms
from django.forms.renderers import DjangoTemplates
from pytest_django.asserts import assertHTMLEqual

from apps.dashboard.templatetags.widgets import checkboxes

HOSTILE = "\"><script>alert('&')</script>"
ATTRS = {"title": HOSTILE, "required": True, "disabled": False, "size": 0}
CHOICES = [("", "None"), (True, "Yes"), (1000, 1000), (HOSTILE, [(HOSTILE, HOSTILE)])]


@pytest.mark.parametrize("widget", [forms.TextInput(ATTRS), forms.Select(ATTRS, CHOICES)])
def test_a_widget_looks_as_djangos_own(widget: forms.Widget) -> None:
    assertHTMLEqual(widget.render("a", HOSTILE), widget.render("a", HOSTILE, renderer=DjangoTemplates()))


def test_checkboxes_look_as_djangos_own() -> None:
    class Form(forms.Form):
        a = forms.MultipleChoiceField(choices=CHOICES, widget=forms.CheckboxSelectMultiple)

    field = Form({"a": ["1000", HOSTILE]}, auto_id=False, renderer=DjangoTemplates())["a"]
    assertHTMLEqual(checkboxes(field), "".join(map(str, field)).replace("<label", '<label class="row"'))
