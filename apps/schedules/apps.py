from django.apps import AppConfig


class SchedulesConfig(AppConfig):
    name = "apps.schedules"
    label = "schedules"

    def ready(self) -> None:
        from apps.assessments.lists import editing
        from apps.assessments.lists.period.application import SKIPPED
        from apps.experiments.following import ON_MOVE
        from apps.experiments.services import ON_CHANGE
        from apps.runs import gate
        from apps.schedules import assessing, responsible, rules, skipped
        from apps.targets import guard_rails
        from apps.targets import services as targets

        gate.RULES.append(rules.check)
        guard_rails.OTHER_RULES.append(rules.has_freeze_periods)
        SKIPPED.append(skipped.skipped_between)
        ON_CHANGE.append(responsible.take_over_schedules)
        ON_MOVE.append(responsible.stop_at_new_risk)
        editing.ON_CHANGE += [responsible.take_over_list, assessing.follow_list]
        targets.ON_CHANGE.append(assessing.follow_change)
