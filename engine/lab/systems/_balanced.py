"""The base of services behind a balancer: HAProxy or nginx in front of equal nodes."""

import sys
from abc import abstractmethod
from collections.abc import Mapping
from dataclasses import dataclass
from typing import ClassVar

from engine import ROOT
from engine.lab.places import Place
from engine.lab.programs import HAPROXY, NGINX, Program
from engine.lab.server import Server
from engine.lab.site import Site
from engine.lab.systems import ClusterServers, System
from engine.parameters import param

BACKENDS = "backends"
HAPROXY_CONF = """\
global
  maxconn 4096
defaults
  mode http
  option redispatch
  retries 2
  timeout connect 1s
  timeout client 60s
  timeout server 60s
frontend lab
  bind {host}:{port}{proto}
  default_backend nodes
backend nodes
  balance {algorithm}
{check}
{servers}
"""
NGINX_CONF = """\
daemon off;
master_process off;
pid {folder}/nginx.pid;
error_log stderr error;
events {{ worker_connections 4096; }}
http {{
  access_log off;
  client_body_temp_path {folder}/body;
  proxy_temp_path {folder}/proxy;
  fastcgi_temp_path {folder}/fastcgi;
  uwsgi_temp_path {folder}/uwsgi;
  scgi_temp_path {folder}/scgi;
  upstream nodes {{
    {algorithm}
{servers}
    keepalive 64;
  }}
  server {{
    listen {host}:{port}{proto};
    location / {{
      {forward}
    }}
  }}
}}
"""
ON_HAPROXY = {"roundrobin": "roundrobin", "random": "random", "leastconn": "leastconn", "hash": "uri"}
ON_NGINX = {"roundrobin": "", "random": "random;", "leastconn": "least_conn;", "hash": "hash $request_uri;"}


@dataclass(frozen=True)
class Balanced(System):
    """`service` is the module that a node runs; the other class variables are for the balancer's configuration."""

    needs: ClassVar[tuple[Program, ...]] = (HAPROXY, NGINX)
    linked: ClassVar[str] = "the balancer and each node, and clients and the balancer"
    depends: ClassVar[Mapping[str, tuple[str, ...]]] = {"": (BACKENDS,)}
    stateless: ClassVar[tuple[str, ...]] = ("", BACKENDS)
    service: ClassVar[str]
    proto: ClassVar[dict[str, str]]  # after the address, by balancer
    server: ClassVar[str]  # after the address of a node, for HAProxy
    check: ClassVar[str]  # how HAProxy checks a node
    forward: ClassVar[str]  # how nginx reaches the nodes

    balancer: str = param(
        "haproxy", choices=("haproxy", "nginx"), help="the load balancer in front of the nodes"
    )
    algorithm: str = param("roundrobin", choices=tuple(ON_NGINX), help="how the load balancer chooses a node")

    @property
    def seats(self) -> int:
        return self.nodes + 1

    @classmethod
    def missing(cls) -> list[Program]:
        """Returns both balancers if neither is installed, and else nothing, since one is enough."""
        missing = super().missing()
        return missing if len(missing) == len(cls.needs) else []

    def lay_out(self, site: Site) -> list[Server]:
        numbers = [port for (port,) in site.ports(8080)]
        backends = [
            self._node(site, name, place, port)
            for name, place, port in zip(self.names, site.places[1:], numbers[1:], strict=True)
        ]
        return [self._lay_out_balancer(site, site.places[0], numbers[0], backends), *backends]

    def _node(self, site: Site, name: str, place: Place, port: int) -> Server:
        """Lays out one backend node. Its only client is the balancer, which connects through the node's link proxy."""
        argv = (sys.executable, "-m", self.service, place.host, str(port), name)
        environ, own = {"PYTHONPATH": str(ROOT)}, site.door(f"{place.host}:{port}")
        return Server(
            name,
            own.listen,
            site.directory,
            place,
            argv,
            environ=environ,
            group=BACKENDS,
            behind=own.upstream,
        )

    def _lay_out_balancer(self, site: Site, place: Place, port: int, backends: list[Server]) -> Server:
        name = self.balancer
        folder, file = site.fresh(f"{name}.data"), site.directory / f"{name}.conf"
        if name == "haproxy":
            lines = [f"  server {backend.name} {backend.address} {self.server}" for backend in backends]
            argv = [HAPROXY.get(), "-db", "-f", str(file)]
            text, algorithm = HAPROXY_CONF, ON_HAPROXY[self.algorithm]
        else:
            lines = [f"    server {backend.address} max_fails=1 fail_timeout=1s;" for backend in backends]
            argv = [NGINX.get(), "-p", str(folder), "-c", str(file)]
            text, algorithm = NGINX_CONF, ON_NGINX[self.algorithm]
        file.write_text(
            text.format(
                host=place.host,
                port=port,
                proto=self.proto[name],
                algorithm=algorithm,
                folder=folder,
                check=self.check,
                forward=self.forward,
                servers="\n".join(lines),
            )
        )
        own = site.door(f"{place.host}:{port}")
        return Server(name, own.listen, site.directory, place, tuple(argv), behind=own.upstream)

    def ready(self, cluster: ClusterServers) -> bool:
        return all(map(self.well, cluster.servers))

    @staticmethod
    @abstractmethod
    def well(server: Server) -> bool:
        """Returns whether the server passes a health check. The balancer passes it on to a node."""
