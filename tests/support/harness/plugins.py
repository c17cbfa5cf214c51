"""Packages with plug-ins, laid out as an installer leaves them."""

from pathlib import Path


def package(site: Path, name: str, code: str, version: str = "1.0", **families: str) -> Path:
    """Writes the package with the entry points of each family; returns its folder."""
    metadata = site / f"{name}.dist-info"
    for folder in (site / name, metadata):
        folder.mkdir(parents=True, exist_ok=True)
    (site / name / "__init__.py").write_text(code)
    (metadata / "METADATA").write_text(f"Metadata-Version: 2.1\nName: {name}\nVersion: {version}\n")
    groups = (f"[chaosboard.{family}]\n{entries}\n" for family, entries in families.items())
    (metadata / "entry_points.txt").write_text("".join(groups))
    return site / name
