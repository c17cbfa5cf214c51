from django.urls import path

from apps.monitors import views
from apps.monitors.charts import views as charts
from apps.monitors.heartbeats import views as heartbeats
from apps.monitors.maintenance import views as maintenance

app_name = "monitors"
urlpatterns = [
    path("<int:pk>/latency/", views.response_times, name="latency"),
    path("incidents/", views.incident_list, name="incidents"),
    path("incidents/<int:pk>/", views.incident, name="incident"),
    path("incidents/<int:pk>/answer/", views.answer, name="answer"),
    path("<int:pk>/monitoring/", views.change, name="change"),
    path("incidents/<int:pk>/charts/", charts.show_incident_charts, name="incident_charts"),
    path("<int:pk>/maintenance/add/", maintenance.add, name="plan_maintenance"),
    path("maintenance/<int:pk>/delete/", maintenance.delete, name="delete_maintenance"),
    path("<int:pk>/heartbeats/add/", heartbeats.add, name="add_heartbeat"),
    path("heartbeats/<int:pk>/edit/", heartbeats.edit, name="edit_heartbeat"),
    path("heartbeats/<int:pk>/url/", heartbeats.replace, name="replace_heartbeat"),
    path("heartbeats/<int:pk>/delete/", heartbeats.delete, name="delete_heartbeat"),
]
