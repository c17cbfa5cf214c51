from django.apps import AppConfig


class MonitorsConfig(AppConfig):
    name = "apps.monitors"
    label = "monitors"

    def ready(self) -> None:
        from apps.monitors import incidents, rollup
        from apps.targets import services

        services.BEFORE_DELETION.extend([incidents.end_with_service, rollup.delete_with_service])
