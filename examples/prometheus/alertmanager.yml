# Sends your own alerts to chaosboard. One that begins during a run aborts it, if the run hits or watches its `service`.
# The API token in chaosboard.token needs the scope: Read, start and stop runs.
route:
  receiver: chaosboard
  group_by: [service]
  group_wait: 1s
  group_interval: 1s  # the default delays a second alert of a service by up to 5 minutes
  routes:
    - receiver: ignored  # these alerts of rules.yml are not about the run in progress
      matchers: ['alertname =~ "ExperimentFailed|ExperimentOutdated|CertificateExpiresSoon"']
receivers:
  - name: ignored
  - name: chaosboard
    webhook_configs:
      - url: http://127.0.0.1:8000/api/v1/alerts
        send_resolved: true
        max_alerts: 2000  # keeps a message below the 20 MB that chaosboard accepts
        http_config:
          authorization: {credentials_file: chaosboard.token}
