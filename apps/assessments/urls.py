from django.urls import path

from apps.assessments import _finding_views, shared_links, views

app_name = "assessments"
urlpatterns = [
    path("services/<int:pk>/assess/", views.plan, name="plan"),
    path("services/<int:pk>/assess/watch/", views.watch, name="watch"),
    path("services/<int:pk>/stateless/", views.mark_stateless, name="mark_stateless"),
    path("assessments/", views.index, name="list"),
    path("assessments/<int:pk>/", views.detail, name="detail"),
    path("assessments/<int:pk>/progress/", views.progress, name="progress"),
    path("assessments/<int:pk>/report/<slug:form>", views.export, name="export"),
    path("assessments/<int:pk>/stop/", views.stop, name="stop"),
    path("assessments/<int:pk>/resume/", views.resume, name="resume"),
    path("assessments/<int:pk>/continue/", views.run_remaining, name="continue"),
    path("assessments/<int:pk>/restart/", views.restart, name="restart"),
    path("assessments/<int:pk>/share/", shared_links.share, name="share"),
    path("assessments/shares/<int:pk>/revoke/", shared_links.revoke, name="revoke"),
    path("shared/assessment/<str:token>/", shared_links.shared_page, name="shared"),
    path("shared/assessment/<str:token>/<slug:form>", shared_links.shared_file, name="shared_file"),
    path("findings/", views.findings, name="findings"),
    path("findings/<int:pk>/", views.finding, name="finding"),
    path("findings/<int:pk>/again/", views.verify_fix, name="again"),
    path("findings/<int:pk>/accept/", views.accept, name="accept"),
    path("findings/<int:pk>/reopen/", views.reopen, name="reopen"),
    path("findings/<int:pk>/assign/", _finding_views.assign, name="assign"),
]
