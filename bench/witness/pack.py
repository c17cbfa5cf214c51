"""Packs kept scenes for the tests: `python -m bench.witness.pack ARCHIVE SCENE_FOLDER …`.

Paths of this host are replaced. The logs and the stored result are left out, since the tests analyze each run again.
"""

import io
import re
import sys
import tarfile
from pathlib import Path

LEFT_OUT = {"report.png", "result.json", "children.log", "collected-logs.jsonl", "collected-stacks.jsonl"}
HOST_PATH = re.compile(rb"(?<![\w/.-])/(?:tmp|var|root|home|work|opt|usr)(?:/[\w.+-]+)*/(?=[\w.+-]+)")


def pack(archive: Path, scenes: list[Path]) -> None:
    with tarfile.open(archive, "w:xz") as packed:
        for scene in scenes:
            for file in sorted(scene.rglob("*")):
                if file.is_file() and file.name not in LEFT_OUT:
                    content = file.read_bytes()
                    if file.suffix.startswith(".json"):
                        content = HOST_PATH.sub(b"/srv/", content)
                    entry = tarfile.TarInfo(str(file.relative_to(scene.parent)))
                    entry.size = len(content)
                    packed.addfile(entry, io.BytesIO(content))


if __name__ == "__main__":
    pack(Path(sys.argv[1]), [Path(folder) for folder in sys.argv[2:]])
