"""The library's client of one cluster: from a kubeconfig file, or from inside the cluster."""

import functools
import os
from typing import Any
from urllib.parse import unquote

from engine.drivers.kubernetes.contexts import IN_CLUSTER as IN_CLUSTER
from engine.drivers.kubernetes.contexts import Cluster, read_kubeconfig
from engine.errors import Unreachable
from engine.runtime import extras, in_run
from engine.wire.dial import make_tls_context

_last_clients: dict[Cluster, Any] = {}


def is_configured() -> bool:
    """Returns whether chaosboard runs in a cluster or has a default kubeconfig file."""
    return IN_CLUSTER in os.environ or any(map(os.path.exists, Cluster().files.split(os.pathsep)))


def connect(cluster: Cluster) -> Any:
    """Returns an API client, only ever for the server that `cluster` names. Raises EngineError.

    A run keeps its client when the kubeconfig file loses the cluster, so that it can still roll back.
    """
    if not cluster.server:
        return _connect(cluster.kubeconfig, cluster.context)
    try:
        context = cluster.usable_context()
        client = _connect(context.file, context.name)
        if client.configuration.host.rstrip("/") != context.server:
            raise Unreachable("The Kubernetes context changed while it was read.", "Try again.")
    except Unreachable:
        if in_run.is_running() and cluster in _last_clients:
            return _last_clients[cluster]
        raise
    _last_clients[cluster] = client
    return client


def _connect(kubeconfig: str, context: str) -> Any:
    """Connects by a kubeconfig file and context, or else to the surrounding cluster or ~/.kube/config."""
    files = Cluster(kubeconfig).files
    existing = list(filter(os.path.exists, files.split(os.pathsep)))
    # Without a cluster, the client is not needed.
    if IN_CLUSTER not in os.environ and not existing:
        raise _error_for_no_cluster(f"can't find {files}")
    extras.need("kubernetes")
    import yaml
    from kubernetes import config  # type: ignore[import-untyped]  # it has no types

    try:
        if not kubeconfig and not context and IN_CLUSTER in os.environ:
            try:
                return _make_client("", "", ())
            except config.ConfigException:
                if not existing:  # a pod without a service account, and nothing else either
                    raise
        filled = os.pathsep.join(filter(os.path.getsize, existing))  # the library refuses an empty file
        return _make_client(filled or files, context, tuple(os.stat(file).st_mtime_ns for file in existing))
    except (config.ConfigException, OSError) as error:
        raise _error_for_no_cluster(str(error)) from None
    except (yaml.YAMLError, AttributeError, LookupError, TypeError, ValueError):
        raise _error_for_no_cluster(f"{files} is not a valid kubeconfig file") from None


def _error_for_no_cluster(why: str) -> Unreachable:
    return Unreachable(
        f"No Kubernetes cluster is configured: {why.rstrip('.')}.",
        "Enter a kubeconfig file and a context, or run chaosboard inside the cluster.",
    )


@functools.lru_cache(maxsize=16)
def _make_client(files: str, context: str, changed: tuple[int, ...]) -> Any:
    """Returns a cached API client. `changed` holds the files' mtimes, so an edit makes a new client."""
    from kubernetes import client, config

    settings = client.Configuration()
    if files:
        _load_kubeconfig(files, context, settings)
    else:
        config.load_incluster_config(client_configuration=settings)
    settings.connection_pool_maxsize = 64  # a run's collectors, samplers and logs ask at the same time
    settings.retries = False  # `Api.call` tries again, and knows what may be
    api = client.ApiClient(settings)
    if settings.verify_ssl:
        api.rest_client.pool_manager.connection_pool_kw["ssl_context"] = make_tls_context(
            settings.ssl_ca_cert
        )
    return api


def _load_kubeconfig(files: str, context: str, settings: Any) -> None:
    """Loads a context as kubectl does: it honors `proxy-url`, and fails if the login plug-in fails."""
    from kubernetes import config
    from urllib3.util import make_headers, parse_url

    merged = read_kubeconfig(files)
    context = context or merged.current  # the library would take that of the last file
    config.load_kube_config(files, context or None, settings, persist_config=False)
    chosen = merged.contexts[context]
    plugin = merged.users.get(chosen.get("user"), {}).get("exec")
    if plugin and not (settings.api_key or settings.cert_file):
        raise Unreachable(
            f"The login plug-in `{plugin['command']}` of the context “{context}” is missing or has failed.",
            "Install it, or log in again. `kubectl auth whoami` shows its error.",
        )
    if url := merged.clusters[chosen["cluster"]].get("proxy-url"):
        if (proxy := parse_url(url)).scheme not in ("http", "https"):
            raise Unreachable(
                f"The context “{context}” has a SOCKS proxy.", "Set `proxy-url` to an HTTP proxy."
            )
        settings.proxy, settings.no_proxy = url, ""
        settings.proxy_headers = make_headers(proxy_basic_auth=unquote(proxy.auth or "") or None)
