"""Which effects of a journey must not happen without which others."""

from engine.journeys import Effect, Journey, Request
from engine.journeys.sites import Origin, Sites, split_url


def required_effects(journey: Journey, service: str, sites: Sites) -> list[list[int]]:
    """Returns for each effect the positions of those that it requires. A mark must be in one of them.

    Without `requires`, an effect at another party requires those in the application's own store. One of these is
    enough, since a pending order explains a charge although its receipt is missing.
    """
    effects, names = journey.effects, [effect.name for effect in journey.effects]
    entries = {service, *(_party(step, service, sites) for step in journey.steps)}

    def is_own(effect: Effect) -> bool:
        if not effect.request:
            return bool(effect.store_key)
        party = _party(effect.request, effect.service or service, sites)
        known = sites.services.get(party) if isinstance(party, str) else None
        return party in entries or bool(known and (known.depends_on or known.kind not in ("http", "tcp")))

    own = [i for i, effect in enumerate(effects) if is_own(effect)]
    sees_failed_passes = not any(journey.ids_of(effects[i]) for i in own)
    usual = own if sees_failed_passes and not all(effects[i].may_be_lost for i in own) else []

    def required_by(effect: Effect) -> list[int]:
        if effect.requires:
            return [names.index(effect.requires)]
        comes_first = any(effects[i].requires == effect.name for i in own)
        return usual if effect.request and not (is_own(effect) or effect.may_be_lost or comes_first) else []

    return [required_by(effect) for effect in effects]


def _party(request: Request, service: str, sites: Sites) -> str | Origin:
    """Returns the name of the service that gets the request, or else the origin of its URL."""
    try:
        origin = split_url(request.url)[0]
    except ValueError:
        return request.service or service
    known = sites.service_at(origin)
    return known.name if known else origin.usual
