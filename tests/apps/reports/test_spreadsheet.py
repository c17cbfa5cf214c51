import ast
from pathlib import Path

import pytest

from apps.spreadsheet import format_rows
from engine import ROOT


@pytest.mark.parametrize(
    "text", ["=1+1", "+1", "-1", "@x", "\t=1", "\r=1", "\n=1", "  =1", "＝1", "=cmd|' /C calc'!A0"]
)
def test_a_formula_stays_a_text(text: str) -> None:
    (line,) = format_rows([[text, -1, "a=b"]])
    assert line.strip(b'"').startswith(b"'")
    assert line.endswith(b",-1,a=b\r\n")


def test_every_csv_is_written_by_one_module() -> None:
    importing = [
        str(path.relative_to(ROOT))
        for path in [*Path(ROOT, "apps").rglob("*.py"), *Path(ROOT, "chaosboard").rglob("*.py")]
        if "csv" in (source := path.read_text())
        for node in ast.walk(ast.parse(source))
        if isinstance(node, ast.Import) and any(alias.name == "csv" for alias in node.names)
    ]
    assert importing == ["apps/spreadsheet.py"]
