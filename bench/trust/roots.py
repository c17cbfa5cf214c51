"""`--trust` changes no other call: `python -m bench.trust.roots [WORD …]` runs the setups whose row has one of the words.

Each client calls three hosts that are not named, and the named one. It does so alone, and then under `exec --trust`,
before and during a fault. The CAs of the public and the named host take the place of the system's roots, in a mount namespace.
Besides the programs of `bench.trust`, it needs curl, Ruby, PHP with curl, and root or user namespaces.
"""

import os
import shutil
import subprocess
import sys
import tempfile
from contextlib import ExitStack
from pathlib import Path

from bench.recall._build import run
from bench.trust import programs
from bench.trust.setups import PRIVATE, PUBLIC, STRANGE, Setup, all_setups
from tests.support.faults.heartbeat import heartbeat
from tests.support.programs.trusting import ERROR, alone, plain_environ, trusting
from tests.support.servers import https

HOSTS = (PUBLIC, PRIVATE, STRANGE)
NAMED = "api.example.test"  # on loopback, by the namespace's own /etc/hosts
INSIDE = "--inside"


def _import(folder: Path, store: str | Path, kind: str, password: str, ca: str) -> None:
    options = ["-storetype", kind, "-storepass", password, "-keystore", store, "-file", ca, "-alias", ca]
    run(folder, "keytool", "-importcert", "-noprompt", *options)


def _lay_out(base: Path, public: list[str], private: str) -> None:
    """Writes the files that the setups name, and replaces the roots of the system and of Python's libraries."""
    for name, files in ((PRIVATE, [private]), ("system", public)):
        (base / name).mkdir()
        for number, file in enumerate(files):
            shutil.copy(file, base / name / f"{number}.pem")
        run(base, "openssl", "rehash", name)
    (bundle := base / "system/ca-certificates.crt").write_text(
        "".join(Path(file).read_text() for file in public)
    )
    shutil.copy(private, base / "private.pem")
    run(base, "openssl", "x509", "-in", private, "-addtrust", "serverAuth", "-out", "trusted.pem")
    (base / ".env.own").write_text("SSL_CERT_FILE=private.pem\n")
    (base / "aws").write_text("[default]\nca_bundle = private.pem\n")
    (base / "own").mkdir()
    (base / "own/certifi.py").write_text("def where(): return 'private.pem'\n")
    run(base, "javac", "-d", base, programs.CLIENTS / "Client.java")
    for kind, suffix in (("JKS", "jks"), ("PKCS12", "p12"), ("JCEKS", "jceks")):
        _import(base, f"private.{suffix}", kind, "secret", private)
    run(base, "jlink", "--add-modules", "java.net.http,jdk.crypto.ec", "--output", "jre")
    (base / "jre/lib/security/cacerts").unlink()
    shutil.copy(base / "private.jks", base / "jre/lib/security/cacerts")
    (base / "system/java").mkdir()
    for file in public:
        _import(base, "system/java/cacerts", "JKS", "changeit", file)
    run(base, "mount", "--bind", "system", "/etc/ssl/certs")
    (base / "hosts").write_text(f"127.0.0.1 localhost {NAMED}\n")
    run(base, "mount", "--bind", "hosts", "/etc/hosts")
    libraries = Path(programs.python()).parents[1]
    for pattern in ("certifi/cacert.pem", "grpc/_cython/_credentials/roots.pem"):
        run(base, "mount", "--bind", bundle, *libraries.glob(f"lib/*/site-packages/{pattern}"))


def _is_right(setup: Setup, base: Path, urls: list[str], named: str) -> bool:
    environ = plain_environ() | setup.environ
    if ".env" in setup.roots:
        shutil.copy(base / ".env.own", base / ".env")
    without = alone(setup.command, environ, base, [*urls, named])
    under = trusting(setup.command, environ, base, [*urls, named], named, base / "state")
    (base / ".env").unlink(missing_ok=True)
    reached = tuple(host for host, status in zip(HOSTS, without, strict=False) if status == "200")
    pairs = zip([*HOSTS, PUBLIC, *HOSTS], without + without[:-1], under.before + under.during, strict=True)
    changes = {(host, now) for host, before, now in pairs if before != now}
    others = ", ".join(f"{host}: {now}" for host, now in sorted(changes)) or "the same"
    fault = "not tested" if under.named in (ERROR, "200") else under.named  # a retry passes unread
    cells = [
        setup.client,
        setup.roots,
        ", ".join(reached) or "–",
        others,
        fault,
        "yes" if under.warnings else "–",
    ]
    # SSL_CERT_FILE has the usual roots of all clients that read it. One that had fewer gains the others.
    is_right = changes <= {(PUBLIC, "200")} and reached == setup.reaches
    is_right &= fault in (programs.THROTTLED if setup.is_tested else ["not tested"])
    is_right &= bool(under.warnings) == setup.warns
    print(f"| {' | '.join(cells)} |{'' if is_right else ' WRONG'}", flush=True)
    return is_right


def main(words: list[str]) -> int:
    setups = [
        each
        for each in all_setups()
        if not words or any(word in f"{each.client} {each.roots}" for word in words)
    ]
    if INSIDE not in sys.argv:
        unshare = ["unshare", "--mount", *["--map-root-user"] * bool(os.geteuid())]
        return subprocess.run(
            [*unshare, sys.executable, "-m", "bench.trust.roots", INSIDE, *words]
        ).returncode
    with tempfile.TemporaryDirectory(prefix="trust-") as temporary, ExitStack() as stack:
        base, servers = Path(temporary), []
        for name in (*HOSTS, "named"):
            (folder := base / "servers" / name).mkdir(parents=True)
            servers.append(stack.enter_context(https.serving(folder, NAMED)))
        public, private, _, named = (server.authority.ca for server in servers)
        _lay_out(base, [public, named], private)
        os.environ["CHAOSBOARD_STATE"] = str(base / "state")
        stack.enter_context(heartbeat(base / "state"))
        urls = [f"https://localhost:{server.port}/" for server in servers[:-1]]
        url = f"https://{NAMED}:{servers[-1].port}/"
        print(
            "| client | its roots | reaches | without a fault, and other hosts during it | named host in the fault | warning |"
        )
        print("|---" * 6 + "|")
        return int(False in [_is_right(setup, base, urls, url) for setup in setups])


if __name__ == "__main__":
    sys.exit(main([word for word in sys.argv[1:] if word != INSIDE]))
