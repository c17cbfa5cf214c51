"""chaosboard as a whole on such a host: the units of deploy/systemd, and a short assessment."""

import json
import re
import secrets
import shutil
import sys
from pathlib import Path

import yaml

from bench.guest import _targets
from bench.guest._client import comes_true, get
from bench.guest._image import HOME
from bench.guest._server import BYSTANDER
from bench.guest._targets import FOLDER, NAME, SERVER, shell
from engine import ROOT

PARTS = (
    "chaosboard.target chaosboard-warden chaosboard-links chaosboard-web@8001 chaosboard-worker-runs@1 "
    "chaosboard-worker-control@1 chaosboard-beat@1 chaosboard-monitor@1"
)
MANAGE = f"cd {HOME}; runuser -u chaosboard -- env -i PATH=/usr/bin .venv/bin/python manage.py"
PORT = 8078
WAITS = """
import http.server, socket
class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        with socket.create_connection(%r) as connection:  # no timeout
            connection.sendall(b"GET / HTTP/1.1\\r\\nHost: bystander\\r\\n\\r\\n")
            connection.recv(1000)
        self.send_response(200); self.send_header("Content-Length", "0"); self.end_headers()
http.server.ThreadingHTTPServer(("127.0.0.1", %d), Handler).serve_forever()
"""


def units() -> str:
    """Follows docs/deployment.md, and has the parts run an experiment on a process of their user."""
    assert Path(HOME).resolve() == ROOT, f"the units need this clone at {HOME}"
    assert not Path(HOME, ".env").exists(), f"{HOME}/.env exists: this host has a deployment"
    password, experiment = secrets.token_hex(8), FOLDER / "pause.yaml"
    Path(HOME, ".env").write_text(
        f"DATABASE_URL=postgres://chaosboard:{password}@127.0.0.1/chaosboard\nREDIS_URL=redis://127.0.0.1/0\n"
        "CHAOSBOARD_STATE=/var/lib/chaosboard\nALLOWED_HOSTS=target\n"
    )
    node = {"name": "web", "address": f"127.0.0.1:{PORT}", "driver": {"process": {"port": PORT}}}
    document = {
        "name": "pause",
        "targets": [{"name": "web", "kind": "http", "nodes": [node]}],
        "steady_state": [{"probe": "http", "every": "500ms", "timeout": "1s"}],
        "baseline": "3s",
        "faults": [{"for": "4s", "pause": {}}],
        "recovery": {"timeout": "30s", "stable": "2s"},
        "expect": {"recover_within": "20s"},
    }
    experiment.write_text(yaml.safe_dump(document))
    try:
        shell(f"""
            systemctl start postgresql redis-server
            id chaosboard || useradd --system --home-dir /var/lib/chaosboard chaosboard
            su postgres -c "psql -c \\"create user chaosboard password '{password}'\\""
            su postgres -c "createdb --owner chaosboard --encoding UTF8 --template template0 chaosboard"
            install -d -m 700 -o chaosboard /var/lib/chaosboard
            {MANAGE} migrate; {MANAGE} ensure_admin
            cp {HOME}/deploy/systemd/* /etc/systemd/system/
            systemctl daemon-reload; systemctl enable --now {PARTS}
            systemd-run -q --scope --unit {NAME}-web --uid chaosboard setsid -f {SERVER} {PORT} /tmp >/dev/null 2>&1
        """)
        assert comes_true(lambda: get(("127.0.0.1", 8001), "readyz").status == 200, 180), "/readyz fails"
        shell(f"{MANAGE} run_experiment {experiment} --wait --json {FOLDER}/pause.json")
        result = json.loads((FOLDER / "pause.json").read_text())
        restarts = re.findall(r"NRestarts=([1-9]\d*)", shell(f"systemctl show -p NRestarts {PARTS}"))
        assert not restarts, "a part was restarted"
        return f"/readyz answers, and a pause through the workers is {result['verdict']}"
    finally:
        shell(
            f"""
            systemctl disable --now {PARTS}; systemctl stop {NAME}-web.scope; pkill -u chaosboard
            su postgres -c "dropdb --force chaosboard; dropuser chaosboard"; systemctl stop postgresql redis-server
            rm {HOME}/.env /etc/systemd/system/chaosboard-*.service /etc/systemd/system/chaosboard.target
            """,
            check=False,
        )
        shutil.rmtree("/var/lib/chaosboard", ignore_errors=True)


def assessment() -> str:
    """A unit that calls the bystander without a timeout must get that finding."""
    (FOLDER / "waits.py").write_text(WAITS % (BYSTANDER, PORT))
    unit = f"{NAME}-waits.service"
    web = {"name": "web", "address": f"127.0.0.1:{PORT}", "driver": {"systemd": {"unit": unit}}}
    services = [
        {"name": "web", "kind": "http", "nodes": [web], "depends_on": ["api"]},
        {"name": "api", "kind": "http", "nodes": [{"name": "api", "address": "{}:{}".format(*BYSTANDER)}]},
    ]
    journeys = [{"name": "visit", "steps": [{"get": "/"}]}]
    (FOLDER / "web.yaml").write_text(
        yaml.safe_dump({"target": "web", "targets": services, "journeys": journeys})
    )
    try:
        shell(f"systemd-run -q --unit {unit} /usr/bin/python3 {FOLDER}/waits.py")
        assert comes_true(lambda: get(("127.0.0.1", PORT)).status), "the unit did not start"
        command = (
            f"{sys.executable} -m engine assess {FOLDER}/web.yaml --only hanging --json {FOLDER}/web.json"
        )
        printed = shell(f"cd {ROOT}; {command} 2>&1", check=False)
    finally:
        _targets.shell(f"systemctl stop {unit}", check=False)
    assert (FOLDER / "web.json").exists(), printed[-500:]
    found = [finding["kind"] for finding in json.loads((FOLDER / "web.json").read_text())["findings"]]
    assert "no-timeout" in found, printed[-500:]
    assert "journald" not in printed, "the journal counts as a dependency"
    return f"found {', '.join(found)}"
