# Sentinels promote a replica when the primary dies. Replication is asynchronous: is every
# acknowledged write still there?
name: Primary failure under load
target: valkey demo
steady_state:
  - probe: {redis: {}}
    every: 100ms
    tolerance: {availability: ">= 95%"}
workload: {set: {clients: 4, rate: 100/s}}
baseline: 3s
faults:
  - {at: 0s, for: 12s, kill: {nodes: leader, signal: KILL}}
recovery: {timeout: 40s, stable: 3s}
expect: {recover_within: 10s, lost_writes: 0}
