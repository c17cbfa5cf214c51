"""Five real runs that release 0.2.0 recorded on `web_shop`, without logs and stacks. nginx calls shop, which calls cache.

| name | fault | users |
| unaffected | cache killed for 4 s | checks of nginx, which need no cache |
| slower | calls to cache delayed by 150 ms | a journey |
| errors | one of two shop nodes paused | checks of nginx |
| down | cache cut off for 11 s | a journey |
| lost | cache killed, with a workload | a journey |
"""

import tarfile
from pathlib import Path

ARCHIVE = Path(__file__).with_suffix(".tar.xz")


def unpack(name: str, directory: Path) -> Path:
    directory.mkdir(parents=True, exist_ok=True)
    with tarfile.open(ARCHIVE) as archive:
        for member in archive:
            if member.name.startswith(f"{name}/") and (file := archive.extractfile(member)):
                (directory / Path(member.name).name).write_bytes(file.read())
    return directory
