"""Which cluster a kubeconfig context or a pod's service account leads to. Only reads files, and needs no client."""

import base64
import functools
import hashlib
import os
import re
from contextlib import suppress
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any, NamedTuple

from engine.errors import Unreachable

IN_CLUSTER = "KUBERNETES_SERVICE_HOST"  # in the environment of each pod
CHOSEN = "CHAOSBOARD_CONTEXT"  # in the environment: replaces the current context
ACCOUNT = Path("/var/run/secrets/kubernetes.io/serviceaccount")
SERVER_HELP = "Address of the API server. Any other cluster is refused."
FINGERPRINT_HELP = (
    "First digits of the SHA-256 fingerprint of the cluster's CA certificate. Any other CA is refused."
)
UPDATE = (
    "Restore the context, or update the service on its page. "
    "If the service is defined in a YAML file, correct `context`, `server` and `ca_fingerprint`."
)
_CERTIFICATE = re.compile(rb"-----BEGIN CERTIFICATE-----([^-]+)-")
_MALFORMED = (AttributeError, LookupError, TypeError, ValueError)


class Context(NamedTuple):
    """`name` and `file` are empty for the service account of this pod."""

    name: str
    file: str
    server: str
    fingerprints: tuple[str, ...]


class Kubeconfig(NamedTuple):
    """The entries of kubeconfig files by their names."""

    current: str
    contexts: dict[str, Any]
    clusters: dict[str, Any]
    users: dict[str, Any]


@dataclass(frozen=True)
class Cluster:
    """The parameters by which a driver or selector names its cluster."""

    kubeconfig: str = ""
    context: str = ""
    server: str = ""
    ca_fingerprint: str = ""

    @property
    def address(self) -> str:
        return self.server

    @property
    def files(self) -> str:
        """The absolute paths of its kubeconfig files, listed as in KUBECONFIG."""
        listed = self.kubeconfig or os.environ.get("KUBECONFIG", "").strip(os.pathsep) or "~/.kube/config"
        paths = filter(None, listed.split(os.pathsep))
        return os.pathsep.join(os.path.abspath(os.path.expanduser(path)) for path in paths)

    def resolve_context(self) -> "Cluster":
        """Fills in what was left to the current context. Raises Unreachable if the context is missing or has changed."""
        found = self._select_context()
        fingerprint = self.ca_fingerprint or next(iter(found.fingerprints), "")[:16]
        return replace(self, context=found.name, server=found.server, ca_fingerprint=fingerprint)

    def for_rollback(self) -> "Cluster":
        """Returns the cluster with its kubeconfig paths, since a rollback may see another KUBECONFIG. Raises Unreachable."""
        resolved = self.resolve_context()
        return replace(resolved, kubeconfig=self.files) if resolved.context else resolved

    def usable_context(self) -> Context:
        """Returns the named context or, if it has changed, another for the same cluster. Raises Unreachable."""
        fitting = sorted(
            filter(self._matches_server_and_ca, self._contexts()), key=lambda one: one.name != self.context
        )
        return fitting[0] if fitting else self._select_context()

    def default_namespace(self) -> str:
        """Returns the namespace that kubectl uses without `-n`."""
        config = read_kubeconfig(self.files)
        with suppress(*_MALFORMED):
            return str(config.contexts[self.context or config.current]["namespace"])
        return "default"

    def _select_context(self) -> Context:
        contexts = self._contexts()
        if self.server and not self.context:
            if found := next(filter(self._matches_server_and_ca, contexts), None):
                return found
            raise Unreachable("No Kubernetes context points to the cluster of this service.", UPDATE)
        is_inside = any(not one.file for one in contexts)
        current = "" if is_inside else read_kubeconfig(self.files).current
        name = self.context or os.environ.get(CHOSEN) or current
        found = next((one for one in contexts if one.name == name), None)
        if found is None and not name:
            raise Unreachable("No Kubernetes context is selected.", "Run `kubectl config use-context NAME`.")
        if found is None:
            raise Unreachable(f"The Kubernetes context “{name}” is missing or unreadable.", UPDATE)
        if not self._matches_server_and_ca(found):
            raise Unreachable(f"The Kubernetes context “{name}” now points to another cluster.", UPDATE)
        return found

    def _matches_server_and_ca(self, context: Context) -> bool:
        wanted = self.ca_fingerprint.replace(":", "").lower()
        has_authority = not wanted or any(one.startswith(wanted) for one in context.fingerprints)
        return has_authority and self.server.rstrip("/") in ("", context.server)

    def _contexts(self) -> list[Context]:
        """Returns all usable contexts, with the default first."""
        return [*(() if self.kubeconfig else _service_account_contexts()), *_contexts_in_files(self.files)]


def use_context(context: str) -> None:
    """Sets this process's Kubernetes context. Raises Unreachable if it is unknown, so no other is used."""
    try:
        Cluster(context=context).resolve_context()
    except Unreachable as error:
        raise Unreachable(error.message, "Choose one from `kubectl config get-contexts`.") from None
    os.environ[CHOSEN] = context


def _service_account_contexts() -> list[Context]:
    host, port = os.environ.get(IN_CLUSTER), os.environ.get("KUBERNETES_SERVICE_PORT")
    with suppress(OSError, ValueError):
        if host and port and (ACCOUNT / "token").exists():
            server = f"https://[{host}]:{port}" if ":" in host else f"https://{host}:{port}"
            return [Context("", "", server, _fingerprints((ACCOUNT / "ca.crt").read_bytes()))]
    return []


def _contexts_in_files(files: str) -> list[Context]:
    """Returns the readable contexts of the kubeconfig files, with the current one first."""
    config, found = read_kubeconfig(files), []
    for name, context in config.contexts.items():
        with suppress(OSError, *_MALFORMED):
            cluster = config.clusters[context["cluster"]]
            bundle = base64.b64decode(cluster.get("certificate-authority-data") or "")
            if not bundle and (path := cluster.get("certificate-authority")):
                bundle = (cluster["folder"] / path).read_bytes()
            found.append(Context(str(name), files, cluster["server"].rstrip("/"), _fingerprints(bundle)))
    return sorted(found, key=lambda one: one.name != config.current)


def read_kubeconfig(files: str) -> Kubeconfig:
    """Merges the files as kubectl does: the first that has a value wins. Each entry gets the `folder` of its file."""
    current = ""
    merged: dict[str, dict[str, Any]] = {"context": {}, "cluster": {}, "user": {}}
    for file in map(Path, files.split(os.pathsep)):
        config = _read_yaml_or_empty(file)
        current = current or str(config.get("current-context") or "")
        for section, named in merged.items():
            with suppress(*_MALFORMED):
                for entry in config[f"{section}s"]:
                    named.setdefault(entry["name"], {**(entry.get(section) or {}), "folder": file.parent})
    return Kubeconfig(current, *merged.values())


@functools.lru_cache(maxsize=256)
def _fingerprints(bundle: bytes) -> tuple[str, ...]:
    return tuple(hashlib.sha256(base64.b64decode(one)).hexdigest() for one in _CERTIFICATE.findall(bundle))


def _read_yaml_or_empty(file: Path) -> dict[str, Any]:
    with suppress(OSError, ValueError):
        if file.is_file():
            return _parse_yaml(file.read_bytes())
    return {}


@functools.lru_cache(maxsize=16)
def _parse_yaml(text: bytes) -> dict[str, Any]:
    import yaml

    with suppress(yaml.YAMLError, *_MALFORMED):
        return dict(yaml.safe_load(text))
    return {}
