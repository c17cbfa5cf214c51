"""The applications and their labels, as cases/NAME/case.yaml describes them."""

import shutil
from dataclasses import dataclass, field
from pathlib import Path

import yaml

CASES = Path(__file__).with_name("cases")
SHARED = Path(__file__).with_name("shared")
FORMS = WEAK, FIXED = "weak", "fixed"


@dataclass(frozen=True)
class Case:
    name: str
    set: str  # first, new or third
    language: str
    weakness: str
    source: str  # the public report
    confirmed: str  # what both forms did without chaosboard
    kinds: list[str]  # each of them is right
    service: str
    start: dict[str, str]  # commands by service. A worker logs "ready"
    libraries: list[str] = field(default_factory=list)
    fixed_libraries: list[str] = field(default_factory=list)  # where the fix is an upgrade
    sql: str = ""
    known: dict[str, str] = field(default_factory=dict)  # true defects of both forms: "KIND SERVICE", and why

    @property
    def expected(self) -> list[str]:
        return [f"{kind} {self.service}" for kind in self.kinds]

    @property
    def plan(self) -> str:
        """assess.yaml, with $WEB, $DB, $REDIS and $API in place of ports."""
        return (CASES / self.name / "assess.yaml").read_text()

    @property
    def sources(self) -> list[Path]:
        files = [*(CASES / self.name).glob("*"), *(SHARED / self.language).glob("*")]
        return sorted(file for file in files if file.is_file() and file.suffix != ".yaml")

    def copy_sources(self, folder: Path) -> None:
        for file in self.sources:
            shutil.copy(file, folder)


def load() -> dict[str, Case]:
    cases = [Case(file.parent.name, **yaml.safe_load(file.read_text())) for file in CASES.glob("*/case.yaml")]
    return {case.name: case for case in sorted(cases, key=lambda case: (case.set, case.name))}
