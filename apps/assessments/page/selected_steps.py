"""The steps that a person has selected on the page of a plan."""

from dataclasses import replace
from typing import NamedTuple

from django.http import QueryDict

from engine.assessment.cluster import selection
from engine.assessment.plan_parts import PART, Options, store_key


class SelectedSteps(NamedTuple):
    """The keys of the steps that the page has offered, and of those that the user has selected."""

    offered: tuple[str, ...]  # empty when the page is first opened
    selected: tuple[str, ...]
    opt_in: dict[str, str]  # the steps that are not selected at first, with their questions

    def unselected_keys(self, options: Options) -> set[str]:
        """Returns the steps whose checkboxes are empty."""
        named = {word.removesuffix(PART) for word in options.only}
        unasked = {key for key, question in self.opt_in.items() if named.isdisjoint((key, question))}
        return {*self.offered, *unasked} - {*self.selected}

    def options_to_run(self, options: Options) -> Options:
        """Returns the options that run the selected steps. They name no step if the usual plan is selected."""
        left_out = {*self.offered} - {*self.selected}
        if left_out - self.opt_in.keys() or (left_out and options.only):
            return replace(options, only=tuple(key + PART for key in self.selected))
        return replace(options, also=tuple(self.opt_in[key] for key in self.selected if key in self.opt_in))

    def options_to_show(self, options: Options) -> Options:
        """Returns the options of the plan that the page shows."""
        return replace(options, also=tuple(self.opt_in.values()))


def read_selection(given: QueryDict, service: str) -> SelectedSteps:
    opt_in = {store_key(service, question): question for question in selection.opt_in_questions()}
    return SelectedSteps(_read_step_keys(given, "offered"), _read_step_keys(given, "step"), opt_in)


def _read_step_keys(given: QueryDict, field: str) -> tuple[str, ...]:
    return tuple(key for value in given.getlist(field) for key in value.splitlines())
