"""An application for the real cluster, as ordinary manifests: two pods of `web` behind a Service, and their Redis."""

from pathlib import Path
from typing import Literal

from tests.support.harness.deadline import until
from tests.support.kubernetes.real import RealCluster

FOLDER = Path(__file__).parent
NAMESPACE = "shop"


def deploy(cluster: RealCluster, form: Literal["weak", "fixed"], namespace: str = NAMESPACE) -> str:
    """Applies one form, also over the other, and returns the ClusterIP of `web` once it answers on port 80.

    The cluster needs `add_engine_image()` first, which has Python.
    """
    where = f"--namespace={namespace}"
    for made in (("namespace", namespace), ("configmap", "web", f"--from-file={FOLDER}/web.py", where)):
        cluster.kubectl("apply", "-f-", stdin=cluster.kubectl("create", *made, "--dry-run=client", "-oyaml"))
    cluster.kubectl("apply", where, f"-f={FOLDER}/redis.yaml", f"-f={FOLDER}/{form}.yaml")
    for name in ("redis", "web"):
        cluster.kubectl("rollout", "status", where, f"deployment/{name}", "--timeout=120s")
    address = cluster.kubectl("get", where, "service/web", "-o=jsonpath={.spec.clusterIP}")
    until(lambda: cluster.run("busybox", "wget", "-qO-", f"http://{address}/", check=False))
    return address
