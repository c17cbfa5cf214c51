"""Makes Debian's packages work from the folder into which they were unpacked."""

import ctypes
import os
from contextlib import suppress
from pathlib import Path

# Others need their maintainer scripts, or files at absolute paths.
RELOCATABLE = {
    "chromium",
    "etcd-server",
    "haproxy",
    "libatomic1",
    "libpangoft2-1.0-0",
    "nats-server",
    "poppler-utils",
    "postgresql",
    "python3-pip-whl",
    "redis-server",
}
# Later ones win: /usr/bin has scripts of the same names that work only where they are installed.
PROGRAMS = ("usr/sbin/*", "usr/bin/*", "usr/lib/postgresql/*/bin/*", "usr/lib/chromium/chromium")
LIBRARIES = ("usr/lib/*-linux-*", "lib/*-linux-*", "usr/lib/*-linux-*/pulseaudio")
LAUNCHER = """\
#!/bin/sh
tree=$(cd "${{0%/*}}/../packages/{package}" && pwd) || exit 127
{variables}exec "$tree/{program}" "$@"
"""
FONTS_FILE = "fonts.conf"
FONTS = """\
<fontconfig>
  <include ignore_missing="yes">/etc/fonts/fonts.conf</include>
  <dir prefix="relative">usr/share/fonts</dir>
  <cachedir prefix="xdg">fontconfig</cachedir>
</fontconfig>
"""


def relocate(tree: Path) -> None:
    """Fixes an unpacked package's links to point into its tree, or else to the machine's files, and registers its fonts."""
    for link in [path for path in tree.rglob("*") if path.is_symlink()]:
        installed = Path(os.path.normpath("/" / link.parent.relative_to(tree) / link.readlink()))
        inside = tree / installed.relative_to("/")
        link.unlink()
        link.symlink_to(os.path.relpath(inside, link.parent) if os.path.lexists(inside) else installed)
    if (tree / "usr/share/fonts").is_dir():
        (tree / FONTS_FILE).write_text(FONTS)


def launchers(tree: Path, folder: Path) -> list[Path]:
    """Writes a script into `folder` for each program. They work from the `bin` of the fetched programs."""
    folder.mkdir()
    variables = ""
    if libraries := ":".join(f"$tree/{path.relative_to(tree)}" for path in _glob_all(tree, LIBRARIES)):
        variables += f'export LD_LIBRARY_PATH="{libraries}${{LD_LIBRARY_PATH:+:$LD_LIBRARY_PATH}}"\n'
    if (tree / FONTS_FILE).exists():
        variables += f'export FONTCONFIG_FILE="$tree/{FONTS_FILE}"\n'
    for program in filter(Path.is_file, _glob_all(tree, PROGRAMS)):
        script = LAUNCHER.format(package=tree.name, variables=variables, program=program.relative_to(tree))
        (folder / program.name).write_text(script)
        (folder / program.name).chmod(0o755)
    return list(folder.iterdir())


def load(tree: Path) -> None:
    """Loads an unpacked package's shared libraries into this process, which then finds them by name."""
    if (tree / FONTS_FILE).exists():
        os.environ.setdefault("FONTCONFIG_FILE", str(tree / FONTS_FILE))
    left = {library for folder in _glob_all(tree, LIBRARIES) for library in folder.glob("*.so.*")}
    before = 0
    while len(left) != before:  # a library loads only after those that it needs
        before = len(left)
        for library in sorted(left):
            with suppress(OSError):
                ctypes.CDLL(str(library))
                left.remove(library)


def _glob_all(tree: Path, patterns: tuple[str, ...]) -> list[Path]:
    return [path for pattern in patterns for path in sorted(tree.glob(pattern))]
