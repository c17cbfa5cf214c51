order: 54
title: Dependency restarts
teaches: Whether the service reconnects when a dependency is back, and waits between its attempts.
good:
  - {text: The service recovers within 10 s afterwards., dependents: {recover_after_rollback: 10s}}
  - {text: Retries stay within 5 times the usual calls., when: [calls], expect: {call_factor: 5}}
  - {text: No data that a journey writes is lost or duplicated., when: [effects], judgement: effects}
aims_at: dependency
calls_first: no
calls: {for: 5s, reset: {nodes: all}}
faults:
  - {at: 0s, for: 5s, stop: {nodes: all}}
expect: {recover_within: 30s}
