from django.apps import AppConfig


class ApplicationsConfig(AppConfig):
    name = "apps.applications"
    label = "applications"

    def ready(self) -> None:
        from apps.applications.recovery import keeping
        from apps.runs.retention import NEEDED
        from apps.targets.services import BEFORE_DELETION

        NEEDED.append(keeping.needed_runs)
        BEFORE_DELETION.append(keeping.follow_service_deletion)
