order: 2
title: Response lost
teaches: Whether a retry does the same work twice, such as a charge, when a dependency's response is lost.
good:
  - {text: No data that a journey writes is duplicated or lost., judgement: effects}
  - {text: The service recovers within 10 s afterwards., dependents: {recover_after_rollback: 10s}}
aims_at: dependency
needs: {effects: true}
calls: {for: 10s, lose-response: {nodes: all, share: 20%}}
faults:
  - {at: 0s, for: 10s, lose-response: {nodes: all, share: 20%}}
expect: {recover_within: 30s}
