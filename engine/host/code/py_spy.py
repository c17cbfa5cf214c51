"""Where py-spy is installed."""

import os
import shutil
import sys
import sysconfig

INSTALL = "pip install py-spy"


def find() -> str | None:
    """Returns the path of py-spy, or None. It looks beside this interpreter first, which need not be on the PATH."""
    folders = [os.path.dirname(sys.executable), sysconfig.get_path("scripts"), *os.get_exec_path()]
    return shutil.which("py-spy", path=os.pathsep.join(filter(os.path.isabs, folders)))
