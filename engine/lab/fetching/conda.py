"""Packages of conda-forge, where the user has micromamba, mamba or conda."""

import os
import shutil
from pathlib import Path

from engine.lab.fetching.commands import Commands


def manager() -> str | None:
    """Returns the path of micromamba, mamba or conda, or None. Variables name it if the command is a shell function."""
    names = ("micromamba", "mamba", "conda", os.environ.get("MAMBA_EXE"), os.environ.get("CONDA_EXE"))
    return next(filter(None, map(shutil.which, filter(None, names))), None)


def create(commands: Commands, manager: str, package: str, tree: Path) -> None:
    """Creates the environment in its final place, because its files hold that path."""
    shutil.rmtree(tree, ignore_errors=True)
    try:
        commands.run(
            manager, "create", "-y", "-p", str(tree), "--override-channels", "-c", "conda-forge", package
        )
    except BaseException:
        shutil.rmtree(tree, ignore_errors=True)
        raise


def links(tree: Path, folder: Path) -> list[Path]:
    """Makes a link in `folder` to each program of the environment. They work from the `bin` of the fetched programs."""
    folder.mkdir()
    for program in (tree / "bin").iterdir():
        (folder / program.name).symlink_to(Path("..", "packages", tree.name, "bin", program.name))
    return list(folder.iterdir())
