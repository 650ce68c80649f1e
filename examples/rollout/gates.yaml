gates:
  no-alerts:
    prometheus: http://127.0.0.1:9090
    query: ALERTS{alertstate="firing", cluster="{{cluster}}"}
    max: 0
    empty: pass
  snapshot:
    exec:
      - sh
      - -ac
      - . "/etc/quorumshift/$QUORUMSHIFT_CLUSTER.env" &&
        vault operator raft snapshot save "/var/backups/vault/$QUORUMSHIFT_CLUSTER.snap"
    timeoutSeconds: 300
