"""The Overview as a shared link gets it. Its templates are those of the dashboard, but can read only public fields."""

from dataclasses import is_dataclass
from typing import Any

from apps.assessments.lists.states import Tally
from apps.dashboard.overview.applications import ApplicationRow, ServiceRow
from apps.dashboard.overview.changes import ChangeRow
from apps.dashboard.overview.content import Excerpt, IncidentRow, Overview, UpcomingRun
from apps.dashboard.overview.defects import DefectRow
from apps.dashboard.overview.key_figures import Tile
from apps.dashboard.overview.objectives import ObjectiveRow
from apps.paging import Listing
from apps.targets.fields import Fields, Table

OF_A_SERVICE = "id name label kind status is_down health health_text defects tested_at score url"
TABLE: Table = {
    Overview: Fields(
        "period days parameters label query is_past start end is_public has_all_changes q page services incidents status tiles "
        "changes all_changes_url changed_urls comparison listing applications objectives fix_first nothing_to_fix "
        "upcoming headline",
        signed_in="figures needs",
    ),
    Listing: Fields("q total searchable", signed_in="page given rows previous next"),
    Excerpt: Fields("rows more"),
    IncidentRow: Fields("headline detail url"),
    Tile: Fields("key name value tone note"),
    ChangeRow: Fields("kind subject text at version url label is_good is_of_experiment"),
    ServiceRow: Fields(OF_A_SERVICE),
    ApplicationRow: Fields(f"{OF_A_SERVICE} scores services notable others tests tally"),
    Tally: Fields("passed failed outdated never_run total pill others"),
    ObjectiveRow: Fields("application objective limit worst is_met at url"),
    DefectRow: Fields("severity title where text fix url", signed_in="location"),
    UpcomingRun: Fields("at name url"),
}


class _PublicFields:
    def __init__(self, whole: object) -> None:
        self._whole = whole

    def __getattr__(self, name: str) -> Any:
        if name not in TABLE.get(type(self._whole), Fields()).public:
            raise AttributeError(name)
        return public_view(getattr(self._whole, name))


def public_view(value: Any) -> Any:
    """Wraps a part of the Overview so that templates can read only the fields that `TABLE` lists as public."""
    if is_dataclass(value) or hasattr(value, "_fields"):
        return _PublicFields(value)
    if isinstance(value, dict):
        return {key: public_view(entry) for key, entry in value.items()}
    return [public_view(entry) for entry in value] if isinstance(value, list | tuple) else value
