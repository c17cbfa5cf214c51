"""Errors inside HTTPS with real clients: `python -m bench.trust [NAME …]`.

Each client runs under `exec --trust`, against nginx or, for boto3, MinIO. `assess --only throttled` must show that it got
the error, and count its calls. `pinned` knows the fingerprint of the server: it must be listed as not tested, and work.
It needs nginx, Node.js, Go, Java 11 and micromamba, and no root.

`python -m bench.trust.roots [WORD …]` shows that `--trust` changes no other call.
"""
