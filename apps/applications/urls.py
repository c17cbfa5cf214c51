from django.urls import path

from apps.applications import actions, views

app_name = "applications"
urlpatterns = [
    path("", views.index, name="list"),
    path("<int:pk>/", views.detail, name="detail"),
    path("<int:pk>/map/", views.service_map, name="map"),
    path("<int:pk>/findings/", views.findings, name="findings"),
    path("<int:pk>/history/", views.history, name="history"),
    path("<int:pk>/yaml/", views.download, name="download"),
    path("<int:pk>/edit/", actions.edit, name="edit"),
    path("<int:pk>/propose/", actions.propose, name="propose"),
    path("<int:pk>/choose/", actions.choose, name="choose"),
    path("<int:pk>/run/", actions.run, name="run"),
    path("<int:pk>/tests/<int:test>/remove/", actions.remove, name="remove"),
]
