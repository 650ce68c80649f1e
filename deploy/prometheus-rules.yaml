# Alerts of Quorumshift. Prometheus reads them by "rule_files"; docs/operate/monitoring.md says what it
# has to scrape.
groups:
  - name: quorumshift
    rules:
      - alert: QuorumshiftFailed
        expr: sum by (kind, waits) (quorumshift_waiting{waits=~"failed|budget|held|host-unreachable"}) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: '{{ $value }} of kind {{ $labels.kind }} cannot go on ({{ $labels.waits }})'
          description: The web page of the API names them, with the reason and what to do.
      - alert: QuorumshiftWaitsForApproval
        expr: sum by (kind) (quorumshift_waiting{waits=~"approval|wave-approval"}) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: '{{ $value }} of kind {{ $labels.kind }} wait for approval'
      - alert: QuorumshiftNotFinalized
        expr: sum by (kind) (quorumshift_waiting{waits="finalize"}) > 0
        for: 2d
        labels:
          severity: info
        annotations:
          summary: '{{ $value }} of kind {{ $labels.kind }} have soaked, and keep two storages'
      - alert: QuorumshiftTemporalAway
        expr: quorumshift_temporal_up == 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: Temporal does not answer, so no migration goes on
      - alert: QuorumshiftReplicaRefused
        expr: quorumshift_host_replica_served == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: 'The storage host {{ $labels.instance }} does not serve {{ $labels.replica }}'
          description: '"quorumshift replica show" gives the reason.'
      - alert: QuorumshiftHostAlarm
        expr: quorumshift_host_alarm == 1
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.replica }}: {{ $labels.alarm }}'
      - alert: QuorumshiftSlowAppends
        expr: quorumshift_host_recent_seconds{of="append", quantile="0.99"} > 0.1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'Appends of {{ $labels.replica }} take {{ $value | humanizeDuration }} (p99)'
