"""Java programs from the repositories that the user's Maven has."""

import os
from collections.abc import Sequence
from pathlib import Path

from engine.lab import CannotRun
from engine.lab.fetching.commands import Commands, Failed

MAX_ERROR = 300  # characters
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
    """Downloads the jars of `artifacts` and the first one's dependencies, and returns their new folder."""
    folder.mkdir()
    listed = (DEPENDENCY.format(*name.split(":"), ALONE if i else "") for i, name in enumerate(artifacts))
    (folder / "pom.xml").write_text(POM.format("".join(listed)))
    options = ("--batch-mode", "--quiet", "--strict-checksums", f"-Dmaven.repo.local={folder / 'repository'}")
    path = os.pathsep.join([os.environ.get("PATH", os.defpath), str(Path(mvn).parent)])  # for a fetched Java
    try:
        commands.run(mvn, *options, "-DoutputDirectory=libs", GOAL, cwd=folder, variables={"PATH": path})
    except Failed as failed:
        raise CannotRun(f"mvn says `{_cause(failed.output)}`") from None
    return folder / "libs"


def _cause(output: str) -> str:
    """Returns the end of Maven's error before its help text, since Maven names the cause last."""
    error = " ".join(output.partition("-> [Help")[0].replace("[ERROR]", "").split()) or "no message"
    return error if len(error) <= MAX_ERROR else f"…{error[-MAX_ERROR:]}"
