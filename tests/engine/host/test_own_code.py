"""The application's own packages, by the command line and files of its process."""

import os
import zipfile
from pathlib import Path

import psutil
import pytest

from engine.host.code.own_code import launched_jar_name, packages

JARS = {  # the main class, and the classes
    "fat.jar": ("com.shop.web.Main", "com/shop/web/Main com/shop/prices/A com/unheard/A okhttp3/A"),
    "orchard-1.2.jar": ("", "com/orchard/A"),
    "boot.jar": ("org.springframework.boot.loader.JarLauncher", "BOOT-INF/classes/com/shop/A org/x/A"),
    "kit.jar": ("org.kit.Main", "org/kit/Main"),
}
REFLECTIVE = "forName java/lang/reflect/Method"  # in the constants of org.kit.Main
SCRIPTS = {
    "env/bin/shop": "import sys\nfrom shop.cli import main\nsys.exit(main())",
    "env/bin/flask": "from flask.cli import main",
    "thin/wsgi.py": "import os\nfrom shop.wsgi import application",
    "thin/logic.py": "import unheard\ndef price(): ...",
    "thin/parts.py": "import unheard\nimport logic",
    "thin/index.js": "require('dotenv').config(); require('@shop/server').start();",
    "thin/parts.js": "require('unheard'); require('./routes');",
    "node_modules/shop/bin/shop": "",
    "node_modules/ts-node/bin.js": "",
    "env/bin/gemshop": "require 'rubygems'\nload Gem.activate_bin_path('gemshop', 'gemshop', version)",
}
FILES = "classes/app/Main.class classes/prices/A.class classes/org/unheard/A.class env/bin/python broken.jar"


@pytest.mark.parametrize(
    ("command", "own"),
    [
        ("java -jar -Xmx1g fat.jar", ["com.shop.prices", "com.shop.web"]),
        ("java --add-opens a/b=c -cp * com.shop.web.Main", ["com.shop.prices", "com.shop.web"]),
        ("java -jar boot.jar", ["com.shop"]),
        ("java -cp classes:fat.jar app.Main", ["app", "prices"]),
        ("java -p lib -m shop/com.shop.Main", ["com.shop"]),
        ("java org.apache.catalina.startup.Bootstrap", ["*"]),
        ("java -cp kit.jar:fat.jar:orchard-1.2.jar org.kit.Main", ["*org.kit"]),
        ("java -jar kit.jar", ["org.kit"]),
        ("java -jar broken.jar", []),
        ("python -m gunicorn -b localhost:80 -c python:settings shop.wsgi:app", ["shop"]),
        ("python bin/gunicorn shop.wsgi --name shop --bind 127.0.0.1:80", ["shop"]),
        ("python bin/gunicorn -k uvicorn.workers.UvicornWorker shop.config.asgi", ["shop"]),
        ("gunicorn: worker [shop.wsgi]", ["shop"]),
        ("python bin/celery --app=shop.tasks worker", ["shop"]),
        ("env/bin/python -m shop.server", ["shop"]),
        ("python -u env/bin/shop serve", ["shop"]),
        ("python env/bin/flask run", []),
        ("python thin/wsgi.py", ["shop"]),
        ("python thin/logic.py", []),
        ("python thin/parts.py", []),
        ("uwsgi --ini shop.ini", []),
        ("node --require dotenv/config node_modules/.bin/shop", ["shop"]),
        ("node node_modules/ts-node/bin.js app.ts", []),
        ("node thin/index.js", ["@shop/server"]),
        ("node thin/parts.js", []),
        ("ruby env/bin/gemshop", ["gemshop"]),
        ("ruby env/bin/puma", ["*"]),
    ],
)
def test_libraries_and_launchers_are_not_own(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, command: str, own: list[str]
) -> None:
    for name, (main, classes) in JARS.items():
        with zipfile.ZipFile(tmp_path / name, "w") as jar:
            jar.writestr("META-INF/MANIFEST.MF", f"Main-Class: {main}\r\n")
            for each in classes.split():
                jar.writestr(f"{each}.class", REFLECTIVE * (name == "kit.jar"))
    for name in (*FILES.split(), *SCRIPTS):
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(SCRIPTS.get(name, ""))
    (tmp_path / "node_modules/.bin").mkdir()
    (tmp_path / "node_modules/.bin/shop").symlink_to("../shop/bin/shop")
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(psutil.Process, "cmdline", lambda _: command.split())
    monkeypatch.setattr(psutil.Process, "environ", lambda _: {})
    assert packages(os.getpid()) == own
    assert launched_jar_name(os.getpid()) == ("orchard" if "orchard" in command else "")
