# Alert rules for Quorumshift. Add this file to Prometheus' "rule_files".
# docs/operate/monitoring.md describes the scrape targets.
# Every API server reports all runs, so the counts take the maximum over the servers.
groups:
  - name: quorumshift
    rules:
      - alert: QuorumshiftFailed
        expr: sum by (kind, waits) (max without (instance) (quorumshift_waiting{waits=~"failed|stopped|budget|held|host-unreachable"})) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: '{{ $value }} {{ $labels.kind }} migration(s) cannot continue ({{ $labels.waits }})'
          description: The Quorumshift web page shows the reason and the remedy.
      - alert: QuorumshiftNodeStoppedTooLong
        expr: quorumshift_agent_replica_stopped == 1
        # The agents' "plannedStopSeconds".
        for: 15m
        labels:
          severity: critical
        annotations:
          summary: 'A migration has kept {{ $labels.replica }} stopped for longer than planned'
          description: '"quorumshift status {{ $labels.replica }}" shows why.'
      - alert: QuorumshiftRolloutInterrupted
        expr: max without (instance) (quorumshift_rollout_interrupted) > 0
        for: 3m
        labels:
          severity: warning
        annotations:
          summary: 'The rollout of {{ $labels.kind }} {{ $labels.name }} was {{ $labels.cause }}'
          description: '"quorumshift {{ $labels.kind }} status {{ $labels.name }}" shows whether a node is down, and how to continue.'
      - alert: QuorumshiftWaitsForApproval
        expr: sum by (kind) (max without (instance) (quorumshift_waiting{waits=~"approval|wave-approval"})) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: '{{ $value }} {{ $labels.kind }} migration(s) waiting for approval'
      - alert: QuorumshiftNotFinalized
        expr: sum by (kind) (max without (instance) (quorumshift_waiting{waits="finalize"})) > 0
        for: 2d
        labels:
          severity: info
        annotations:
          summary: '{{ $value }} {{ $labels.kind }} migration(s) soaked but not finalized'
      - alert: QuorumshiftScheduleMissed
        expr: max without (instance) (delta(quorumshift_schedule_missed_runs[6h])) > 0
        labels:
          severity: warning
        annotations:
          summary: 'The schedule {{ $labels.schedule }} has missed a run'
          description: '"quorumshift schedule trigger {{ $labels.schedule }}" starts one now.'
      - alert: QuorumshiftScheduleSkipped
        expr: max without (instance) (delta(quorumshift_schedule_skipped_runs[6h])) > 0
        labels:
          severity: warning
        annotations:
          summary: 'The schedule {{ $labels.schedule }} has skipped a run'
          description: 'Its previous run was still in progress.'
      - alert: QuorumshiftClusterNotReady
        expr: max without (instance) (quorumshift_cluster_problems) > 0
        for: 90m
        labels:
          severity: warning
        annotations:
          summary: 'The cluster {{ $labels.cluster }} does not pass its check'
          description: '"quorumshift fleet health" shows why.'
      - alert: QuorumshiftClusterNotServed
        expr: max without (instance) (quorumshift_cluster_last_due_timestamp_seconds - quorumshift_cluster_last_success_timestamp_seconds) > 0
        for: 1d
        labels:
          severity: warning
        annotations:
          summary: 'The last scheduled run has not succeeded for {{ $labels.cluster }}'
          description: '"quorumshift fleet health" shows why.'
      - alert: QuorumshiftCredentialExpires
        expr: max without (instance) (quorumshift_cluster_credential_expiry_timestamp_seconds) - time() < 14 * 86400
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: 'A token or certificate of {{ $labels.cluster }} expires within 14 days'
          description: '"quorumshift doctor --stored" names it.'
      - alert: QuorumshiftWaitsTooLong
        expr: max without (instance, waits) (quorumshift_run_waits{waits!~"window|soak|finalize"})
        for: 6h
        labels:
          severity: warning
        annotations:
          summary: 'The {{ $labels.kind }} {{ $labels.name }} has waited for six hours'
          description: 'The Quorumshift web page shows the reason.'
      - alert: QuorumshiftWaitsForDays
        expr: max without (instance, waits) (quorumshift_run_waits)
        for: 8d
        labels:
          severity: warning
        annotations:
          summary: 'The {{ $labels.kind }} {{ $labels.name }} has waited for eight days'
          description: 'The Quorumshift web page shows the reason.'
      - alert: QuorumshiftApiDown
        expr: up{job="quorumshift-api"} == 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: 'The API {{ $labels.instance }} cannot be scraped, so its alerts cannot fire'
          description: It or its PostgreSQL is down, or the scrape token has expired or was revoked.
      - alert: QuorumshiftControlWorkerDown
        expr: up{job="quorumshift-control"} == 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: 'The control worker {{ $labels.instance }} is down'
      - alert: QuorumshiftAgentDown
        expr: up{job="quorumshift-agent"} == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'The agent {{ $labels.instance }} is down, so its replicas cannot move or roll back'
      - alert: QuorumshiftHostDown
        expr: up{job="quorumshift-host"} == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: 'The storage host {{ $labels.instance }} is down, so its nodes cannot write'
      - alert: QuorumshiftWorkerDisconnected
        expr: quorumshift_worker_ready == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.instance }} ({{ $labels.job }}) does not reach Temporal'
          description: If only this one is affected, check its network and its certificate.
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
