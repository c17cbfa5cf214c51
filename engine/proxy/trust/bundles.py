"""The files and variables by which clients trust the CA, in addition to all that they trusted before."""

import os
import re
from collections.abc import Mapping, Sequence
from contextlib import suppress
from pathlib import Path

from dotenv.parser import parse_stream

from engine.proxy.trust import Grant, authority, certificates, java
from engine.proxy.trust.caller import Caller
from engine.proxy.trust.certificates import Copies

FILE, FOLDERS = "SSL_CERT_FILE", "SSL_CERT_DIR"
NODE, GRPC = "NODE_EXTRA_CA_CERTS", "GRPC_DEFAULT_SSL_ROOTS_FILE_PATH"
# These three win over a client's own settings, such as `Session.verify` of requests or `ca_bundle` in ~/.aws/config.
# With the last, the AWS SDK for Go also rejects an application's http.Client. So they are extended, but not added.
CURL, REQUESTS, AWS = "CURL_CA_BUNDLE", "REQUESTS_CA_BUNDLE", "AWS_CA_BUNDLE"
VARIABLES = (FILE, FOLDERS, CURL, REQUESTS, AWS, NODE, GRPC)
CA = "ca.pem"  # in the folder: chaosboard's CA alone
UNREADABLE = "Can't read {}={}, so its clients may not trust chaosboard's CA. Correct or unset the variable."
HIDDEN = (
    "The script's default for {} is ignored, because `exec` sets that variable. "
    "Set the variable before you run `exec`, so that `exec` extends your value."
)


def write(hosts: Sequence[str], folder: Path, caller: Caller) -> Grant:
    """Returns a new grant, and changes `caller` so that it trusts the CA."""
    grant = authority.issue(hosts, "")
    copies, defaults = Copies(folder, grant.authority), _defaults(caller.environ)
    copies.of_certificates(CA, [])
    for name in VARIABLES:
        given = caller.environ.get(name, "")
        path, colon, others = given.partition(":") if name == FOLDERS else (given, "", "")
        if path and not (os.access(path, os.R_OK) and (os.path.isfile(path) or os.path.isdir(path))):
            caller.warnings.append(UNREADABLE.format(name, given))  # the command may still create it
        elif os.path.isdir(path) and name in (FOLDERS, CURL, REQUESTS):
            caller.changed[name] = copies.of_folder(name.lower(), path) + colon + others
        elif os.path.isfile(path) and name != FOLDERS:
            caller.changed[name] = copies.of_certificates(f"{name.lower()}.pem", certificates.in_file(path))
        elif name in defaults:
            caller.changed[name] = copies.of_certificates(f"{name.lower()}.pem", defaults[name])
    java.extend(caller, copies)
    for name in re.findall(r"\$\{(\w+):?[-=][^}]", " ".join([*caller.command, caller.scripts()])):
        if name in caller.changed and not caller.environ.get(name):
            caller.warnings.append(HIDDEN.format(name))
    grant.roots = certificates.join_pem([*defaults[FILE], *copies.roots])
    return grant


def add_overriding(folder: Path, caller: Caller) -> None:
    """Sets the CA variables that requests and boto3 read, for a caller whose Python gets no preload."""
    for name, fallback in ((CURL, FILE), (REQUESTS, CURL), (AWS, REQUESTS)):
        if not caller.environ.get(name):
            own = certificates.in_file(path := caller.changed.get(fallback, "")) or certificates.in_folder(
                path
            )
            copies = Copies(folder, (folder / CA).read_text())
            caller.changed[name] = copies.of_certificates(
                f"{name.lower()}.pem", [*own, *certificates.default_roots()]
            )


def _defaults(environ: Mapping[str, str]) -> dict[str, list[str]]:
    """Returns, for each CA variable, the certificates that its clients trust while it is unset."""
    usual = certificates.default_roots()

    def in_folders(name: str) -> list[str]:
        return [pem for folder in environ.get(name, "").split(":") for pem in certificates.in_folder(folder)]

    defaults = {
        FILE: [*usual, *in_folders(FOLDERS)],  # httpx reads the folder only without the file
        NODE: [],
        GRPC: [
            *usual,
            *in_folders("GRPC_SYSTEM_SSL_ROOTS_DIR"),
            *certificates.in_file(environ.get(NODE, "")),
        ],
    }
    with suppress(OSError, ValueError):
        if os.path.isfile(".env"):  # an application that loads it skips the variables that are set by then
            with open(".env") as file:
                for binding in parse_stream(file):
                    if binding.key in defaults and binding.value:
                        defaults[binding.key] += certificates.in_file(os.path.expandvars(binding.value))
    return defaults
