"""`chaosboard exec` puts this folder on PYTHONPATH. Every version of Python, also 2, must be able to run this file."""

import os
import sys
from importlib import import_module

if __name__ == "sitecustomize":
    try:
        if sys.hexversion >= 0x03080000:
            import_module("_chaosboard_waits").install()
            import_module("_chaosboard_trust").install()
    except Exception:  # no error here may reach the application
        pass
    _folder, _this = os.path.dirname(__file__), sys.modules.pop(__name__)
    sys.path[:] = [entry for entry in sys.path if entry != _folder]
    try:
        __import__("sitecustomize")  # the one that this file hides
    except ImportError as error:
        if getattr(error, "name", None) not in (None, "sitecustomize"):
            raise
    finally:
        sys.modules.setdefault("sitecustomize", _this)
