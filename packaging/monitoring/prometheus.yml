# Example scrape configuration for a raftbank cluster. Merge it into /etc/prometheus/prometheus.yml.
rule_files: [/usr/share/raftbank/monitoring/raftbank.rules.yml]

scrape_configs:
  - job_name: raftbank # the alert rules require this name; use a separate Prometheus for each cluster
    scheme: https
    # A job has a single token, so every gateway must accept it. On one machine:
    #     raftbank-httpd token add prometheus --role metrics
    # Put the output into the credentials file.
    # Only a gateway on Prometheus's own machine needs neither the token nor https.
    authorization: { credentials_file: /etc/prometheus/raftbank.token }
    static_configs:
      - targets: [bank1.example:8645, bank2.example:8645, bank3.example:8645]
