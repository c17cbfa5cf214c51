"""A source of Debian packages on loopback, and an apt that knows no other and keeps its files in a folder."""

import hashlib
import subprocess
import threading
from collections.abc import Mapping
from functools import partial
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

CONF = """\
Dir::Etc::parts "{folder}/empty";
Dir::Etc::sourceparts "{folder}/empty";
Dir::Etc::sourcelist "{folder}/sources.list";
Dir::State "{folder}/state";
Dir::State::status "{folder}/state/status";
Dir::Cache "{folder}/cache";
Dir::Log "{folder}";
Dir::Bin::dpkg "{folder}/dpkg";
Acquire::http::Proxy "DIRECT";
Acquire::Retries::Delay "false";
APT::Update::Post-Invoke {{ "touch {folder}/hook-ran"; }};
"""
DPKG = '#!/bin/sh\necho "$@" >> "$0.log"\n'  # so that nothing is installed on this machine


class Source(ThreadingHTTPServer):
    """While `flowing` is clear, requests for archives wait."""

    def __init__(self, folder: Path) -> None:
        super().__init__(("127.0.0.1", 0), partial(_Handler, directory=str(folder / "pool")))
        self.folder = folder
        self.asked: list[str] = []
        self.flowing = threading.Event()
        self.flowing.set()
        for name in ("pool", "empty", "state/lists/partial", "cache/archives/partial"):
            (folder / name).mkdir(parents=True)
        (folder / "state/status").touch()
        (folder / "apt.conf").write_text(CONF.format(folder=folder))
        (folder / "dpkg").write_text(DPKG)
        (folder / "dpkg").chmod(0o755)
        (folder / "sources.list").write_text(f"deb [trusted=yes] http://127.0.0.1:{self.server_port}/ ./\n")
        threading.Thread(target=self.serve_forever, args=(0.02,), daemon=True).start()

    def add(
        self, name: str, files: Mapping[str, str | Path], depends: str = "", *, installed: bool = False
    ) -> None:
        """`files` has the text of each script, and the target of each link as a path."""
        tree, archive = self.folder / name, self.folder / "pool" / f"{name}.deb"
        control = f"Package: {name}\nVersion: 1\nArchitecture: all\nMaintainer: none\nDescription: none\n"
        control += f"Depends: {depends}\n" if depends else ""
        for path, content in {**files, "DEBIAN/control": control}.items():
            (tree / path).parent.mkdir(parents=True, exist_ok=True)
            if isinstance(content, Path):
                (tree / path).symlink_to(content)
            else:
                (tree / path).write_text(content)
                (tree / path).chmod(0o755)
        subprocess.run(["dpkg-deb", "--nocheck", "--build", tree, archive], check=True, capture_output=True)
        data = archive.read_bytes()
        with (self.folder / "pool" / "Packages").open("a") as index:
            index.write(f"{control}Filename: ./{archive.name}\nSize: {len(data)}\n")
            index.write(f"SHA256: {hashlib.sha256(data).hexdigest()}\n\n")
        if installed:
            with (self.folder / "state/status").open("a") as status:
                status.write(f"{control}Status: install ok installed\n\n")

    def archives(self) -> set[str]:
        """The packages whose archives were requested."""
        return {Path(path).stem for path in self.asked if path.endswith(".deb")}

    def close(self) -> None:
        self.flowing.set()
        self.shutdown()
        self.server_close()


class _Handler(SimpleHTTPRequestHandler):
    server: Source

    def do_GET(self) -> None:
        self.server.asked.append(self.path)
        if self.path.endswith(".deb"):
            self.server.flowing.wait()
        super().do_GET()

    def log_message(self, *_: object) -> None:
        pass
