"""Small applications with a weak call to the address in RATES. A comment marks the line of that call."""

import subprocess
import zipfile
from pathlib import Path

FOLDER = Path(__file__).parent


def location(file: str) -> str:
    before, _ = (FOLDER / file).read_text().split(" the location")
    return f"{file}:{len(before.splitlines())}"


def build_jar(folder: Path) -> Path:
    """One jar with the application and its library."""
    subprocess.run(["javac", "-d", folder, *FOLDER.rglob("*.java")], check=True)
    with zipfile.ZipFile(folder / "shop.jar", "w") as jar:
        jar.writestr("META-INF/MANIFEST.MF", "Main-Class: com.shop.Main\n")
        for file in folder.rglob("*.class"):
            jar.write(file, file.relative_to(folder))
    return folder / "shop.jar"
