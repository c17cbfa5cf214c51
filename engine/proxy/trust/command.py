"""The command `trust`: the consent for callers that don't run under `exec`, such as containers."""

import json
import os
import shlex
import sys
from argparse import Namespace
from datetime import UTC, datetime

from engine import state
from engine.errors import BadInput, Problem
from engine.formats.text import join
from engine.proxy.trust import PUBLIC, STORED, read_host, stored_grant
from engine.proxy.trust.caller import Caller

CAVEATS = (
    "These files contain this host's root certificates. "
    "If a caller uses other root certificates, set these variables to its certificate file and run this command again.",
    "REQUESTS_CA_BUNDLE and CURL_CA_BUNDLE override Session.verify in the requests library. "
    "Leave both variables out if your application sets Session.verify.",
    "AWS_CA_BUNDLE overrides ca_bundle in ~/.aws/config. "
    "Leave the variable out if your application uses ca_bundle or the AWS SDK for Go.",
)


def trust(arguments: Namespace) -> int:
    root = state.root()
    if arguments.revoke:  # the bundles stay, since running processes read their usual roots there
        (root / STORED).unlink(missing_ok=True)
    if not arguments.hosts:
        hosts = grant.current if (grant := stored_grant()) else []
        print(
            f"Faults may decrypt calls to {join(hosts)}."
            if hosts
            else "chaosboard does not decrypt any HTTPS calls."
        )
        return 0
    try:
        hosts = [read_host(host) for host in arguments.hosts]
    except ValueError as error:
        raise BadInput([Problem("HOST", str(error))]) from None
    from engine.proxy.trust import bundles

    folder = state.reachable(root / PUBLIC)
    caller = Caller([], dict(os.environ))
    grant, variables = bundles.write(hosts, folder, caller), caller.changed
    bundles.add_overriding(folder, caller)
    kept = {name: getattr(grant, name) for name in ("hosts", "expires", "authority", "certificate", "roots")}
    state.write(root / STORED, kept)
    until = datetime.fromtimestamp(grant.expires, UTC)
    print(f"Faults may decrypt calls to {join(hosts)} until {until:%Y-%m-%d %H:%M} UTC.")
    print("Restart each caller with these variables:\n")
    print("\n".join(f"export {name}={shlex.quote(value)}" for name, value in variables.items()))
    print(
        f'\nFor a service in a Compose file:\n\n    volumes:\n      - "{folder}:{folder}:ro"\n    environment:'
    )
    print("\n".join(f"      {name}: {json.dumps(value)}" for name, value in variables.items()))
    for warning in (*caller.warnings, *CAVEATS):
        print(f"warning: {warning}", file=sys.stderr)
    return 0
