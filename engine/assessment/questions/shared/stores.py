"""What the questions about stores share."""

from contextlib import suppress

from engine.assessment.questions import Subject
from engine.drivers import driver_for, why_not_supported
from engine.drivers.shared.stores import LacksRight
from engine.errors import EngineError
from engine.experiment.templates.promises import CLUSTER, shape_of
from engine.journeys import Effect
from engine.target import Target
from engine.target.capabilities import Follow, Lock, Sessions


def is_written(subject: Subject) -> bool:
    """Returns whether the service is a store that can be locked, and a journey may write to it."""
    is_known = any(not why_not_supported(node, Lock) for node in subject.service.nodes[:1])
    return is_known and subject.has_callers and any(journey.changes_data for journey in subject.journeys)


def writer_selector(service: Target) -> str:
    return "leader" if shape_of(service) == CLUSTER else "all"


def effects_in(subject: Subject) -> list[Effect]:
    effects = (effect for journey in subject.journeys for effect in journey.effects)
    return [effect for effect in effects if effect.service == subject.service.name]


def may_use_tls(subject: Subject) -> bool:
    """Returns whether the store uses or offers TLS. Many clients use it whenever it is offered."""
    with suppress(EngineError):
        for node in subject.service.nodes[: subject.is_live]:
            driver = driver_for(node, Sessions)[1]
            if isinstance(driver, Sessions) and driver.offers_tls(node):
                return True
    return subject.service.connection.tls


def is_replica(subject: Subject) -> bool:
    """Returns whether a service of one node follows another, like a managed database's reader address."""
    if not subject.is_live or subject.service.connection.port_only or not subject.service.nodes:
        return False
    node = subject.service.nodes[0]
    try:
        driver = driver_for(node, Follow)[1]
        return isinstance(driver, Follow) and bool(driver.capture_following(node))
    except EngineError as error:
        return isinstance(error, LacksRight)
