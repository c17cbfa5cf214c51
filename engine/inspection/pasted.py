"""Services that a text describes: a compose file, Kubernetes manifests, or the URL of a service or of a Prometheus."""

import os
import re
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from pathlib import Path

from engine.drivers.shared import backends
from engine.errors import BadInput, Problem, Unreachable
from engine.inspection.dependency_settings import bootstrap
from engine.inspection.discovery import Discovered, Discovery, described
from engine.inspection.endpoint import Endpoint
from engine.inspection.formats import compose, manifests, yaml_stream
from engine.inspection.formats.compose_model import Scope
from engine.inspection.formats.compose_variables import Variables
from engine.inspection.formats.reading import Reading, refusal, sentences
from engine.inspection.formats.yaml_stream import Document
from engine.inspection.members.at_url import cluster_at
from engine.inspection.members.search import services_at
from engine.inspection.ports.protocols import run_in_thread
from engine.inspection.sources.prometheus import targets
from engine.target import split_address, urls

URL = re.compile(r"[a-z][a-z0-9+.-]*://\S+")
_ADDRESS = re.compile(r"([\w.-]+|\[[\da-fA-F:]+\]):\d+")
EXPECTED = "Enter a URL, a compose file or a Kubernetes manifest."
MANIFESTS = (".yaml", ".yml", ".json")  # the files of a folder that kubectl reads


def read(text: str) -> tuple[Discovered, ...]:
    """The services of the text, with what their ports answer where they run already. Raises BadInput."""
    return read_text(text).services


def read_text(
    text: str, variables: Mapping[str, str] | None = None, profiles: Sequence[str] = ()
) -> Discovery:
    """Returns the services that a text describes, with notes on what was skipped. It opens no file, and knows only the
    given `variables`.
    """
    is_of_store = urls.is_url(text) and urls.is_store(urls.kind_of(text))
    if is_of_store or URL.fullmatch(text.strip()) or _ADDRESS.fullmatch(text.strip()):
        return discover_at(text)
    reading = Reading(is_pasted=True)
    reading.characters.spend(len(text))
    if nodes := _endpoints_in_setting(text):
        return services_at(nodes, "Setting")
    if urls.is_url(text):
        return discover_at(text)
    documents = yaml_stream.documents(text, reading)
    if not any(map(compose.is_compose, documents)):
        return _discover_in_manifests(documents, reading)
    return _discover_in_compose(documents, Scope(Variables(variables or {}, reading)), profiles)


def read_files(
    path: Path | None,
    files: Sequence[Path] = (),
    *,
    environment: Mapping[str, str],
    env_files: Sequence[Path] = (),
    profiles: Sequence[str] = (),
) -> Discovery:
    """The services of a file or folder, and of further `files`. Raises BadInput.

    `path` is read as `docker compose` reads its folder, with the override file. `files` are read as with its `-f`.
    """
    reading = Reading()
    variables = None
    if path and path.is_dir():
        folder = Path(os.path.abspath(path))
        variables = compose.variables_in(folder, environment, env_files, reading)
        first = compose.files_in(path, variables) or sorted(
            file for file in path.iterdir() if file.suffix in MANIFESTS and file.is_file()
        )
    else:
        first = [path] if path else []
        if path and path.name in compose.FILES and not files:
            first += compose.override_in(path.parent)
    for file in first[1:]:
        if file.name in compose.OVERRIDES:
            reading.note(
                file.name,
                "This file was applied automatically, as `docker compose` does. To leave it out, list the files with -f.",
            )
    files = [*first, *files]
    texts = [reading.text(file) for file in files]
    if len(texts) == 1 and urls.is_url(texts[0]):
        return read_text(texts[0])
    documents = [
        document
        for file, text in zip(files, texts, strict=True)
        for document in yaml_stream.documents(text, reading, str(file))
    ]
    if not any(map(compose.is_compose, documents)):
        return _discover_in_manifests(documents, reading)
    if path and path.is_dir() and variables and not compose.files_in(path, variables):
        raise refusal("The folder has no compose.yaml. Name the files with -f.", str(path))
    folder = Path(os.path.abspath(files[0])).parent
    if str(folder) in ("/dev", "/dev/fd", "/proc/self/fd"):  # a pipe has no folder
        return _discover_in_compose(
            documents, Scope(Variables(environment, reading).with_files(list(env_files))), profiles
        )
    variables = variables or compose.variables_in(folder, environment, env_files, reading)
    return _discover_in_compose(documents, Scope(variables, folder), profiles)


def _discover_in_compose(documents: list[Document], scope: Scope, profiles: Sequence[str]) -> Discovery:
    reading = scope.variables.reading
    for document in documents:
        if isinstance(document.value, dict) and "kind" in document.value:
            raise refusal("Found both a compose file and Kubernetes manifests. Enter one at a time.")
    return _build_discovery(
        list(compose.Project.load(documents, scope, profiles).endpoints()), "Compose file", reading
    )


def _discover_in_manifests(documents: list[Document], reading: Reading) -> Discovery:
    if not any(map(manifests.is_manifest, documents)):
        raise BadInput([Problem("text", f"No services found. {EXPECTED}")])
    return _build_discovery(manifests.endpoints(documents, reading), "Kubernetes manifest", reading)


def _build_discovery(endpoints: list[Endpoint], source: str, reading: Reading) -> Discovery:
    if not endpoints:
        reasons = [f"{subject}: {note}" for subject, note in reading.notes.items()] or [EXPECTED]
        raise BadInput([Problem("text", f"No services found. {sentences(reasons)}")])
    services = tuple(
        replace(one, service=backends.pin_service(one.service)) for one in described(endpoints, source)
    )
    offered = {node.address for found in services for node in found.service.nodes}
    groups = {endpoint.group for endpoint in endpoints if endpoint.address in offered}
    for endpoint in endpoints:
        if endpoint.group not in groups:
            reading.note(
                endpoint.service, f"{endpoint.address} skipped: an SSH port, or a forbidden address."
            )
    return Discovery(services, reading.notes)


def _endpoints_in_setting(text: str) -> list[Endpoint]:
    try:
        kind, addresses = bootstrap.read(text) or ("", [])
    except ValueError as error:
        raise BadInput([Problem("text", str(error))]) from None
    return [Endpoint(kind, address, addresses[0], address, kind=kind) for address in addresses]


def discover_at(url: str) -> Discovery:
    """The service at a URL or `host:port`, with all members of its cluster and what elects its leader.

    `Discovery.main` is the service with the data. For a Prometheus, returns the targets that it scrapes.
    Raises BadInput.
    """
    try:
        read = (
            urls.read(url, for_search=True)
            if "://" in url or urls.is_url(url)
            else urls.Url("", [url.strip()])
        )
        host, port = split_address(read.addresses[0])
        if read.kind == "http" and not read.connection and len(read.addresses) == 1:
            with suppress(Unreachable):  # it is another service
                return Discovery(described(run_in_thread(targets(host, port)), "Prometheus"), {})
        return cluster_at(read, url)
    except ValueError as error:
        raise BadInput([Problem("text", str(error))]) from None
