import gc
from importlib import import_module

from django.apps import AppConfig

from chaosboard.serving import large_keys, log_secrets


class BoardConfig(AppConfig):
    name = "chaosboard"

    def ready(self) -> None:
        """Registers the checks, the log filter and the lookups, and makes Celery available for sending tasks."""
        log_secrets.install()
        large_keys.install()
        import_module("chaosboard.checks")
        import_module("chaosboard.celery")
        if not gc.isenabled():  # see `chaosboard.manage`
            gc.freeze()
            gc.enable()
