"""The values and commands of the Helm chart that give chaosboard what it lacks in a cluster."""

from collections.abc import Sequence

from engine.wire import agent

Right = tuple[str, str, str]  # the verb, the resource, and the namespace or "" for the whole cluster

CHART = "chaosboard deploy/helm/chaosboard"  # the release and the path, as in docs/kubernetes.md
HOW_TO_ADD_AGENT = (
    "Use `--set agents.enabled=true` in the Helm chart, and check `agents.nodeSelector` and `agents.tolerations`. "
    "Without Helm, apply deploy/kubernetes-agents.yaml."
)
# The verbs and resources of each value under `rights`, as in the chart's rules.yaml.
VALUES: dict[str, dict[str, tuple[str, ...]]] = {
    "secrets": {"secrets": ("get",)},
    "logs": {"pods/log": ("get",)},
    "kill": {"pods": ("watch", "delete")},
    "evict": {"pods/eviction": ("create",)},
    "bare-pods": {"pods": ("watch", "create", "delete")},
    "exec": {"pods": ("patch",), "pods/exec": ("get", "create")},
    "isolate": {"pods": ("patch",), "networkpolicies": ("list", "create", "delete")},
    "scale": {
        "deployments": ("patch",),
        "deployments/scale": ("patch",),
        "statefulsets": ("patch",),
        "statefulsets/scale": ("patch",),
        "horizontalpodautoscalers": ("list",),
    },
    "ephemeral": {"pods/ephemeralcontainers": ("patch",), "pods/exec": ("get", "create")},
    "switchover": {"clusters/status": ("patch",)},
    "cordon": {"nodes": ("get", "patch")},
}


def how_to_grant(missing: Sequence[Right], wanted: Sequence[Right] = ()) -> str:
    """Returns the remedy for the `missing` rights, without a final period. `wanted` are all that the task needs."""
    settings = dict.fromkeys(_helm_setting_for(right, wanted) for right in missing)
    by_hand = "Grant it with a Role or ClusterRole"
    return by_hand if "" in settings else f"{by_hand}, or with {' and '.join(settings)} in the Helm chart"


def _helm_setting_for(right: Right, wanted: Sequence[Right]) -> str:
    """Returns the Helm setting that grants `right` and most of `wanted`, or "" if there is none."""
    verb, resource, namespace = right
    if not namespace and resource != "nodes":
        return ""
    if resource.endswith("chaos"):
        return "`--set rights.chaos-mesh=true`"
    if values := [value for value in VALUES if _grants(value, right)]:
        best = max(values, key=lambda value: sum(_grants(value, other) for other in wanted))
        return f"`--set rights.{best}=true`"
    return f"{namespace} among the `namespaces`" if namespace and verb in ("get", "list") else ""


def _grants(value: str, right: Right) -> bool:
    verb, resource, _ = right
    return verb in VALUES[value].get(resource, ())


def install_command(namespace: str) -> str:
    return (
        f"helm install {CHART} -n chaosboard --create-namespace "
        f"--set image.repository=YOUR_IMAGE --set 'namespaces={{{namespace}}}'"
    )


def how_to_enter(namespace: str, own_namespace: str) -> str:
    """Returns the step that allows faults inside pods. `own_namespace` is empty outside a cluster."""
    if agent.present():
        return "Add `agents: yes` or `image` to the selector of its pods."
    if own_namespace:
        command = f"helm upgrade {CHART} -n {own_namespace} --reuse-values --set agents.enabled=true"
    else:
        command = install_command(namespace)
    return (
        f"Run `{command}`, and use the dashboard in the cluster. "
        "Without Helm, add `image` to the selector of its pods, or `--image` to a URL."
    )
