from django.urls import path

from apps.applications import actions, views
from apps.applications.recovery import views as recovery

app_name = "applications"
urlpatterns = [
    path("", views.index, name="list"),
    path("<int:pk>/", views.detail, name="detail"),
    path("<int:pk>/map/", views.service_map, name="map"),
    path("<int:pk>/place/", actions.save_placement, name="place"),
    path("<int:pk>/findings/", views.findings, name="findings"),
    path("<int:pk>/history/", views.history, name="history"),
    path("<int:pk>/yaml/", views.download, name="download"),
    path("<int:pk>/edit/", actions.edit_settings, name="edit"),
    path("<int:pk>/propose/", actions.propose, name="propose"),
    path("<int:pk>/choose/", actions.choose_tests, name="choose"),
    path("<int:pk>/run/", actions.run_tests, name="run"),
    path("<int:pk>/tests/<int:test>/remove/", actions.remove_test, name="remove"),
    path("<int:pk>/recovery/", recovery.show_report, name="recovery"),
    path("<int:pk>/recovery/report/<slug:form>", recovery.export_report, name="export_recovery"),
    path("<int:pk>/recovery/sign/", recovery.sign_report, name="sign"),
    path("<int:pk>/recovery/share/", recovery.share_report, name="share_recovery"),
    path("signed/", recovery.list_signed, name="signed_list"),
    path("signed/<int:signed>/", recovery.show_report, name="signed"),
    path("signed/<int:signed>/report/<slug:form>", recovery.export_report, name="export_signed"),
    path("signed/<int:signed>/share/", recovery.share_report, name="share_signed"),
    path("shares/<int:pk>/revoke/", recovery.revoke_link, name="revoke"),
]
