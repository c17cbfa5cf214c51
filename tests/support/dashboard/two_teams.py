"""Real runs of team blue that watched a service of team red. All that red has contains NAME."""

import threading
from collections.abc import Iterator
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from apps.accounts.models import Team
from apps.experiments.models import Experiment
from apps.runs import services
from apps.runs.models import Run
from apps.targets.models import Node, Target
from engine.drivers.memory import Memory
from tests.support.rows import factories

NAME = "crimson"
SHOP = f'{NAME} "shop" <é&>'  # needs escaping in JSON, HTML, XML and CSV
HOST = "127.0.0.77"  # of red's node


class _Shop(BaseHTTPRequestHandler):
    """Fails while the first node of `orders` is paused."""

    def do_GET(self) -> None:
        down = Memory(cluster="orders").look("orders-n1").get("paused")
        body = f"{NAME} ledger is gone".encode() if down else b"ok"
        self.send_response(500 if down else 200)
        self.send_header("X-Served-By", f"{NAME}-backend-{self.client_address[1] // 2 % 2}")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_: object) -> None:
        pass


@contextmanager
def shop() -> Iterator[str]:
    with ThreadingHTTPServer((HOST, 0), _Shop) as server:
        thread = threading.Thread(target=server.serve_forever, args=(0.05,))
        thread.start()
        try:
            yield f"{HOST}:{server.server_port}"
        finally:
            server.shutdown()
            thread.join()


def experiment(address: str, blue: Team | None, red: Team | None) -> Experiment:
    """An experiment on blue's `orders` that names red's shop, which depends on `orders`."""
    orders = factories.target()
    Target.objects.filter(pk=orders.pk).update(team=blue)
    dependent = Target.objects.create(
        name=SHOP,
        kind="http",
        environment=orders.environment,
        description=NAME,
        connection={"path": f"/{NAME}/health"},
        entry=address,
        team=red,
    )
    Node.objects.create(target=dependent, name=f"{NAME}-web", address=address, tags=[NAME])
    dependent.depends_on.add(orders)
    own = factories.document()["steady_state"]
    probe = {"http": {"path": f"/{NAME}/cart"}}
    of_shop = {"service": SHOP, "every": "200ms", "timeout": "6s", "tolerance": {"availability": ">= 60%"}}
    states = [{**of_shop, "probe": {"http": {}}}, {**of_shop, "name": f"{NAME} cart", "probe": probe}]
    return factories.experiment(
        orders,
        steady_state=[*own, *states],
        faults=[{"at": "0s", "for": "6s", "pause": {"nodes": ["orders-n1"]}}],
        recovery={"timeout": "60s", "stable": "500ms"},
        expect={"recover_within": "60s"},
        watch=["dependents", {"service": SHOP, "expect": {"availability_during_faults": ">= 99%"}}],
        abort_when=[{"probe": f"{NAME} cart", "tolerance": {"availability": "< 1%"}, "over": "60s"}],
    )


def performed(of: Experiment) -> Run:
    run = factories.run(Experiment.objects.get(pk=of.pk))
    services.execute(run.pk)
    return Run.objects.get(pk=run.pk)
