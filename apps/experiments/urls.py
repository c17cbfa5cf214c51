from django.urls import path

from apps.experiments import as_tests, start, views

app_name = "experiments"
urlpatterns = [
    path("", views.index, name="list"),
    path("start/", start.page, name="start"),
    path("start/summary/", start.summary, name="start_summary"),
    path("add/", views.add, name="add"),
    path("import/", views.import_, name="import"),
    path("faults/", views.faults, name="faults"),
    path("faults/<slug:name>/", views.plug_in, {"family": "faults"}, name="fault"),
    path("drivers/<slug:name>/", views.plug_in, {"family": "drivers"}, name="driver"),
    path("templates/", views.templates, name="templates"),
    path("templates/<int:pk>/delete/", views.delete_template, name="delete_template"),
    path("outgoing/<int:pk>/", views.ways, name="ways"),
    path("draw/", views.draw, name="draw"),
    path("preview/", views.preview, name="preview"),
    path("<int:pk>/", views.detail, name="detail"),
    path("<int:pk>/edit/", views.edit, name="edit"),
    path("<int:pk>/list/", as_tests.add_to_list, name="add_to_list"),
    path("<int:pk>/template/", views.save_template, name="save_template"),
    path("<int:pk>/delete/", views.delete, name="delete"),
    path("<int:pk>/chaostoolkit.json", views.chaos_toolkit, name="chaos_toolkit"),
    path("<int:pk>/<int:number>.yaml", views.document, name="document"),
]
