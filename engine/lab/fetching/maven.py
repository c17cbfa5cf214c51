"""Java programs from the repositories that the user's Maven has."""

import os
from collections.abc import Sequence
from pathlib import Path

from engine.lab.fetching.commands import Commands

GOAL = "org.apache.maven.plugins:maven-dependency-plugin:3.6.1:copy-dependencies"
POM = """\
<project>
  <modelVersion>4.0.0</modelVersion>
  <groupId>chaosboard</groupId><artifactId>lab</artifactId><version>1</version>
  <dependencies>{}</dependencies>
</project>
"""
DEPENDENCY = (
    "<dependency><groupId>{}</groupId><artifactId>{}</artifactId><version>{}</version>{}</dependency>"
)
ALONE = "<exclusions><exclusion><groupId>*</groupId><artifactId>*</artifactId></exclusion></exclusions>"


def download(commands: Commands, mvn: str, artifacts: Sequence[str], folder: Path) -> Path:
    """Returns a new folder in `folder` with the jars of `artifacts`, and of all that the first one needs."""
    folder.mkdir()
    listed = (DEPENDENCY.format(*name.split(":"), ALONE if i else "") for i, name in enumerate(artifacts))
    (folder / "pom.xml").write_text(POM.format("".join(listed)))
    commands.run(
        mvn,
        "--batch-mode",
        "--quiet",
        "--strict-checksums",
        f"-Dmaven.repo.local={folder / 'repository'}",
        "-DoutputDirectory=libs",
        GOAL,
        cwd=folder,
        # A fetched Maven has its Java beside it.
        variables={"PATH": os.pathsep.join([os.environ.get("PATH", os.defpath), str(Path(mvn).parent)])},
    )
    return folder / "libs"
