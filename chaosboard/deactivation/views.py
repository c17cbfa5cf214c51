"""The page that deactivates a user and settles what acts in their name, and the reactivation."""

from dataclasses import dataclass

from django.contrib import messages
from django.contrib.auth.models import User
from django.db import transaction
from django.http import HttpRequest, HttpResponse
from django.shortcuts import get_object_or_404, redirect, render
from django.views.decorators.http import require_http_methods, require_POST

from apps.accounts import people, people_views, two_factor
from apps.accounts.models import Token
from apps.accounts.reloads import shown_once
from apps.accounts.roles import load_roles
from apps.notifications.models import Route
from apps.status.models import StatusPage
from chaosboard.deactivation.duties import Duty, find_duties
from engine.errors import Refused


@dataclass(frozen=True)
class Choice:
    """A row of the form. Without a chosen name, the duty ends."""

    duty: Duty
    successors: dict[str, User]
    chosen: str

    @property
    def is_impossible(self) -> bool:
        return bool(self.chosen) and self.chosen not in self.successors


@require_http_methods(["GET", "HEAD", "POST"])
def deactivate(request: HttpRequest, pk: int) -> HttpResponse:
    """Asks what becomes of the user's duties, and then deactivates the user. It also works for an inactive one."""
    user = get_object_or_404(User, pk=pk)
    choices = _read_choices(request, user)
    is_invalid = any(choice.is_impossible for choice in choices)
    if request.method == "POST" and not is_invalid:
        try:
            _deactivate_and_settle(user, choices, request.user.get_username())
            messages.success(request, f"{user} deactivated. {_count_outcomes(choices)}".strip())
        except Refused as error:
            messages.error(request, str(error))
        return redirect("people")
    context = {
        "person": user,
        "choices": choices,
        "factors": two_factor.factor_names(user),
        "tokens": Token.objects.filter(user=user),
        "status_pages": StatusPage.objects.filter(created_by=user.username),
        "destinations": Route.objects.filter(created_by=user.username),
    }
    return render(request, "accounts/deactivate.html", context, status=400 if is_invalid else 200)


@require_POST
@shown_once("people", "link")
def give_link(request: HttpRequest, pk: int) -> HttpResponse:
    """Shows a new password link. It reactivates a deactivated user, after ending what still has their name."""
    user = get_object_or_404(User, pk=pk)
    try:
        if user.is_active or "is_active" in request.POST:  # the button of an active user reactivates nobody
            path = people.password_link(user)
        else:
            with transaction.atomic():
                for duty in find_duties(user):
                    duty.end(request.user.get_username())
                path = people.reactivate(user)
    except Refused as error:
        messages.error(request, str(error))
        return redirect("people")
    return people_views.show_link(request, user, path)


def _read_choices(request: HttpRequest, user: User) -> list[Choice]:
    others = list(User.objects.filter(is_active=True).exclude(pk=user.pk).order_by("username"))
    load_roles(others)
    return [
        Choice(
            duty,
            {other.username: other for other in others if duty.permits(other)},
            request.POST.get(duty.key, ""),
        )
        for duty in find_duties(user)
    ]


@transaction.atomic
def _deactivate_and_settle(user: User, choices: list[Choice], by: str) -> None:
    """Deactivates the user, and hands over or ends each duty. Raises Refused, and then changes nothing."""
    people.deactivate(user)
    for choice in choices:
        if choice.chosen:
            choice.duty.hand_over(choice.successors[choice.chosen])
        else:
            choice.duty.end(by)


def _count_outcomes(choices: list[Choice]) -> str:
    handed_over = sum(bool(choice.chosen) for choice in choices)
    return f"Handed over: {handed_over}. Ended: {len(choices) - handed_over}." if choices else ""
