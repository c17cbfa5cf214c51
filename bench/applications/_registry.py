"""The Docker registry, with its cache of blob descriptors in Redis."""

import hashlib
import json
import re

from bench.applications import _servers
from bench.applications._application import Application
from bench.applications._packages import debian
from bench.applications._stack import WEB_USER, Stack

URL = "http://localhost:5000"
CONFIG = """\
version: 0.1
storage:
  cache: {{blobdescriptor: redis}}
  filesystem: {{rootdirectory: {storage}}}
redis: {{addr: "localhost:6379"}}
http: {{addr: ":5000", secret: harbor}}
health:
  storagedriver: {{enabled: true, interval: 10s, threshold: 3}}
"""
MANIFEST = "application/vnd.docker.distribution.manifest.v2+json"
BLOB = '{"architecture":"amd64","os":"linux","rootfs":{"type":"layers","diff_ids":[]}}'


def up(stack: Stack) -> str:
    version = debian("docker-registry")
    _servers.redis(stack)
    config = stack.write("config.yml", CONFIG.format(storage=stack.directory("storage")))
    stack.start("registry", f"docker-registry serve {config}", at=5000, user=WEB_USER)
    return version


def count(stack: Stack) -> int:
    return len(list(stack.folder.glob("storage/**/_manifests/tags/*")))


def paste(stack: Stack) -> list[str]:
    """Pushes an image without layers, as the specification of the API describes, and lists the tags."""
    repository = f"{URL}/v2/lighthouse"
    digest = f"sha256:{hashlib.sha256(BLOB.encode()).hexdigest()}"
    config = {
        "mediaType": "application/vnd.docker.container.image.v1+json",
        "size": len(BLOB),
        "digest": digest,
    }
    manifest = json.dumps({"schemaVersion": 2, "mediaType": MANIFEST, "config": config, "layers": []})
    begin = f"curl -i -X POST {repository}/blobs/uploads/"
    [upload] = re.findall(r"^Location: (\S+)", stack.run(f"{begin} --fail"), re.MULTILINE)
    rest = [
        f"curl -X PUT -H 'Content-Type: application/octet-stream' -d '{BLOB}' '{upload}&digest={digest}'",
        f"curl -X PUT -H 'Content-Type: {MANIFEST}' -d '{manifest}' {repository}/manifests/first-draft",
        f"curl {repository}/tags/list",
    ]
    for line in rest:
        stack.run(f"{line} --fail")
    return [begin, *rest]


REGISTRY = Application("registry", URL, (":6379",), up, count, paste=paste)
