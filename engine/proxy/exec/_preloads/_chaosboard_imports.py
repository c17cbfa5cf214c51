"""Acts when the application imports a module. To import it earlier would disturb libraries such as gevent."""

from __future__ import annotations

import sys

TYPE_CHECKING = False  # spares the import of `typing`
if TYPE_CHECKING:
    from collections.abc import Callable
    from typing import Any


def after_import(name: str, then: Callable[[Any], object]) -> None:
    if name in sys.modules:
        then(sys.modules[name])
    else:
        sys.meta_path.insert(0, _Finder(name, then))


class _Finder:
    """Calls `then` once the module `name` is imported. It stays in `sys.meta_path`, or another import in progress would
    skip a finder.
    """

    def __init__(self, name: str, then: Callable[[Any], object]) -> None:
        self._name, self._then, self._is_done = name, then, False

    def find_spec(self, name: str, path: Any = None, target: Any = None) -> Any:
        if name != self._name or self._is_done:
            return None
        self._is_done = True
        finders = (each for each in sys.meta_path if hasattr(each, "find_spec"))
        spec: Any = next(filter(None, (each.find_spec(name, path, target) for each in finders)), None)
        self._is_done = False  # the application may only ask whether the module exists
        if type(getattr(spec, "loader", None)).__name__ == "SourceFileLoader":  # it loads this module alone

            def load(module: Any) -> None:
                self._is_done = True
                del spec.loader.exec_module
                spec.loader.exec_module(module)
                self._then(module)

            spec.loader.exec_module = load
        return spec
