# Scrape jobs for Quorumshift. The alert rules depend on their names. Replace the targets.
rule_files: [prometheus-rules.yaml]
scrape_configs:
  - job_name: quorumshift-api
    authorization:
      credentials_file: quorumshift-token # an API token with the role view
    static_configs:
      - targets: ['control-1:8240']
  - job_name: quorumshift-control # quorumshift control --listen 0.0.0.0:9466
    static_configs:
      - targets: ['control-1:9466']
  - job_name: quorumshift-agent # quorumshift agent --listen 0.0.0.0:9465
    static_configs:
      - targets: ['m1:9465']
  - job_name: quorumshift-host # "metrics": { "address": "0.0.0.0", "port": 9464 }
    static_configs:
      - targets: ['m1:9464']
