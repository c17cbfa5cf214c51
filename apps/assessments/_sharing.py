"""Who may read each field of the options, the plan, the report and the findings of an assessment."""

from apps.runs.access import result_fields
from apps.targets.fields import Fields, Table
from engine.assessment import plan_parts, result
from engine.assessment.cluster import result as store_result

__all__ = ["TABLE"]

TABLE: Table = {
    **result_fields.TABLE,
    result.Report: Fields(
        "entry findings matrix not_tested verdict headline arrows complete unconfirmed fixed "
        "tested cleared fail_on pace kinds still_open max_rate check_interval budget clean_runs store left_behind state "
        "tests is_list",
        signed_in="calls coverage_table target_version",
    ),
    result.ResultOfTest: Fields(
        "service dependency question title verdict run findings is_answered recovery_time has_recovered lost "
        "written lost_for needed_rollback misses_rto duration",
        signed_in="text link",
    ),
    result.LeftBehind: Fields("kind service state", signed_in="names text remedy"),
    result.Finding: Fields(
        "kind service dependency journey text run key step fault question affected fix harm "
        "severity chart journeys runs marks covers new effect fault_duration class evidence "
        "missing general_fix experiment label limit fault_kinds situation is_between may_lose_data resolution "
        "ends_early other_cases trials",
        signed_in="location cause library call shown_by code role node fault_checksums",
    ),
    result.Resolution: Fields("state at", signed_in="by reason"),
    result.Excerpt: Fields(signed_in="type node at text service count trace_id is_awaited"),
    result.CodeLine: Fields(signed_in="line text"),
    result.Cell: Fields(
        "journey service dependency impact timeout calls recovery run question availability "
        "waited usual_calls recovered answers affected is_read_timeout connect_timeout lost "
        "duplicated failover ranges partial wrong restarted recovery_time"
    ),
    result.Answer: Fields(
        "question impact availability p50 recovery run fault lasting step lost duplicated partial wrong"
    ),
    plan_parts.NotTested: Fields("service dependency question reason remedy action unmarked experiment"),
    result.Arrow: Fields("service dependency declared measured journeys"),
    result.Cleared: Fields(
        "step kinds journeys effects cut_after only_effects dependency calls entries other_than "
        "lasted is_inconclusive",
        signed_in="roles",
    ),
    result.CleanRun: Fields("run cleared met"),
    plan_parts.Verified: Fields("kind journey effect situation cases trials"),
    plan_parts.Case: Fields(
        "step question dependency journey effect fault_duration text run", signed_in="role"
    ),
    plan_parts.Trial: Fields("run is_shown met has_burst"),
    result.KindState: Fields("kind state reason scope only_with"),
    result.CoverageRow: Fields(
        signed_in="service dependency question state journey call step run findings reason remedy action "
        "blocks_pass listed"
    ),
    plan_parts.Plan: Fields(
        "entry steps not_tested duration services journeys repairs fail_on shortest longest "
        "time_limit unlisted full restarts refused_restarts widest_first fallbacks budget has_baseline verifies "
        "store is_list experiments objectives"
    ),
    plan_parts.Step: Fields(
        "key service dependency questions document duration title callers warning journeys "
        "longest max_duration only_after deletes_pods_of writes_data may_lose_data risks_data_of version",
        signed_in="notes",
    ),
    plan_parts.Service: Fields(
        "name kind nodes depends_on optional health_page failover failover_setting has_driver "
        "has_socket port_only has_backend",
        signed_in="places voters quorum_size",
    ),
    plan_parts.Journey: Fields("name service rate timeout effects logs_in polls reads_back"),
    plan_parts.FullPlan: Fields("steps not_tested repairs"),
    plan_parts.Options: Fields(
        "only tipping_point restart max_durations fail_on quick calls known budget has_baseline verifies "
        "allow_data_loss like test_data objectives locks also max_wait stateless",
        signed_in="failover_command",
    ),
    plan_parts.StoreSetup: Fields(
        "has_leader max_lost_writes has_stop_hook", signed_in="client connection coordinator members_beside"
    ),
    store_result.StoreReport: Fields("label rows not_selected", signed_in="client connection"),
    store_result.FailureRow: Fields(
        "elections new_connections_stopped "
        "question failure state run reason option writes_stopped resumed in_doubt after_rollback leaders "
        "acknowledged lost reads stale_for back_after write_latency findings two_holders two_leaders "
        "is_late_leader restart_wait healthy_shards"
    ),
    plan_parts.Known: Fields("arrows calls open_steps answered try_duration"),
}
