from django.urls import path

from apps.dashboard import _setup_views, documentation, overview, views
from apps.dashboard.demo import views as demo_views

urlpatterns = [
    path("", views.home, name="home"),
    path("overview/report/<slug:form>", overview.views.export, name="overview_file"),
    path("overview/share/", overview.views.share, name="share_overview"),
    path("overview/shares/<int:pk>/revoke/", overview.views.revoke, name="revoke_overview"),
    path("shared/overview/<str:token>/", overview.views.show_shared, name="shared_overview"),
    path("shared/overview/<str:token>/<slug:form>", overview.views.show_shared, name="shared_overview_file"),
    path("demo/delete/", demo_views.delete, name="delete_demo"),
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
