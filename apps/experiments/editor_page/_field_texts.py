"""The labels, help texts and placeholders of the editor's plain text fields."""

from apps.experiments.editor_page.watched_form import LIMIT_TEXTS

TEXTS = {  # name: label, help, placeholder
    "every": ("check interval", "Time between two checks of a node.", "100ms"),
    "timeout": ("check timeout", "Leave empty to use the service's timeout (1s if it has none).", "1s"),
    "availability": (
        "min availability",
        "Share of checks that must succeed while no fault is active.",
        ">= 99%",
    ),
    "p99": (
        "max p99",
        "Highest latency allowed while no fault is active. Leave empty for no limit.",
        "<= 200ms",
    ),
    "baseline": ("baseline", "How long to measure before the first fault.", "10s"),
    "seed": ("random seed", "Runs with the same seed pick the same nodes, links and times.", ""),
    "recovery_timeout": ("recovery timeout", "Longest wait for steady state after the last fault.", "60s"),
    "recovery_stable": (
        "recovered after",
        "How long the service must stay in steady state before it counts as recovered.",
        "5s",
    ),
    "expect_users_recover_within": (
        "users recover within",
        "From the start of a fault. If empty, the RTO applies.",
        "5s",
    ),
    "expect_users_recover_after_rollback": (
        "recovery after rollback",
        "Measured from the end of a fault.",
        "5s",
    ),
    "expect_users_p99": ("max p99 for users", "Measured while a fault is active.", "<= 2s"),
    "expect_recover_within": ("max recovery time", "Measured from the start of a fault.", "30s"),
    "expect_detect_within": (
        "max time to detect",
        "Time from the start of a fault to the first failed check.",
        "1s",
    ),
    "expect_availability": ("availability", "Measured over the whole run.", ">= 95%"),
    "expect_p99": ("p99 latency", "Measured over the whole run.", "<= 500ms"),
    "expect_availability_during_faults": LIMIT_TEXTS["availability_during_faults"],
    "expect_p99_during_faults": LIMIT_TEXTS["p99_during_faults"],
    "expect_recover_after_rollback": LIMIT_TEXTS["recover_after_rollback"],
    "expect_lost_writes": ("lost writes", "The most that may be lost. If empty, the objectives apply.", "0"),
    "expect_lost_for": ("data loss", "From the first lost write to the last. Replaces the RPO.", "10s"),
    "expect_faulty_node_availability": (
        "faulty nodes",
        "Availability of each node during its fault.",
        ">= 90%",
    ),
    "expect_crashes": ("crashes", "Maximum number. Nodes that a fault kills are not counted.", "0"),
    "expect_new_leader_within": (
        "new leader within",
        "Measured from the start of a fault on the leader.",
        "10s",
    ),
    "expect_leader_changes": ("leader changes", "Maximum number in the run.", "2"),
    "expect_catch_up_within": ("replica catch-up time", "Measured from the last rollback.", "10s"),
    "expect_calls_per_pass": (
        "calls per request",
        "Maximum calls to the dependency each time a journey is sent.",
        "4",
    ),
    "expect_call_factor": (
        "call factor",
        "Limit on calls to the dependency, as a multiple of the usual number.",
        "5",
    ),
    "expect_gives_up_within": ("gives up within", "Longest wait for a response from the dependency.", "3s"),
    "expect_alert_within": (
        "alert within",
        "An alert must be sent within this time after the first fault.",
        "60s",
    ),
    "expect_alert_labels": ("alert labels", "Only alerts with these labels count.", "severity=page"),
    "expect_alert_for": (
        "alert rule's “for” time",
        "The fault must last longer than this, or the alert has no time to fire.",
        "30s",
    ),
}
