# Alerts for a bank, for Prometheus. The job that scrapes the gateways has to be called raftbank; see prometheus.yml beside
# this file.
#
# `runbook` names the part of a page that says what to do. The package has the pages in /usr/share/doc/raftbank.
#
# severity: critical   payments don't work, or soon won't: wake somebody
#           warning    the bank goes on: look at it today
#           info       when there is time
groups:
  - name: raftbank
    rules:
      - alert: RaftbankNoLeader
        expr: max by (job) (raftbank_node_has_leader) == 0 or max by (job) (raftbank_node_up) == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: The bank has no leader
          description: No node knows a leader. Nothing is paid until a majority of the nodes hear each other.
          runbook: docs/guide/alerts.md#raftbanknoleader

      - alert: RaftbankStandsStill
        expr: min_over_time(raftbank_node_pending_requests[2m]) > 0 and changes(raftbank_node_height[2m]) == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: Requests wait at {{ $labels.node }}, and no block comes
          description: "{{ $value }} requests or more have waited for two minutes. The node has seen no new block meanwhile."
          runbook: docs/guide/alerts.md#raftbankstandsstill

      - alert: RaftbankBooksDiffer
        expr: raftbank_node_finding{check=~"cluster.disputed|cluster.denied"}
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.node }} computes another result than another node"
          description: The books or the memory of one of them are damaged. Don't restart or delete anything yet.
          runbook: docs/guide/alerts.md#raftbankbooksdiffer

      - alert: RaftbankClusterSplit
        # A node, a gateway or Prometheus itself sees two cluster identities.
        expr: |
          count by (job) (raftbank_node_finding{check="relay.cluster"} or raftbank_node_other_cluster == 1)
          or count by (job) (count by (job, bank) (raftbank_node_info)) > 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: Nodes, relays or gateways belong to different clusters
          description: >-
            Two ledgers may be accepting payments. After --refound, stop every node that has its old data directory,
            restart the gateways, and run on each relay of the old cluster:
            `rm /var/lib/raftbank-relay/members && systemctl restart raftbank-relayd`
          runbook: docs/guide/alerts.md#raftbankclustersplit

      - alert: RaftbankDiskFull
        expr: raftbank_node_disk_free_bytes < 1e9 or raftbank_node_disk_free_bytes / raftbank_node_disk_size_bytes < 0.05
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: The disk of {{ $labels.node }} is nearly full
          description: A node that cannot write stops, and comes back once there is room.
          runbook: docs/guide/alerts.md#raftbankdiskfull

      - alert: RaftbankMajorityAtRisk
        # As any node sees it that has a leader: so many voters are left that none of them can be missed.
        expr: |
          max by (job) (
            sum by (job, instance, node) (raftbank_node_member_reachable{part="voter"})
              <= 1 + floor(count by (job, instance, node) (raftbank_node_member_reachable{part="voter"}) / 2)
            and min by (job, instance, node) (raftbank_node_member_reachable{part="voter"}) == 0
            and max by (job, instance, node) (raftbank_node_has_leader) == 1
          )
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: If one more node is lost, the bank stands still
          description: Only {{ $value }} of the nodes that vote hear each other, and as many are needed.
          runbook: docs/guide/alerts.md#raftbankmajorityatrisk

      - alert: RaftbankNodeDown
        expr: raftbank_node_up == 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: A node on {{ $labels.instance }} is down
          description: Nobody answers at {{ $labels.socket }}.
          runbook: docs/guide/alerts.md#raftbanknodedown

      - alert: RaftbankNodeCutOff
        expr: raftbank_node_has_leader == 0 and on (job) max by (job) (raftbank_node_has_leader) == 1
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.node }} is cut off from the bank"
          description: It runs and hears no leader, while others have one. It answers nothing but local reads.
          runbook: docs/guide/alerts.md#raftbanknodecutoff

      - alert: RaftbankMemberLags
        expr: |
          max by (job, member) (
            raftbank_node_member_lag_blocks{part!="joining"} > 100 and raftbank_node_member_reachable == 1
          )
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.member }} lags behind"
          description: It can be reached, and lacks {{ $value }} blocks.
          runbook: docs/guide/alerts.md#raftbankmemberlags

      - alert: RaftbankRelayDown
        expr: count by (job, relay) (raftbank_node_relay_connected == 0)
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: The relay at {{ $labels.relay }} cannot be reached
          description: "{{ $value }} nodes have no connection to it. If they have another relay, that one carries everything."
          runbook: docs/guide/alerts.md#raftbankrelaydown

      - alert: RaftbankNodeWithoutRelay
        expr: max by (job, instance, node) (raftbank_node_relay_connected) == 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.node }} has lost all relays"
          description: It hears no other node.
          runbook: docs/guide/alerts.md#raftbanknodewithoutrelay

      - alert: RaftbankRelayStale
        expr: count by (job) (raftbank_node_finding{check="relay.members"})
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: A relay has missed member changes
          description: >-
            It cannot carry the current members' traffic. `bankctl status` names it. On its machine:
            `rm /var/lib/raftbank-relay/members && systemctl restart raftbank-relayd`
          runbook: docs/guide/alerts.md#raftbankrelaystale

      - alert: RaftbankRelaySecretWrong
        expr: raftbank_node_finding{check="relay.secret"}
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.node }} and a relay have different secrets"
          description: Copy /etc/raftbank/relay.secret from a machine that works, then `systemctl restart raftbankd`.
          runbook: docs/guide/alerts.md#raftbankrelaysecretwrong

      - alert: RaftbankDiskFills
        # With the figures of a few minutes anything can be predicted.
        expr: |
          predict_linear(raftbank_node_disk_free_bytes[6h], 4 * 86400) < 0
          and raftbank_node_disk_free_bytes offset 3h
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: The disk of {{ $labels.node }} will be full within four days
          description: That is so if it goes on to fill as in the last six hours.
          runbook: docs/guide/alerts.md#raftbankdiskfills

      - alert: RaftbankSyncsSlow
        expr: |
          raftbank_node_sync_seconds{quantile="0.5"} > 0.05
          and on (job, instance, node) increase(raftbank_node_syncs_total[5m]) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: The disk of {{ $labels.node }} is slow
          description: Half of its syncs take longer than {{ $value | humanizeDuration }}. Each payment waits for one.
          runbook: docs/guide/alerts.md#raftbanksyncsslow

      - alert: RaftbankQueueGrows
        expr: raftbank_node_pending_requests > 500 and deriv(raftbank_node_pending_requests[10m]) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: More is asked of {{ $labels.node }} than it can do
          description: "{{ $value }} requests wait for an answer, and there are more and more of them."
          runbook: docs/guide/alerts.md#raftbankqueuegrows

      - alert: RaftbankOutcomesUnknown
        expr: increase(raftbank_http_answers_total{outcome="unknown"}[10m]) > 5
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} could not tell what became of some requests"
          description: About {{ $value | humanize }} in ten minutes. Whoever asked has to ask again with the same id.
          runbook: docs/guide/alerts.md#raftbankoutcomesunknown

      - alert: RaftbankGatewayFails
        expr: increase(raftbank_http_answers_total{outcome="failed"}[10m]) > 0
        labels: { severity: warning }
        annotations:
          summary: The gateway {{ $labels.instance }} has failed to answer
          description: It answered with status 500. That is a bug, or damage that a node has found.
          runbook: docs/guide/alerts.md#raftbankgatewayfails

      - alert: RaftbankGatewayDown
        expr: up{job="raftbank"} == 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: The gateway {{ $labels.instance }} does not answer
          description: Programs cannot pay through it, and nobody sees how the nodes on its machine are.
          runbook: docs/guide/alerts.md#raftbankgatewaydown

      - alert: RaftbankCertificateEnds
        expr: (raftbank_http_certificate_expiry_timestamp_seconds > 0) - time() < 14 * 86400
        labels: { severity: warning }
        annotations:
          summary: The certificate of {{ $labels.instance }} ends soon
          description: It has {{ $value | humanizeDuration }} left. After that no program connects any more.
          runbook: docs/guide/alerts.md#raftbankcertificateends

      - alert: RaftbankTokensUnreadable
        expr: raftbank_http_tokens_file_ok == 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: The gateway {{ $labels.instance }} cannot read its tokens file
          description: It uses the tokens that it read last, so revoked tokens still work and new ones do not.
          runbook: docs/guide/alerts.md#raftbanktokensunreadable

      - alert: RaftbankClockOff
        # Each clock as most of the others see it.
        expr: abs(quantile by (job, member) (0.5, raftbank_node_member_clock_offset_seconds)) > 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: The clock of {{ $labels.member }} is wrong
          description: It is {{ $value | humanizeDuration }} off the clocks of the others.
          runbook: docs/guide/alerts.md#raftbankclockoff

      - alert: RaftbankRestarts
        expr: |
          resets(raftbank_node_uptime_seconds[15m]) > 2
          or resets(raftbank_relay_uptime_seconds[15m]) > 2
          or changes(process_start_time_seconds{job="raftbank"}[15m]) > 2
        labels: { severity: warning }
        annotations:
          summary: A part of the bank on {{ $labels.instance }} ends again and again
          description: "{{ or $labels.node $labels.socket \"The gateway\" }} was started {{ $value }} times within 15 minutes."
          runbook: docs/guide/alerts.md#raftbankrestarts

      - alert: RaftbankElections
        expr: max by (job) (changes(raftbank_node_term[15m])) > 5
        labels: { severity: warning }
        annotations:
          summary: The leader changes again and again
          description: There were {{ $value }} elections within 15 minutes. In each of them payments wait for a moment.
          runbook: docs/guide/alerts.md#raftbankelections

      - alert: RaftbankFramesDamaged
        expr: sum by (job, member) (increase(raftbank_node_frames_damaged_total[1h])) > 0
        labels: { severity: warning }
        annotations:
          summary: What {{ $labels.member }} says arrives damaged, or cannot be true
          description: The other nodes have dropped it. Nothing of it was believed.
          runbook: docs/guide/alerts.md#raftbankframesdamaged

      - alert: RaftbankNodeReports
        # What has an alert of its own is left out.
        expr: |
          raftbank_node_finding{
            level="problem",
            check!~"cluster.(majority|leader|disputed|denied)|relay.(link|cluster|members|secret)|clock.offset"
          }
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.node }} reports a problem: {{ $labels.check }}"
          description: "`bankctl status`, on its machine, says what is wrong and what helps."
          runbook: docs/guide/alerts.md#raftbanknodereports

      - alert: RaftbankFaultsSet
        expr: raftbank_relay_faults == 1
        for: 30m
        labels: { severity: info }
        annotations:
          summary: Somebody has cut or slowed the network on purpose
          description: That is set at the relay {{ $labels.socket }} on {{ $labels.instance }}. Is the drill over?
          runbook: docs/guide/alerts.md#raftbankfaultsset

      - alert: RaftbankVersionsMixed
        expr: count by (job) (count by (job, version) (raftbank_node_member_info)) > 1
        for: 6h
        labels: { severity: info }
        annotations:
          summary: The nodes run {{ $value }} versions
          description: That is normal during an upgrade. Is it finished?
          runbook: docs/guide/alerts.md#raftbankversionsmixed
