from django.urls import path

from apps.schedules import views

app_name = "schedules"
urlpatterns = [
    path("freezes/add/", views.add_freeze, name="add_freeze"),
    path("freezes/<int:pk>/delete/", views.delete_freeze, name="delete_freeze"),
    path("calendars/add/", views.add_calendar, name="add_calendar"),
    path("calendars/<int:pk>/delete/", views.delete_calendar, name="delete_calendar"),
    path("", views.index, name="list"),
    path("add/", views.add, name="add"),
    path("preview/", views.preview, name="preview"),
    path("<int:pk>/edit/", views.edit, name="edit"),
    path("<int:pk>/run/", views.run_now, name="run"),
    path("<int:pk>/delete/", views.delete, name="delete"),
]
