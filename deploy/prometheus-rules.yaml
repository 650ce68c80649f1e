# Alert rules for Quorumshift. Add this file to Prometheus' "rule_files".
# docs/operate/monitoring.md describes the scrape targets.
groups:
  - name: quorumshift
    rules:
      - alert: QuorumshiftFailed
        expr: sum by (kind, waits) (quorumshift_waiting{waits=~"failed|budget|held|host-unreachable"}) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: '{{ $value }} {{ $labels.kind }} migration(s) cannot continue ({{ $labels.waits }})'
          description: The Quorumshift web page shows the reason and the remedy.
      - alert: QuorumshiftWaitsForApproval
        expr: sum by (kind) (quorumshift_waiting{waits=~"approval|wave-approval"}) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: '{{ $value }} {{ $labels.kind }} migration(s) waiting for approval'
      - alert: QuorumshiftNotFinalized
        expr: sum by (kind) (quorumshift_waiting{waits="finalize"}) > 0
        for: 2d
        labels:
          severity: info
        annotations:
          summary: '{{ $value }} {{ $labels.kind }} migration(s) soaked but not finalized'
      - alert: QuorumshiftTemporalAway
        expr: quorumshift_temporal_up == 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: Temporal is unreachable, so no migration can make progress
      - alert: QuorumshiftReplicaRefused
        expr: quorumshift_host_replica_served == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: 'The storage host {{ $labels.instance }} does not serve {{ $labels.replica }}'
          description: '"quorumshift replica show" shows the reason.'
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
          summary: 'Appends to {{ $labels.replica }} take {{ $value | humanizeDuration }} (p99)'
