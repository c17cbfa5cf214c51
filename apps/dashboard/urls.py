from django.urls import path

from apps.dashboard import _setup_views, documentation, views

urlpatterns = [
    path("", views.home, name="home"),
    path("board/", views.board, name="board"),
    path("services/map/", views.world_map, name="map"),
    path("services/address/add/", _setup_views.add, name="add_address"),
    path("services/<int:pk>/setup/", _setup_views.detail, name="setup"),
    path("search/", views.search, name="search"),
    path("undo/", views.undo, name="undo"),
    path("docs/", documentation.page, name="docs"),
    path("docs/_images/<str:name>", documentation.picture, name="docs_picture"),
    path("docs/<slug:name>/", documentation.page, name="docs_page"),
    path("changes/", views.changes, name="changes"),
]
