"""Parts of pages that stay up to date: each is rendered once for all who see the same, and sent only where it changed."""

import time
from collections import OrderedDict, deque
from collections.abc import Callable
from dataclasses import dataclass, field
from hashlib import blake2b
from threading import Lock
from typing import Any

from django.conf import settings
from django.http import Http404, HttpRequest, QueryDict
from django.middleware.csrf import get_token
from django.shortcuts import get_object_or_404
from django.template.loader import render_to_string

from apps.accounts import visibility
from apps.dashboard import board_state, home, overview, service_map
from apps.dashboard.demo.views import banner as demo_banner
from apps.dashboard.overview.signs import read_signs
from apps.runs import active_faults
from apps.runs.injections import ActiveRow
from apps.runs.pages.filters import number
from apps.runs.services import active_faults as stored_faults
from apps.runs.services import halted
from apps.targets.models import Target
from apps.targets.node_checks import health
from engine.formats.text import count, display_word
from engine.host import reserves

MAX_KEPT = 200  # parts, of all searches and pages
MAX_ASKED = 10  # parts in one request
MIN_AGE = 1.0  # seconds for which a part is sent again as it is
MAX_SHARE = 0.05  # of a core that one part may take, however many look at it
CROWD, CROWD_WINDOW = 5, 5.0  # so many open pages that ask within so many seconds
MAX_BANNERS = 1  # active faults that the top of every page names; the others are counted
FAILED = ("stuck", "unverified")  # the states of a rollback that somebody must look at
_URGENCY = {"stuck": 0, "unverified": 1, "healing": 3}  # of states; the others have 2
NO_FAULTS = {"pill": "unknown", "text": "No active faults"}
TOKEN = "the-token-of-whoever-looks"  # stands in forms, since a rendered part is the same for all


@dataclass(frozen=True)
class Part:
    """`tag` changes when the text does."""

    name: str
    tag: str
    text: str

    def html(self, request: HttpRequest) -> str:
        return self.text.replace(TOKEN, get_token(request)) if TOKEN in self.text else self.text


@dataclass
class Kept:
    part: Part | None = None
    until: float = 0.0  # in monotonic seconds
    signs: object = None  # of the Overview, from before the part was rendered
    lock: Lock = field(default_factory=Lock)
    asked_at: deque[float] = field(default_factory=lambda: deque(maxlen=CROWD))


def status() -> dict[str, Any]:
    """What every page shows at its top: the halt, problems of the board itself, and the active faults."""
    problems = [part for part in board_state.latest.get().problems if part.state == board_state.BAD]
    disk_full = reserves.why_state_disk_full(settings.CHAOSBOARD_STATE)
    faults = stored_faults()
    distinct = {(fault["run_id"], fault["line"], fault["state"]): fault for fault in faults}
    ranked = sorted(distinct.values(), key=lambda fault: _URGENCY.get(fault["state"], 2))
    named, others = ranked[:MAX_BANNERS], ranked[MAX_BANNERS:]
    return {
        "halt": halted(),
        "disk_full": disk_full,
        "board_problems": [part for part in problems if part.name != "Disk"],  # which has a banner of its own
        "hurt_now": named,
        "more_faults": len(others),
        "fault_banner": {
            "more_failed": sum(fault["state"] in FAILED for fault in others),
            "is_one_run": len({fault["run_id"] for fault in faults}) == 1,
            "can_roll_back": any(fault["state"] not in FAILED for fault in faults),
        },
        "fault_indicator": _indicator(faults),
    }


def _status_once(_: QueryDict) -> dict[str, Any]:
    return visibility.once(status, status)


def _indicator(faults: list[ActiveRow]) -> dict[str, str]:
    """A fault on several nodes counts once."""
    if any(fault["state"] == "stuck" for fault in faults):
        return {"pill": "bad", "text": display_word("stuck")}
    number = len({(fault["run_id"], fault["line"]) for fault in faults})
    return {"pill": "hurt", "text": count(number, "active fault")} if number else NO_FAULTS


def _service(asked: QueryDict) -> dict[str, Any]:
    targets = Target.objects.select_related("environment").prefetch_related("nodes", "depends_on")
    return {"health": health.context(get_object_or_404(targets, pk=number(asked.get("service", ""))))}


def _monitoring(asked: QueryDict) -> dict[str, Any]:
    """`edit` only adds links to pages that check the reader's role themselves."""
    return {"target": get_object_or_404(Target, pk=number(asked.get("service", ""))), "edit": "edit" in asked}


PARTS: dict[str, tuple[str, Callable[[QueryDict], dict[str, Any]]]] = {
    "banners": ("parts/banners.html", _status_once),
    "indicator": ("parts/fault_indicator.html", _status_once),
    "board": ("dashboard/_board.html", board_state.context),
    "demo": ("dashboard/demo/banner.html", demo_banner),
    "incidents": ("dashboard/overview/incidents.html", overview.live_parts_context),
    "figures": ("dashboard/overview/figures.html", overview.live_parts_context),
    "changed": ("dashboard/overview/changes.html", overview.live_parts_context),
    "services": ("dashboard/overview/applications.html", overview.live_parts_context),
    "findings": ("dashboard/overview/fix_first.html", overview.live_parts_context),
    "activity": (
        "dashboard/_activity.html",
        lambda asked: home.running() | overview.live_parts_context(asked),
    ),
    "map": ("dashboard/_map.html", service_map.context),
    "health": ("targets/service_page/_health.html", _service),
    "uptime": ("monitors/_uptime_figures.html", _monitoring),
    "service-incidents": ("monitors/_service_incidents.html", _monitoring),
    "heartbeats": ("monitors/_heartbeat_list.html", _monitoring),
    "faults": ("runs/_active_faults.html", lambda _: active_faults.context()),
}
OVERVIEW_PARTS = ("incidents", "figures", "changed", "services", "findings", "activity")
_kept: OrderedDict[Any, Kept] = OrderedDict()
_kept_lock = Lock()


def render(name: str, context: dict[str, Any] | None = None) -> Part:
    """The part as it is now; `name` may have a query, as in `services?q=shop`. `context`: where it is known already."""
    kept = _keep(name)
    began = time.monotonic()
    kept.signs, kept.part = None, _render(name, context)
    ended = time.monotonic()
    kept.until = ended + max(MIN_AGE, (ended - began) / MAX_SHARE)
    return kept.part


def for_new_page(name: str) -> Part:
    """The part as it is now, unless a crowd looks at it: then as they see it."""
    kept = _keep(name)
    if len(kept.asked_at) == CROWD and time.monotonic() - kept.asked_at[0] < CROWD_WINDOW:
        return shared(name)
    earlier = kept.part
    with kept.lock:  # pages that are opened at the same moment share one rendering
        return kept.part if kept.part and kept.part is not earlier else render(name)


def shared(name: str) -> Part:
    """The part as it was a moment ago. One caller renders it anew when its time has come; the others do not wait."""
    kept = _keep(name)
    kept.asked_at.append(time.monotonic())
    if time.monotonic() < kept.until and kept.part:
        return kept.part
    if not kept.lock.acquire(blocking=kept.part is None) and kept.part:
        return kept.part
    try:
        if kept.part and time.monotonic() < kept.until:
            return kept.part
        signs = visibility.once(read_signs, read_signs) if name.partition("?")[0] in OVERVIEW_PARTS else None
        part = kept.part if kept.part and signs and signs == kept.signs else render(name)
        kept.signs = signs
        return part
    finally:
        kept.lock.release()


def _render(name: str, known: dict[str, Any] | None) -> Part:
    base, _, query = name.partition("?")
    if base not in PARTS:
        raise Http404(f"there is no part {base!r}")
    template, context = PARTS[base]
    known = context(QueryDict(query)) if known is None else known
    text = render_to_string(template, {**known, "csrf_token": TOKEN})
    return Part(name, blake2b(text.encode(), digest_size=8).hexdigest(), text)


def _keep(name: str) -> Kept:
    key = (visibility.key(), name)
    with _kept_lock:
        kept = _kept.setdefault(key, Kept())
        _kept.move_to_end(key)
        while len(_kept) > MAX_KEPT:
            _kept.popitem(last=False)
        return kept
