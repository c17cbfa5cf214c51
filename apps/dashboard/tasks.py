from celery import shared_task

from apps.dashboard import _setups


@shared_task(name="dashboard.set_up")  # type: ignore[untyped-decorator]  # Celery has no types
def set_up(pk: int) -> None:
    _setups.perform(pk)
