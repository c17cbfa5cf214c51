"""The clients of `roots`, with the ways in which people give them roots. Paths are relative to the bench's folder."""

from typing import NamedTuple

from bench.trust import programs
from bench.trust.programs import CLIENTS
from engine import ROOT
from tests.support.programs.trusting import CURL

PUBLIC, PRIVATE, STRANGE = "public", "private", "strange"  # the hosts, by who has signed their certificate
STORE = "-Djavax.net.ssl.trustStore"


class Setup(NamedTuple):
    client: str
    roots: str
    command: list[str]
    environ: dict[str, str]
    reaches: tuple[str, ...]  # without `--trust`
    is_tested: bool = True  # it gets the error inside HTTPS
    warns: bool = False


def all_setups() -> list[Setup]:
    return [*_python(), *_variables(), *_others(), *_java()]


def _calling(client: str, *roots: str) -> list[str]:
    return [programs.python(), str(CLIENTS / "roots.py"), client, *roots]


def _python() -> list[Setup]:
    setups = []
    for name in ("requests", "httpx", "aiohttp", "urllib", "botocore"):
        setups += [
            Setup(name, "default", _calling(f"{name}_call"), {}, (PUBLIC,)),
            Setup(name, "in its code", _calling(f"{name}_call", "private.pem"), {}, (PRIVATE,)),
        ]
    session, default = _calling("requests_session", "private.pem"), _calling("requests_call")
    off, untested = {"CHAOSBOARD_PRELOAD": "0"}, {"is_tested": False, "warns": True}
    return [
        *setups,
        Setup("requests", "Session.verify", session, {}, (PRIVATE,)),
        Setup(
            "requests", "Session.verify, a folder", _calling("requests_session", "private"), {}, (PRIVATE,)
        ),
        Setup(
            "requests", "Session.verify = False", _calling("requests_session"), {}, (PUBLIC, PRIVATE, STRANGE)
        ),
        Setup("requests", "Session.verify, no preload", session, off, (PRIVATE,), **untested),
        Setup("requests", "default, python -I", [default[0], "-I", *default[1:]], {}, (PUBLIC,), **untested),
        Setup(
            "requests",
            "REQUESTS_CA_BUNDLE, no preload",
            default,
            off | {"REQUESTS_CA_BUNDLE": "private"},
            (PRIVATE,),
        ),
        Setup(
            "httpx", "added to its certifi", _calling("httpx_call"), {"PYTHONPATH": f"own:{ROOT}"}, (PRIVATE,)
        ),
        Setup(
            "httpx",
            "SSL_CERT_FILE by setdefault",
            _calling("httpx_setdefault", "private.pem"),
            {},
            (PRIVATE,),
        ),
        Setup("httpx", "SSL_CERT_FILE in .env", _calling("httpx_dotenv"), {}, (PRIVATE,)),
        Setup(
            "botocore",
            "ca_bundle in its config",
            _calling("botocore_call"),
            {"AWS_CONFIG_FILE": "aws"},
            (PRIVATE,),
        ),
        Setup("gRPC", "default", _calling("grpc_call"), {}, (PUBLIC,)),
        Setup("gRPC", "in its code", _calling("grpc_call", "private.pem"), {}, (PRIVATE,), is_tested=False),
    ]


def _variables() -> list[Setup]:
    commands = {
        name: _calling(f"{name.lower()}_call") for name in ("requests", "httpx", "urllib", "botocore", "gRPC")
    }
    commands |= {"curl": CURL, "Go": programs.OTHERS["go"](), "Node.js": programs.OTHERS["fetch"]()}
    rows = [
        ("requests", "REQUESTS_CA_BUNDLE", "private.pem", (PRIVATE,)),
        ("requests", "REQUESTS_CA_BUNDLE", "private", (PRIVATE,)),
        ("requests", "REQUESTS_CA_BUNDLE", "", (PUBLIC,)),
        ("requests", "CURL_CA_BUNDLE", "private.pem", (PRIVATE,)),
        ("requests", "SSL_CERT_FILE", "private.pem", (PUBLIC,)),
        ("botocore", "AWS_CA_BUNDLE", "private.pem", (PRIVATE,)),
        ("httpx", "SSL_CERT_FILE", "private.pem", (PRIVATE,)),
        ("httpx", "SSL_CERT_FILE", "", (PUBLIC,)),
        ("httpx", "SSL_CERT_DIR", "private", (PRIVATE,)),
        ("urllib", "SSL_CERT_FILE", "private", (PUBLIC,)),
        ("urllib", "SSL_CERT_FILE", "trusted.pem", (PUBLIC, PRIVATE)),
        ("urllib", "SSL_CERT_DIR", "private", (PUBLIC, PRIVATE)),
        ("gRPC", "GRPC_DEFAULT_SSL_ROOTS_FILE_PATH", "private.pem", (PRIVATE,)),
        ("curl", "CURL_CA_BUNDLE", "private.pem", (PUBLIC, PRIVATE)),
        ("curl", "CURL_CA_BUNDLE", "", (PUBLIC,)),
        ("curl", "SSL_CERT_DIR", "private", (PUBLIC, PRIVATE)),
        ("Go", "SSL_CERT_FILE", "private.pem", (PUBLIC, PRIVATE)),
        ("Go", "SSL_CERT_DIR", "/etc/ssl/certs:private", (PUBLIC, PRIVATE)),
        ("Node.js", "NODE_EXTRA_CA_CERTS", "private.pem", (PRIVATE,)),
        ("Node.js", "NODE_EXTRA_CA_CERTS", "", ()),
    ]
    setups = [
        Setup(client, f"{name}={value}", commands[client], {name: value}, reaches)
        for client, name, value, reaches in rows
    ]
    late = ["sh", "-c", 'cp private.pem late.pem; "$@"; rm late.pem', "sh", *commands["Go"]]
    environ = {"SSL_CERT_FILE": "late.pem"}
    return [
        *setups,
        Setup("Go", "SSL_CERT_FILE, written at its start", late, environ, (PUBLIC, PRIVATE), False, True),
    ]


def _others() -> list[Setup]:
    go, node = programs.OTHERS["go"](), programs.OTHERS["fetch"]()
    ruby, php = ["ruby", str(CLIENTS / "client.rb")], str(CLIENTS / "client.php")
    return [
        Setup("curl", "default", CURL, {}, (PUBLIC,)),
        Setup("curl", "--cacert", [*CURL, "--cacert", "private.pem"], {}, (PUBLIC, PRIVATE), is_tested=False),
        Setup("curl", "--capath", [*CURL, "--capath", "private"], {}, (PUBLIC, PRIVATE), is_tested=False),
        Setup("Node.js", "default", node, {}, ()),  # its roots are compiled in
        Setup("Node.js", "ca", [*node, "private.pem"], {}, (PRIVATE,), is_tested=False),
        Setup("Go", "default", go, {}, (PUBLIC,)),
        Setup("Go", "RootCAs", [*go, "private.pem"], {}, (PRIVATE,), is_tested=False),
        Setup("AWS SDK for Go v2", "its own http.Client", programs.go("aws", programs.AWS), {}, (PUBLIC,)),
        Setup("Ruby", "default", ruby, {}, (PUBLIC,)),
        Setup("Ruby", "ca_file", [*ruby, "private.pem"], {}, (PRIVATE,), is_tested=False),
        Setup("PHP streams", "default", ["php", php, "streams"], {}, (PUBLIC,)),
        Setup(
            "PHP streams",
            "openssl.cafile",
            ["php", "-dopenssl.cafile=private.pem", php, "streams"],
            {},
            (PRIVATE,),
            False,
        ),
        Setup("PHP curl", "default", ["php", php, "curl"], {}, (PUBLIC,), is_tested=False),
        Setup(
            "PHP curl",
            "curl.cainfo=${SSL_CERT_FILE}",
            ["php", "-dcurl.cainfo=${SSL_CERT_FILE}", php, "curl"],
            {},
            (PUBLIC,),
        ),
    ]


def _java() -> list[Setup]:
    def java(*options: str, program: str = "java") -> list[str]:
        return [program, *options, "-cp", ".", "Client"]

    jks, password = f"{STORE}=private.jks", f"{STORE}Password=secret"
    p12 = [f"{STORE}=private.p12", f"{STORE}Type=PKCS12", password]
    jceks = java(f"{STORE}=private.jceks", f"{STORE}Type=JCEKS", password)
    return [
        Setup("Java", "default", java(), {}, (PUBLIC,)),
        Setup("Java", "only a password", java(f"{STORE}Password=changeit"), {}, (PUBLIC,)),
        Setup(
            "Java",
            "only a type and a password",
            java(f"{STORE}Type=JKS", f"{STORE}Password=changeit"),
            {},
            (PUBLIC,),
        ),
        Setup("Java", "JKS in the command", java(jks, password), {}, (PRIVATE,)),
        Setup("Java", "PKCS #12 in the command", java(*p12), {}, (PRIVATE,)),
        *(
            Setup("Java", f"PKCS #12 in {name}", java(), {name: " ".join(p12)}, (PRIVATE,))
            for name in ("JAVA_TOOL_OPTIONS", "JDK_JAVA_OPTIONS", "_JAVA_OPTIONS")
        ),
        Setup(
            "Java",
            "JKS in JAVA_OPTS",
            ["sh", "-c", "java $JAVA_OPTS -cp . Client"],
            {"JAVA_OPTS": jks},
            (PRIVATE,),
        ),
        Setup("Java", "JKS in a script", ["sh", "-c", " ".join(java(jks))], {}, (PRIVATE,), False, True),
        Setup("Java", "JCEKS in the command", jceks, {}, (PRIVATE,), False, True),
        Setup(
            "Java", "cacerts of a Java that is not on the PATH", java(program="jre/bin/java"), {}, (PRIVATE,)
        ),
    ]
