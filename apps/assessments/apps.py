from django.apps import AppConfig


class AssessmentsConfig(AppConfig):
    name = "apps.assessments"
    label = "assessments"
    default_auto_field = "django.db.models.BigAutoField"

    def ready(self) -> None:
        from apps.assessments import course, finding_list, keeping, services
        from apps.assessments.lists import history, joining, results, run_details, scoring
        from apps.assessments.steps import experiments
        from apps.audit.log import ON_ENTRY
        from apps.deletions import ON_UNDO
        from apps.experiments.as_tests import ADD_TO_LIST
        from apps.experiments.services import AROUND_DELETION, ON_SAVE
        from apps.reports.trials import CORRECTIONS
        from apps.runs.controls.approvals import ON_ASSESSMENT
        from apps.runs.retention import NEEDED
        from apps.runs.scoring.later_looks import ON_CORRECTION
        from apps.runs.scoring.outcomes import BEFORE_RUN, ON_VERDICT
        from apps.targets.services import BEFORE_DELETION

        ON_ASSESSMENT.append(services.follow_approval)
        BEFORE_RUN.append(finding_list.adjust_to_finding)
        BEFORE_RUN.append(experiments.add_objectives)
        ON_VERDICT.append(results.store_run)  # before the findings end the run's Verify fix
        ON_VERDICT.append(finding_list.store_run_findings)
        ON_SAVE.append(joining.follow_save)
        AROUND_DELETION.append(joining.follow_deletion)
        ON_UNDO.append(joining.follow_undo)
        ADD_TO_LIST.append(joining.add_to_list)
        ON_CORRECTION.append(course.follow_correction)
        CORRECTIONS.extend([finding_list.apply_findings_to_trials, scoring.apply_test_states])
        NEEDED.extend([keeping.needed_runs, run_details.needed_runs])
        ON_ENTRY.append(history.follow_audit_log)
        BEFORE_DELETION.append(keeping.follow_service_deletion)
