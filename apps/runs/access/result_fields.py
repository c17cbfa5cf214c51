"""Who may read each field of a result, and of the service that a run has stored."""

from apps.targets.fields import Fields, Table
from engine import target
from engine.experiment.objectives import Objectives
from engine.journeys import recorded
from engine.judge import result
from engine.judge.result_parts import (
    call_result,
    cluster_result,
    journey_result,
    setting_result,
    timeline_result,
    traced_calls,
)
from engine.judge.result_parts.clients_result import ApplicationClients, Connections
from engine.judge.result_parts.end_result import NodeAtEnd, WorkloadData
from engine.judge.result_parts.lock_result import LockPeriod, Locks
from engine.judge.result_parts.outage_result import OutageParts
from engine.records import verdict

# Collectors may record any text. Shared links get the numbers of each row, and these texts.
PUBLIC_TEXTS = ("service", "node")
PUBLIC_TEXTS_OF_EXITS = (*PUBLIC_TEXTS, "signal", "how")

TABLE: Table = {
    result.Result: Fields(
        "verdict headline ending ending_reason name target started_at duration phases faults "
        "unmeasured recovery services time_to_alert phases_measured leadership leader_changes "
        "split_brain convergence load versions operations checks expectations clean clean_text "
        "evidence probes causes started journeys health_only calls measurements own_load impact "
        "open_work not_running users nodes traced_arrows failed_starts stopped doubt impact_basis outage_ended_by "
        "service_recovery_time outage_end_text alerting cluster timeline settings duties locks nodes_at_end "
        "catch_ups outage_parts lost_for limits",
        signed_in="load_output traced_calls test_data application_clients",
    ),
    OutageParts: Fields(
        "fault start failover routing application from to is_over in_doubt failed_again", visible="address"
    ),
    Objectives: Fields("rto rpo max_lost_writes"),
    result.OpenWork: Fields("fault journey has_requests waiting in_progress"),
    result.Phase: Fields("name start end"),
    result.Fault: Fields(
        "id name line state text injected_at healing_at healed_at due_at untested effect own_wait "
        "service ended_by_restart summary untested_cause ended_at started_by_rollback hit_nothing "
        "mechanism is_graceful needed_rollback part_of",
        visible="nodes traffic connections_hit restored demoted",
    ),
    result.Traffic: Fields("of stopped resumed_at after uncertainty"),
    result.Gap: Fields("from to"),
    result.Recovery: Fields(
        "service probe broken time_to_detect time_to_recover_from_injected "
        "time_to_recover_from_healed availability outages worst_outage uncertainty own_wait "
        "journey recovered_at in_doubt at_least held_back work is_cut_short",
        visible="request entry node",
    ),
    result.Outage: Fields("start end duration uncertainty"),
    result.PhaseFigures: Fields("phase samples availability p50 p99 max"),
    result.LeaderView: Fields("at node sees reachable term confirmed"),
    result.LeaderChange: Fields("lost_at elected_at from to"),
    result.SplitBrain: Fields("from to nodes term sure"),
    result.Convergence: Fields("healed_at at took nodes differed"),
    result.Difference: Fields("key answers until"),
    result.Load: Fields("nodes while_gone known_by service"),
    result.NodeLoad: Fields("node before during after before_share during_share after_share"),
    result.AnswersWhileGone: Fields("node fault answers"),
    result.Versions: Fields("chaosboard python kernel machine target"),
    setting_result.SettingValue: Fields("service", visible="name value nodes"),
    setting_result.HeldDuty: Fields("service", visible="node word"),
    result.Operations: Fields(
        "attempted acknowledged failed unknown read_back lost checked gone write_latency lost_span "
        "updates lost_updates"
    ),
    cluster_result.Cluster: Fields(
        "nodes leader pause takeovers failover_timeout failover_setting failed_writes lost_on replicas "
        "reads stale_for stale_on read_nodes write_nodes unused_nodes explanation lost_after_crash "
        "elections elections_in_doubt shards on_busy_host",
        visible="why_no_shards",
    ),
    cluster_result.Shard: Fields(
        "name leader was_hit acknowledged lost failed_writes pause", visible="error"
    ),
    ApplicationClients: Fields(
        "new kept kept_wait direct on_url url_worked lost_on_url", visible="words note url"
    ),
    Connections: Fields("pause advice"),
    cluster_result.WritePause: Fields("start duration resumed in_doubt"),
    cluster_result.Takeover: Fields("fault from fault_lasted to after took_writes"),
    cluster_result.Replica: Fields("node state missing why caught_up_at"),
    cluster_result.CatchUp: Fields("node at", signed_in="why"),
    timeline_result.WorkloadTimeline: Fields("writes reads writable samples"),
    timeline_result.Period: Fields("state start end nodes"),
    timeline_result.WriteSample: Fields("outcome at latency thinned"),
    Locks: Fields(
        "taken overlaps overlap_time overlaps_before_faults handovers_after_failover updates lost_updates "
        "fenced periods thinned"
    ),
    LockPeriod: Fields("client state start end node"),
    verdict.Judgement: Fields("name verdict headline expected measured findings counted stories"),
    verdict.Finding: Fields(
        "kind from to why origin key operations cycle rules_out needed certified element value "
        "index process acknowledged_at node stale_for behind"
    ),
    verdict.ShownOperation: Fields(
        "index process type f value result invoked completed key error maybe version node"
    ),
    verdict.CycleEdge: Fields("from to edge why key"),
    verdict.WrongAnswer: Fields("index answered possible"),
    verdict.Story: Fields(
        "kind title means sentences operations start end culprits cycle rules_out key more example"
    ),
    verdict.StoryOperation: Fields("index process f type label told maybe key error steps start end node"),
    result.Cause: Fields("what at service fault fault_active journey", visible="error node"),
    journey_result.JourneyResult: Fields(
        "name service passes good availability usual_p50 usual_p99 faults effects usually_blamed",
        visible="steps varying_answers",
    ),
    journey_result.JourneyUnderFault: Fields(
        "fault impact passes availability p50 p99 recovered time_to_recover_from_injected "
        "time_to_recover_from_healed lost duplicated probes_stayed_up timed_out longest partial "
        "answers_compared changed_answers blamed blame sent_again refused never_done loss",
        signed_in="first_failure first_failure_after changed_answer first_blamed",
    ),
    journey_result.FailedRequest: Fields(signed_in="at node text trace_id"),
    journey_result.ChangedAnswers: Fields("step loss count total"),
    journey_result.EffectResult: Fields(
        "name times verdict headline acknowledged found lost duplicated marks last_found_at "
        "missing_since vanished still_arriving requires partial missing lost_without_fault "
        "stalled delay least_delay usual_delay within why_not_counted store lost_span delays backlog found_later"
    ),
    journey_result.Loss: Fields("passes first_at last_at"),
    journey_result.DelayPoint: Fields("at delay"),
    journey_result.Backlog: Fields(
        "fault start end own_wait after_rollback is_lower_bound is_open drained_at"
    ),
    journey_result.WrongMark: Fields("mark kind at time found acknowledged fault trace_id"),
    call_result.CallsUnderFault: Fields(
        "fault to calls connections passes calls_per_pass usual_calls_per_pass retry_pause "
        "backs_off gave_up gave_up_after waiting waiting_for longest_wait longest_shared_wait "
        "journeys read_timeout connect_timeout connecting_for died died_after first_at client "
        "dead canceled connects_per_pass waiting_journey ports"
    ),
    call_result.CallsOfJourney: Fields("journey calls usual after"),
    call_result.DeadConnections: Fields("count discarded discarded_after kept_for reused_for listened_for"),
    journey_result.OwnLoad: Fields(
        "closed_loop max_rate check_interval check_duration capacity rejections retry_after logins_waited "
        "blocked refused_login reset failed_after_reset requests"
    ),
    journey_result.Rejections: Fields("of error at admitted other_errors"),
    recorded.RequestCost: Fields("line took size"),
    result.Users: Fields(
        "source probes recovery requests failed error_time p99 usual_p99 slowdown usual_p50 "
        "slow_share faults samples estimated slow_time timed_out timeout errors_lasted "
        "failures_lasted p99_wait"
    ),
    traced_calls.TracedCall: Fields(
        signed_in="id journey service dependency call number repeats protocol writes at took pass_took "
        "results deadline follows_write group"
    ),
    traced_calls.CallResult: Fields(
        signed_in="fault result level label tries status problems marks period began ended request times"
    ),
    traced_calls.CallProblem: Fields("kind level effect service agreeing is_lasting", signed_in="text"),
    traced_calls.CallArrow: Fields(
        "fault service dependency traced steady narrowed stopped out_of_time continues"
    ),
    result.FailedStart: Fields("service text", visible="node"),
    result.Stopped: Fields("service crashed text", visible="nodes"),
    NodeAtEnd: Fields("service state had_worked", visible="node"),
    WorkloadData: Fields(signed_in="name state command has_record removed_earlier"),
    result.Alerting: Fields("alerts fired_after resolved_after is_silent_outage sent_after has_unrelated"),
    result.Alert: Fields(
        "name fired_at resolved_at muted expected delivery delivery_at",
        signed_in="labels receivers delivery_detail",
    ),
    target.TargetDocument: Fields(
        "environment max_down depends_on optional entry name kind nodes stateless",
        signed_in="connection selector journeys logs",
    ),
    target.NodeDocument: Fields(
        "kind name address", signed_in="connection driver upstream aliases tags zone host"
    ),
}
