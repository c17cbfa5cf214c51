order: 70
title: Test my alerts
teaches: Whether your monitoring notices that the service is down. It needs Alertmanager or Grafana.
good:
  - {text: An alert is sent within 60 s., expect: {alert_within: 60s}}
faults:
  - {at: 0s, for: 75s, pause: {nodes: all}}
instead:
  - [{at: 0s, for: 75s, stop: {nodes: all}}]
  - [{at: 0s, for: 75s, partition: {nodes: all}}]
expect: {recover_within: 120s}
