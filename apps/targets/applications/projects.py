"""The Compose project or Kubernetes namespace of each service, read from how its nodes are found."""

import re

from apps.targets.models import Node, Target
from engine.formats.json_object import Json

DEFAULT_NAMESPACE = "default"  # names no application


def projects() -> dict[int, str]:
    """Returns the Compose project or Kubernetes namespace of each visible service, by its key."""
    selected = Target.objects.exclude(selector={}).order_by().values_list("pk", "selector")
    listed = Node.objects.filter(control__in=("docker", "kubernetes"), target__selector={})
    nodes = listed.values_list("target", "target__name", "control", "control_params")
    found = [(key, _project(selector)) for key, selector in selected]
    found += [(key, _project({driver: values}, name)) for key, name, driver, values in nodes]
    return {key: project for key, project in found if project}


def _project(located: Json, service: str = "") -> str:
    """Returns the project or namespace in a selector or driver. Compose names containers `project-service-1`."""
    if "kubernetes" in located:
        namespace = str(located["kubernetes"].get("namespace", ""))
        return "" if namespace == DEFAULT_NAMESPACE else namespace
    docker = located.get("docker", {})
    named = re.fullmatch(rf"(.+)([-_]){re.escape(service)}\2\d+", str(docker.get("container", "")))
    return named[1] if named else str(docker.get("project", ""))
