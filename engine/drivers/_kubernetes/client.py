"""The library's client of one cluster: from a kubeconfig file, or from inside the cluster."""

import functools
import os
from pathlib import Path
from typing import Any

from engine import extras
from engine.errors import Unreachable

IN_CLUSTER = "KUBERNETES_SERVICE_HOST"  # in the environment of each pod


def is_configured() -> bool:
    """Whether `connect` has a cluster to connect to where no file is named."""
    return IN_CLUSTER in os.environ or _usual_file().exists()


def _usual_file() -> Path:
    return Path(os.environ.get("KUBECONFIG", "").split(os.pathsep)[0] or "~/.kube/config").expanduser()


def connect(kubeconfig: str, context: str) -> Any:
    """A client; without both, of the cluster in which this code runs, else by ~/.kube/config. Raises EngineError."""
    file = Path(kubeconfig).expanduser() if kubeconfig else _usual_file()
    # Without a cluster, the client is not needed.
    if IN_CLUSTER not in os.environ and not os.path.exists(file):
        raise _unconfigured(f"can't find {file}")
    extras.need("kubernetes")
    from kubernetes import config  # type: ignore[import-untyped]  # it has no types

    try:
        if not kubeconfig and not context and IN_CLUSTER in os.environ:
            try:
                return _connected("", "", 0)
            except config.ConfigException:
                if not file.exists():  # a pod without a service account, and nothing else either
                    raise
        return _connected(str(file), context, file.stat().st_mtime_ns)
    except (config.ConfigException, OSError) as error:
        raise _unconfigured(str(error)) from None


def _unconfigured(why: str) -> Unreachable:
    return Unreachable(
        f"No Kubernetes cluster is configured: {why.rstrip('.')}.",
        "Give its kubeconfig file and its context, or run inside the cluster.",
    )


@functools.lru_cache(maxsize=16)
def _connected(file: str, context: str, changed: int) -> Any:
    """A client of the cluster; `changed` makes a new one when the file has changed."""
    from kubernetes import client, config

    settings = client.Configuration()
    if file:
        config.load_kube_config(file, context or None, settings, persist_config=False)
    else:
        config.load_incluster_config(client_configuration=settings)
    settings.connection_pool_maxsize = 64  # a run's collectors, samplers and logs ask at the same time
    settings.retries = False  # `Api.call` tries again, and knows what may be
    return client.ApiClient(settings)
