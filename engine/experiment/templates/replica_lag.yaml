order: 53
title: Replica lag
teaches: How fast replicas catch up after replication was stopped.
good:
  - {text: Replicas catch up within 10 s., expect: {catch_up_within: 10s}}
  - {text: No acknowledged write is lost., expect: {lost_writes: 0}}
needs: {listed: true, nodes: 2}
workload: {set: {clients: 4, rate: 100/s}}
faults:
  - {at: 0s, for: 15s, detach-replica: {nodes: followers}}
# Long enough to see a replica that misses its limit.
recovery: {timeout: 60s, stable: 10s}
expect: {recover_within: 30s}
