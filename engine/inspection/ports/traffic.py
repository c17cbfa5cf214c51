"""Which port of a server carries the traffic, as far as numbers and names tell. Nothing here connects."""

import re
from collections.abc import Iterable, Iterator, Mapping

from engine import kinds, managers
from engine.inspection.configuration.programs import MAX_WORDS, kind_at

# In the name of a port, of its Kubernetes Service, or of the setting that gives its number.
WORDS = re.compile(
    r"metrics?|prom(etheus)?|exporter|telemetry|monitor(ing)?|stat(s|us|istics)|health(z|check)?|readiness|liveness"
    r"|probes?|admin|management|mgmt|actuator|debug|pprof|inspect|jdwp|jmx(remote)?|jolokia"
    r"|peers?|gossip|bus|raft|serf(lan|wan)?|election|quorum|epmd|dist|internode|intra"
)
ANYWHERE = {
    *(9100, 9101, 9102, 9104, 9113, 9114, 9121, 9150, 9153, 9187, 9216, 9308, 9404, 9419, 9464),  # exporters
    *(5005, 6060, 9229),  # debuggers of Java, Go and Node.js
    *(4191, 9901, 10254, 15000, 15020, 15021, 15090),  # Linkerd, Envoy, ingress-nginx, Istio
    8404,  # HAProxy
}
BY_SOFTWARE = {  # of software without a kind: ports that other software may use for its clients
    "apisix": (9091, 9092, 9180),
    "caddy": (2019,),
    "cassandra": (7000, 7001, 7199),
    "clickhouse": (9009, 9363),
    "cockroach": (8080,),
    "consul": (8300, 8301, 8302),
    "envoy": (8001, 19000),
    "haproxy": (1024, 1936, 5555, 7000, 8405),
    "keycloak": (9000, 9990),
    "kong": (8001, 8002, 8100, 8444, 8445),
    "minio": (9001,),
    "proxysql": (6032, 6070),
    "scylla": (7000, 7001, 7199, 9180, 10000),
    "tomcat": (8005,),
    "traefik": (8080, 8082),
    "varnish": (6082,),
    "vault": (8201,),
    "wildfly": (9990,),
}
# Of a setting: `8081`, `:8081`, `http://0.0.0.0:8081`, or Java's `transport=dt_socket,address=*:5005`.
PORT = re.compile(r"(?:^|:|address=)(\d{2,5})(?=$|[,/])")
LISTENS = re.compile(r"port|addr|listen|bind|inspect|agentlib", re.IGNORECASE)


def is_auxiliary(port: int, *names: str, software: str = "") -> bool:
    """Whether a port is for statistics, metrics, administration or the other nodes, and not for clients.

    `port` is the number inside a container. `names` are those of the port and of its Kubernetes Service.
    `software` is the name of the image or the program.
    """
    return _count_auxiliary_signs(port, names, software) > 0


def preference(port: int, *names: str, software: str = "") -> tuple[int, bool]:
    """A sort key for the ports of one server: the one for clients comes first. Arguments as for `is_auxiliary`."""
    return _count_auxiliary_signs(port, names, software), not kind_at(port)


def _count_auxiliary_signs(port: int, names: Iterable[str], software: str) -> int:
    """Counts the signs that a port is not for clients. One sign is not enough to rank ports, since all names of
    `prometheus-server` have one.
    """
    of_managers = (manager.auxiliary_ports for _, manager in managers.REGISTRY)
    tables = (BY_SOFTWARE, *(kind.auxiliary_ports for _, kind in kinds.every()), *of_managers)
    known = {number for word in ("", *_words(software)) for table in tables for number in table.get(word, ())}
    named = sum(bool(WORDS.fullmatch(word)) for name in names for word in _words(name))
    return named + 1 if port in ANYWHERE or port in known else named


def _words(name: str) -> list[str]:
    """Splits a name such as `http-metrics`, `METRICS_PORT` or `metricsPort` into lowercase words."""
    return [word.lower() for word in re.findall(r"[A-Z]?[a-z]+|[A-Z]+(?![a-z])", name)]


def port_names(words: Iterable[str], environment: Mapping[str, str]) -> dict[int, str]:
    """Returns the name of each setting that gives an auxiliary port, such as `METRICS_PORT`, by that port.

    A port that another setting gives too carries both.
    """
    auxiliary: dict[int, str] = {}
    others: set[int] = set()
    for name, value in (*options_in(words), *environment.items()):
        for port in map(int, PORT.findall(value) if LISTENS.search(name) else ()):
            if is_auxiliary(0, name):
                auxiliary[port] = name
            else:
                others.add(port)
    return {port: name for port, name in auxiliary.items() if port not in others}


def options_in(words: Iterable[str]) -> Iterator[tuple[str, str]]:
    line = [word for text in words for word in text.split()][:MAX_WORDS]
    for word, following in zip(line, [*line[1:], ""], strict=False):
        if word.startswith("-"):
            name, _, value = word.removeprefix("-D").partition("=")
            yield name, value or following
