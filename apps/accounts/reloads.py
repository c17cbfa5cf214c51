"""Pages that show a new secret in answer to a form. A reload sends that form again, and must make no second secret."""

from collections.abc import Callable
from functools import wraps
from http import HTTPStatus
from typing import Any

from django.contrib import messages
from django.http import HttpRequest, HttpResponse
from django.shortcuts import redirect

from apps.accounts.models import digest

View = Callable[..., HttpResponse]
KEY = "answered_forms"
MAX_KEPT = 20  # forms in a session


def shown_once(page: str, secret: str) -> Callable[[View], View]:
    """Returns a view decorator that redirects to `page` if a reload sends the same form again.

    Each rendering of a form has its own CSRF token, which tells a reload from a second click.
    """

    def decorate(view: View) -> View:
        @wraps(view)
        def answer_once(request: HttpRequest, **arguments: Any) -> HttpResponse:
            if "csrfmiddlewaretoken" not in request.POST:
                return view(request, **arguments)
            form = digest(request.path + request.POST.urlencode())
            answered = request.session.get(KEY, [])
            if form in answered:
                messages.info(
                    request, f"The {secret} is shown only once. If you didn't copy it, create a new one."
                )
                return redirect(page)
            response = view(request, **arguments)
            if response.status_code == HTTPStatus.OK:
                request.session[KEY] = [*answered, form][-MAX_KEPT:]
            return response

        return answer_once

    return decorate
