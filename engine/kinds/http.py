from engine.formats.json_object import Json
from engine.kinds import Kind, Remedy, Scheme, Url

CONSUL = "Consul"  # a setup
_PRE_VOTE = Remedy(
    "Check that your release of Consul has the setting `raft_prevote_disabled`, and that it is `false`. "
    "Without pre-vote, a server that can't reach the leader forces an election."
)


class Http(Kind):
    """Web servers, APIs and load balancers."""

    label = "HTTP"
    schemes = {"http": Scheme(80), "https": Scheme(443, tls=True)}
    leader_remedy = "Set the connection's `leader` to a request that reveals the leader"

    ports = (80, 443, 8000, 8080, 8443)
    membership = {"consul": "engine.stores.consul.members:read"}
    programs = (
        "apache2",
        "caddy",
        "daphne",
        "envoy",
        "granian",
        "gunicorn",
        "haproxy",
        "httpd",
        "hypercorn",
        "nginx",
        "traefik",
        "uvicorn",
        "varnishd",
    )

    templates = ("backend-fails", "backend-removed")
    advice = {"stale-read": Remedy("Check that reads bypass caches and ask for the strongest consistency.")}
    advice_with = {
        CONSUL: {
            "stale-read": Remedy("Check that each read asks Consul with `?consistent`."),
            "follower-partition": _PRE_VOTE,
            "link-broken": _PRE_VOTE,
            "leader-slow": Remedy(
                "Check whether a higher `performance.raft_multiplier` helps on each Consul server. "
                "Cost: a real failure is noticed later."
            ),
        }
    }

    def _setup_of(self, requests: Json) -> str:
        return CONSUL if "/v1/kv/" in requests.get("read", "") and requests.get("value") == "0.Value" else ""

    def read_url(self, url: Url) -> tuple[Json, dict[str, str]]:
        """Takes the URL's path and query as those of the health page."""
        page = url.path + (f"?{url.query}" if url.query else "")
        return {"path": "" if page == "/" else page}, {}
