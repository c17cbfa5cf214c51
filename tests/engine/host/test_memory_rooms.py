"""How much memory a fault may take in a container, read from the files of control groups v1 and v2."""

from pathlib import Path

import pytest

from engine.host import reserves
from engine.host.control_groups import cgroups

MIB = 2**20
V1 = (
    "memory.limit_in_bytes",
    "memory.usage_in_bytes",
    "total_active_file total_inactive_file total_dirty total_shmem",
)
V2 = ("memory.max", "memory.current", "active_file inactive_file file_dirty shmem")


def group(folder: Path, files: tuple[str, str, str], limit: int | None, used: int, *stat: int) -> str:
    """Sizes in MiB; `stat` are the active, inactive and dirty page cache, and shared memory."""
    folder.mkdir()
    unlimited = "max" if files is V2 else 2**63 - 4096
    (folder / files[0]).write_text(f"{unlimited if limit is None else limit * MIB}\n")
    (folder / files[1]).write_text(f"{used * MIB}\n")
    sizes = zip(files[2].split(), stat, strict=False)
    (folder / "memory.stat").write_text("".join(f"{name} {size * MIB}\n" for name, size in sizes))
    return str(folder)


@pytest.mark.parametrize("files", [V1, V2], ids=["v1", "v2"])
class TestRoom:
    def test_clean_page_cache_is_room_and_shared_memory_is_not(
        self, tmp_path: Path, files: tuple[str, str, str]
    ) -> None:
        container = group(tmp_path / "web", files, 400, 400, 100, 150, 30, 50)
        assert cgroups.memory_left([container]) == 220 * MIB
        assert reserves.container_spare([container]) == 200 * MIB

    def test_the_limit_of_the_pod_holds_for_a_container_without_one(
        self, tmp_path: Path, files: tuple[str, str, str]
    ) -> None:
        group(tmp_path / "pod", files, 100, 60)
        container = group(tmp_path / "pod" / "web", files, None, 10)
        assert reserves.container_spare([container]) == 32 * MIB

    def test_without_a_limit_only_the_host_counts(self, tmp_path: Path, files: tuple[str, str, str]) -> None:
        assert reserves.container_spare([group(tmp_path / "web", files, None, 10)]) == float("inf")
