from django.contrib.auth.decorators import login_not_required
from django.urls import include, path, re_path
from django.views.generic import RedirectView

from apps.applications.recovery import views as recovery
from apps.monitors.heartbeats import views as heartbeats
from apps.reports.files.rendering import progress
from chaosboard import views
from chaosboard.api import api
from chaosboard.deactivation import views as deactivation
from chaosboard.metrics import metrics

urlpatterns = [
    path("", include("apps.dashboard.urls")),
    path("demo/", views.start_demo, name="start_demo"),
    path("", include("apps.accounts.urls")),
    path("people/<int:pk>/deactivate/", deactivation.deactivate, name="deactivate"),
    path("people/<int:pk>/link/", deactivation.give_link, name="password_link"),
    path("", include("apps.reports.urls")),
    path("exports/<str:key>", progress.show_step, name="export_step"),
    path("shared/recovery/<str:token>/", recovery.show_shared, name="shared_recovery"),
    path("shared/recovery/<str:token>/<slug:form>", recovery.show_shared, name="shared_recovery_file"),
    path("shared/", include("apps.reports.shared_urls")),
    path("services/", include("apps.targets.urls")),
    path("services/", include("apps.monitors.urls")),
    path("services/", include("apps.journeys.urls")),
    path("", include("apps.status.urls")),
    path("experiments/", include("apps.experiments.urls")),
    path("consistency/", include("apps.histories.urls")),
    path("", include("apps.searches.urls")),
    path("", include("apps.assessments.urls")),
    path("applications/", include("apps.applications.urls")),
    path("schedules/", include("apps.schedules.urls")),
    path("notifications/", include("apps.notifications.urls")),
    path("weekly/", include("apps.weekly.urls")),
    path("audit/", include("apps.audit.urls")),
    path("api/v1/", api.urls),
    path(
        "favicon.ico", login_not_required(RedirectView.as_view(url="/static/img/favicon.svg")), name="favicon"
    ),
    re_path(r"^heartbeat/(?P<key>\w+)(?:/(?P<outcome>.*))?$", heartbeats.call, name="heartbeat"),
    path("metrics", metrics, name="metrics"),
    path("healthz", login_not_required(views.healthz), name="healthz"),
    path("readyz", login_not_required(views.readyz), name="readyz"),
]

handler400 = "chaosboard.views.bad_request"
handler403 = "chaosboard.views.forbidden"
handler404 = "chaosboard.views.not_found"
handler500 = "chaosboard.views.broken"
