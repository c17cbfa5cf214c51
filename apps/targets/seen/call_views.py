"""The part of a page that offers the seen calls of a service."""

from django.http import HttpRequest, HttpResponse
from django.shortcuts import get_object_or_404, render
from django.views.decorators.http import require_http_methods

from apps.targets import calls
from apps.targets.calls import LOGIN
from apps.targets.models import Target
from apps.targets.seen import seen_calls
from engine import kinds
from engine.errors import EngineError
from engine.formats.json_object import Json


@require_http_methods(["GET", "HEAD", "POST"])
def offers(request: HttpRequest, pk: int) -> HttpResponse:
    """Shows the calls that were seen but are not on the map. A POST adds one `call` or `all`, or clears them.

    `login` says that a login is given, or declined.
    """
    target = get_object_or_404(Target.objects.select_related("environment", "team"), pk=pk)
    if request.method != "POST":
        return render_offers(request, target)
    context: dict[str, object] = {}
    if id := request.POST.get("call") or request.POST.get("asked"):
        given = {name: value for name in LOGIN if (value := request.POST.get(f"call-{name}"))}
        login: Json | None = {"given": given or None, "declined": {}}.get(request.POST.get("login", ""))
        try:
            calls.add(target, id, request.user, login)
        except EngineError as error:
            context = _refusal_context(target, id, error, given)
    elif request.POST.get("all"):
        context = {"errors": calls.add_all(target, request.user)}
    elif request.POST.get("clear"):
        seen_calls.forget_unlisted(target)
    return render_offers(request, target, context, has_changed=True)


def _refusal_context(target: Target, id: str, error: EngineError, given: Json) -> dict[str, object]:
    """Returns the context that shows the error, and asks for a login if the new service lacks one."""
    call = next((call for call in calls.offers(target) if call.id == id), None)
    if not (call and call.called.document and (given or calls.needs_login(error))):
        return {"errors": [str(error)]}
    known = {**call.called.document.get("connection", {}), **given}
    names = LOGIN if kinds.facts_of(call.called.document["kind"]).has_databases else LOGIN[:2]
    fields = [(name, "" if name == "password" else known.get(name, "")) for name in names]
    return {"asked": call, "fields": fields, "errors": [str(error)] if given else []}


def render_offers(
    request: HttpRequest,
    target: Target,
    context: dict[str, object] | None = None,
    *,
    has_changed: bool = False,
) -> HttpResponse:
    shown = {"target": target, "offers": calls.offers(target), "notes": target.seen_calls.get("notes", ())}
    response = render(request, "targets/discovery/_call_offers.html", shown | (context or {}))
    if has_changed:
        response["HX-Trigger"] = "calls-changed"
    return response
