"""A service with the services around it, as templates need them."""

from dataclasses import replace

from apps.journeys.services import with_journeys
from apps.targets.models import Target
from apps.targets.services import complete, dependent_keys, needed_by
from engine.experiment.templates.aims import Application
from engine.target import WORKER
from engine.target import Target as EngineTarget


class Surroundings:
    """A service and those around it, read once for all templates. Only possible targets have their nodes."""

    def __init__(self, target: Target) -> None:
        callers = needed_by(beside=target)
        needs: dict[int, list[int]] = {}
        for needed, keys in callers.items():
            for key in keys:
                needs.setdefault(key, []).append(needed)
        own = [target.pk, *needs.get(target.pk, ())]
        near = {*own, *(key for pk in own for key in dependent_keys(pk, callers))}
        rows = list(Target.objects.filter(pk__in=near).values_list("pk", "name", "kind", "environment__name"))
        names = {pk: name for pk, name, *_ in rows}
        outlines = with_journeys(
            [
                EngineTarget(
                    name,
                    (),
                    kind,
                    environment=environment,
                    depends_on=tuple(names[n] for n in needs.get(pk, ()) if n in names),
                )
                for pk, name, kind, environment in rows
            ]
        )
        journeys = {service.name: service.journeys for service in outlines if service.journeys}
        own += [pk for pk, _, kind, _ in rows if kind == WORKER]
        own += callers.get(target.pk, ()) if journeys else ()
        others = complete().filter(pk__in=own[1:]) if own[1:] else ()
        self.rows = {row.name: row for row in (*others, target)}
        self.services = {
            name: replace(row.to_engine(), journeys=journeys.get(name, ())) for name, row in self.rows.items()
        }
        self.engine = self.services[target.name]
        # The later of two with one name counts.
        self.application = Application([*outlines, *self.services.values()])
