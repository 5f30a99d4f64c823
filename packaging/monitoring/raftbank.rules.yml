# Prometheus alert rules for a raftbank cluster. The job that scrapes the gateways must be named raftbank; see
# prometheus.yml in this directory.
#
# `runbook` links to the section that says what to do. The package installs the docs in /usr/share/doc/raftbank.
#
# severity: critical   payments are failing or soon will: page someone
#           warning    the cluster is still serving: investigate today
#           info       not urgent
groups:
  - name: raftbank
    rules:
      - alert: RaftbankClusterDown
        # Without a successful scrape there are no node metrics, so no other critical alert can fire. Targets can also
        # vanish from service discovery: the alert then keeps itself firing until one is back.
        expr: |
          max by (job) (up{job="raftbank"}) == 0
          or absent(up{job="raftbank"})
            and on () (present_over_time(up{job="raftbank"}[1d]) or ALERTS{alertname="RaftbankClusterDown"})
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: No machine of the cluster responds
          description: Prometheus cannot scrape any gateway. Payments are probably failing, and nothing is monitored.
          runbook: docs/guide/alerts.md#raftbankclusterdown

      - alert: RaftbankNoLeader
        expr: max by (job) (raftbank_node_has_leader) == 0 or max by (job) (raftbank_node_up) == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: The cluster has no leader
          description: No node sees a leader. Payments cannot commit until a quorum of nodes can reach each other.
          runbook: docs/guide/alerts.md#raftbanknoleader

      - alert: RaftbankStandsStill
        expr: min_over_time(raftbank_node_pending_requests[2m]) > 0 and changes(raftbank_node_height[2m]) == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: Commits are stalled on {{ $labels.node }}
          description: At least {{ $value }} requests have been pending for two minutes without a new block.
          runbook: docs/guide/alerts.md#raftbankstandsstill

      - alert: RaftbankBooksDiffer
        expr: raftbank_node_finding{check=~"cluster.disputed|cluster.denied"}
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.node }} has diverged from another node"
          description: One of them has corrupt ledger data or faulty memory. Do not restart or delete anything yet.
          runbook: docs/guide/alerts.md#raftbankbooksdiffer

      - alert: RaftbankForked
        # A restart of the node or its gateway must not resolve the page.
        expr: last_over_time(raftbank_node_finding{check="cluster.forked"}[5m])
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.node }} has committed other blocks than another member"
          description: There are two ledgers, and each may have payments that the other lacks. Delete no data directory.
          runbook: docs/guide/alerts.md#raftbankforked

      - alert: RaftbankClusterSplit
        # A node, a gateway or Prometheus itself sees two cluster identities.
        expr: |
          count by (job) (raftbank_node_finding{check=~"relay.cluster|cluster.split"} or raftbank_node_other_cluster == 1)
          or count by (job) (count by (job, bank) (raftbank_node_info)) > 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: Nodes, relays or gateways belong to different clusters
          description: >-
            Two ledgers may be accepting payments. Stop nothing until you know which is production: the newer one may be
            a recovery or a drill. Then stop only the other cluster's nodes, and keep their data.
          runbook: docs/guide/alerts.md#raftbankclustersplit

      - alert: RaftbankWitnessInconsistent
        expr: raftbank_http_witness_inconsistent == 1
        labels: { severity: critical }
        annotations:
          summary: The witness {{ $labels.witness }} refuses the chain as inconsistent
          description: The ledger was rolled back or rewritten, the submission key was misused, or the witness is faulty.
          runbook: docs/guide/alerts.md#raftbankwitnessinconsistent

      - alert: RaftbankRevocationPending
        expr: raftbank_http_revocations_pending > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: A token that was revoked on {{ $labels.instance }} still works at the other gateways
          description: The cluster had no quorum at the time. Repeat the command as root; `bankctl doctor` prints it.
          runbook: docs/guide/alerts.md#raftbankrevocationpending

      - alert: RaftbankDiskFull
        # A node exits when its disk is full, so its last figures count for as long as it is down.
        expr: |
          (
            last_over_time(raftbank_node_disk_free_bytes[7d]) < 1e9
            or last_over_time(raftbank_node_disk_free_bytes[7d]) / last_over_time(raftbank_node_disk_size_bytes[7d]) < 0.05
          )
          and (
            raftbank_node_disk_free_bytes
            or last_over_time(raftbank_node_disk_free_bytes[7d]) and on (job, instance) (raftbank_node_up == 0 or up == 0)
          )
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: The disk of {{ $labels.node }} is nearly full
          description: >-
            A node exits when it cannot write, and recovers once space is available.
            Backups may be taking the space; see bankctl doctor, /var/backups/raftbank and BACKUP_KEEP.
          runbook: docs/guide/alerts.md#raftbankdiskfull

      - alert: RaftbankMajorityAtRisk
        # The leader can count on only a bare quorum of voters, as it can while a repair leaves two. A node without its
        # leader's report knows only which voters are reachable.
        expr: |
          max by (job) (
            sum by (job, instance, node) (
              raftbank_node_member_working{part="voter"} or raftbank_node_member_reachable{part="voter"}
            ) <= 1 + floor(count by (job, instance, node) (raftbank_node_member_reachable{part="voter"}) / 2)
            and count by (job, instance, node) (raftbank_node_member_reachable{part="voter"}) > 1
            and max by (job, instance, node) (raftbank_node_has_leader) == 1
          )
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: One more node failure will cause quorum loss
          description: Only {{ $value }} voters work, the minimum for a quorum.
          runbook: docs/guide/alerts.md#raftbankmajorityatrisk

      - alert: RaftbankNodeDown
        expr: raftbank_node_up == 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: A node on {{ $labels.instance }} is down
          description: No response on {{ $labels.socket }}.
          runbook: docs/guide/alerts.md#raftbanknodedown

      - alert: RaftbankNodeCutOff
        expr: raftbank_node_has_leader == 0 and on (job) max by (job) (raftbank_node_has_leader) == 1
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.node }} is partitioned from the cluster"
          description: It is running but cannot reach the leader that other nodes see. It serves only local reads.
          runbook: docs/guide/alerts.md#raftbanknodecutoff

      - alert: RaftbankMemberLags
        # A new learner has no "joining" phase, so a learner counts only while it is not gaining.
        expr: |
          max by (job, member) (
            raftbank_node_member_lag_blocks{part!="joining"} > 100 and raftbank_node_member_reachable == 1
            unless deriv(raftbank_node_member_lag_blocks{part="learner"}[5m]) < 0
          )
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.member }} is lagging"
          description: It is reachable but {{ $value }} blocks behind.
          runbook: docs/guide/alerts.md#raftbankmemberlags

      - alert: RaftbankJoinStalled
        # The voters report this, because Prometheus may not scrape the new member yet.
        expr: |
          max by (job, member) (
            changes(raftbank_node_member_height{part="joining"}[2m]) and raftbank_node_member_height
          ) == 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: The new member {{ $labels.member }} makes no progress
          description: It has not been started, or gets no blocks. It cannot vote until it has caught up.
          runbook: docs/guide/alerts.md#raftbankjoinstalled

      - alert: RaftbankRelayDown
        expr: count by (job, relay) (raftbank_node_relay_connected == 0)
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: The relay at {{ $labels.relay }} is unreachable
          description: "{{ $value }} nodes are not connected to it. Their traffic uses the remaining relays, if any."
          runbook: docs/guide/alerts.md#raftbankrelaydown

      - alert: RaftbankNodeWithoutRelay
        expr: max by (job, instance, node) (raftbank_node_relay_connected) == 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.node }} has lost all relays"
          description: It cannot communicate with any other node.
          runbook: docs/guide/alerts.md#raftbanknodewithoutrelay

      - alert: RaftbankTooFewRelays
        expr: count by (job) (raftbank_node_finding{check="relay.redundancy"})
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Losing a minority of the machines can stop the cluster
          description: Too few relays serve all voters. `bankctl status` shows the cause and the command that adds one.
          runbook: docs/guide/alerts.md#raftbanktoofewrelays

      - alert: RaftbankRelayStale
        expr: count by (job) (raftbank_node_finding{check="relay.members"})
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: A relay has missed membership changes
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
          description: Check that the relay is this cluster's before you copy a secret. `bankctl doctor` has the steps.
          runbook: docs/guide/alerts.md#raftbankrelaysecretwrong

      - alert: RaftbankDiskFills
        # Require three hours of samples: a prediction from a few minutes is noise.
        expr: |
          predict_linear(raftbank_node_disk_free_bytes[6h], 4 * 86400) < 0
          and raftbank_node_disk_free_bytes offset 3h
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: The disk of {{ $labels.node }} will be full within four days
          description: >-
            This is extrapolated from its growth over the last six hours.
            Backups may be taking the space; see bankctl doctor, /var/backups/raftbank and BACKUP_KEEP.
          runbook: docs/guide/alerts.md#raftbankdiskfills

      - alert: RaftbankStorageRepaired
        expr: raftbank_node_repairs_total > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.node }} has repaired damage to its old history"
          description: "Nothing was lost, but its disk is suspect. Repairs so far: {{ $value }}."
          runbook: docs/guide/alerts.md#raftbankstoragerepaired

      - alert: RaftbankScrubOverdue
        # The timestamp is 0 before the first scrub, and old after a long stop: `for` gives that scrub time to finish.
        expr: time() - raftbank_node_scrub_timestamp_seconds > 2 * raftbank_node_scrub_interval_seconds
        for: 6h
        labels: { severity: warning }
        annotations:
          summary: The scrub of {{ $labels.node }} is overdue
          description: Corruption in old log ranges and index segments goes unnoticed until they are read.
          runbook: docs/guide/alerts.md#raftbankscruboverdue

      - alert: RaftbankBackupOverdue
        # A backup through any node will do. The timestamp is 0 on a node that has taken none, and a new cluster gets two
        # hours for its first.
        expr: |
          time() > max by (job) (
            last_over_time(raftbank_node_backup_timestamp_seconds[2h])
              + last_over_time(raftbank_node_backup_age_max_seconds[2h])
            or last_over_time(raftbank_node_backup_timestamp_seconds[2h]) + 26 * 3600
          )
          unless (
            max by (job) (last_over_time(raftbank_node_backup_timestamp_seconds[2h])) == 0
            unless max by (job) (raftbank_node_backup_timestamp_seconds offset 2h)
          )
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The ledger's scheduled backups have stopped
          description: If all disks were lost now, so would be every payment since the last backup.
          runbook: docs/guide/alerts.md#raftbankbackupoverdue

      - alert: RaftbankBackupVerificationFailed
        # Ends three days after a node has stopped verifying. If it still takes backups, the next alert takes over.
        expr: |
          raftbank_node_backup_verification_failed == 1
          and time() - raftbank_node_backup_verification_timestamp_seconds < 72 * 3600
        labels: { severity: warning }
        annotations:
          summary: The backup taken through {{ $labels.node }} failed its verification
          description: It may not restore. The timer begins a new one; find the cause, and verify the off-site copy.
          runbook: docs/guide/alerts.md#raftbankbackupverificationfailed

      - alert: RaftbankBackupVerificationOverdue
        # Three days in all, on a node that takes backups. The timestamp is 0 before the first verification, which `for`
        # gives a day.
        expr: |
          time() - raftbank_node_backup_verification_timestamp_seconds > 46 * 3600
          and time() - (raftbank_node_backup_timestamp_seconds > 0) < 26 * 3600
        for: 26h
        labels: { severity: warning }
        annotations:
          summary: The backup taken through {{ $labels.node }} is not being verified
          description: Corruption in its files would go unnoticed until a restore.
          runbook: docs/guide/alerts.md#raftbankbackupverificationoverdue

      - alert: RaftbankDiskStalled
        # Fires at once, because a node whose disk hangs exits after a minute.
        expr: raftbank_node_finding{check="disk.sync"}
        labels: { severity: warning }
        annotations:
          summary: The disk of {{ $labels.node }} stalls
          description: A write or sync has taken over three seconds. Requests through this node time out.
          runbook: docs/guide/alerts.md#raftbankdiskstalled

      - alert: RaftbankSyncsSlow
        expr: |
          raftbank_node_sync_seconds{quantile="0.5"} > 0.05
          and on (job, instance, node) increase(raftbank_node_syncs_total[5m]) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: The disk of {{ $labels.node }} is slow
          description: Median fsync latency is {{ $value | humanizeDuration }}. Every payment waits for an fsync.
          runbook: docs/guide/alerts.md#raftbanksyncsslow

      - alert: RaftbankQueueGrows
        expr: raftbank_node_pending_requests > 500 and deriv(raftbank_node_pending_requests[10m]) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.node }} is overloaded"
          description: "{{ $value }} requests are pending, and the queue is growing."
          runbook: docs/guide/alerts.md#raftbankqueuegrows

      - alert: RaftbankOutcomesUnknown
        expr: increase(raftbank_http_answers_total{outcome="unknown"}[10m]) > 5
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} reported requests with an unknown outcome"
          description: About {{ $value | humanize }} in ten minutes. Clients must retry with the same idempotency key.
          runbook: docs/guide/alerts.md#raftbankoutcomesunknown

      - alert: RaftbankGatewayFails
        expr: increase(raftbank_http_answers_total{outcome="failed"}[10m]) > 0
        labels: { severity: warning }
        annotations:
          summary: The gateway {{ $labels.instance }} is returning internal errors
          description: It responded with status 500, which indicates a bug or corruption detected by a node.
          runbook: docs/guide/alerts.md#raftbankgatewayfails

      - alert: RaftbankGatewayDown
        expr: up{job="raftbank"} == 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: The gateway {{ $labels.instance }} is down
          description: Clients cannot use it, and the nodes on its machine are not being monitored.
          runbook: docs/guide/alerts.md#raftbankgatewaydown

      - alert: RaftbankCertificateEnds
        expr: (raftbank_http_certificate_expiry_timestamp_seconds > 0) - time() < 14 * 86400
        labels: { severity: warning }
        annotations:
          summary: The certificate of {{ $labels.instance }} expires soon
          description: It has {{ $value | humanizeDuration }} left. Clients cannot connect once it expires.
          runbook: docs/guide/alerts.md#raftbankcertificateends

      - alert: RaftbankTokensUnreadable
        expr: raftbank_http_tokens_file_ok == 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: The gateway {{ $labels.instance }} cannot read its tokens file
          description: It keeps using the last tokens it loaded, so revoked tokens still work and new ones do not.
          runbook: docs/guide/alerts.md#raftbanktokensunreadable

      - alert: RaftbankClockOff
        # The median of the offsets that the other nodes measure.
        expr: abs(quantile by (job, member) (0.5, raftbank_node_member_clock_offset_seconds)) > 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: The clock of {{ $labels.member }} is skewed
          description: It differs from the other members' clocks by {{ $value | humanizeDuration }}.
          runbook: docs/guide/alerts.md#raftbankclockoff

      - alert: RaftbankLedgerTimeAhead
        expr: count by (job) (raftbank_node_finding{check="clock.block_time"})
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: Ledger time is ahead of the members' clocks
          description: Payments can get a future date, and holds do not expire. `bankctl status` shows the difference.
          runbook: docs/guide/alerts.md#raftbankledgertimeahead

      - alert: RaftbankRestarts
        expr: |
          resets(raftbank_node_uptime_seconds[15m]) > 2
          or resets(raftbank_relay_uptime_seconds[15m]) > 2
          or changes(process_start_time_seconds{job="raftbank"}[15m]) > 2
        labels: { severity: warning }
        annotations:
          summary: A raftbank process on {{ $labels.instance }} keeps restarting
          description: "{{ or $labels.node $labels.socket \"The gateway\" }} restarted {{ $value }} times within 15 minutes."
          runbook: docs/guide/alerts.md#raftbankrestarts

      - alert: RaftbankElections
        # A rolling restart may move the leadership once for each node, so each restarted node excuses one election.
        expr: |
          max by (job) (changes(raftbank_node_term[15m]))
          > 5 + (count by (job) (resets(raftbank_node_uptime_seconds[15m]) > 0)
            or 0 * max by (job) (raftbank_node_term))
        labels: { severity: warning }
        annotations:
          summary: Leader elections are frequent
          description: There were {{ $value }} elections within 15 minutes. Each one briefly delays payments.
          runbook: docs/guide/alerts.md#raftbankelections

      - alert: RaftbankWitnessFails
        expr: |
          (raftbank_http_witness_up == 0 or raftbank_http_witness_latency_seconds > 4)
          unless raftbank_http_witness_inconsistent == 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: The witness {{ $labels.witness }} is slow or does not cosign
          description: The log of the gateway on {{ $labels.instance }} has the cause. Payments are not affected.
          runbook: docs/guide/alerts.md#raftbankwitnessfails

      - alert: RaftbankWitnessesTooFew
        expr: sum without (witness) (raftbank_http_witness_up) < raftbank_http_witnesses_required
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: Too few witnesses cosign
          description: The gateway on {{ $labels.instance }} cannot issue witnessed receipts for new payments.
          runbook: docs/guide/alerts.md#raftbankwitnessestoofew

      - alert: RaftbankFramesDamaged
        expr: sum by (job, member) (increase(raftbank_node_frames_damaged_total[1h])) > 0
        labels: { severity: warning }
        annotations:
          summary: Messages from {{ $labels.member }} are corrupt or invalid
          description: The other nodes dropped these messages without acting on them.
          runbook: docs/guide/alerts.md#raftbankframesdamaged

      - alert: RaftbankNodeReports
        # Excludes findings that have their own alert.
        expr: |
          raftbank_node_finding{
            level="problem",
            check!~"cluster.(majority|leader|disputed|denied|forked|split)|relay.(link|cluster|members|secret)|clock.(offset|block_time)|disk.sync"
          }
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.node }} reports a problem: {{ $labels.check }}"
          description: Run `bankctl status` on its machine for the cause and the remedy.
          runbook: docs/guide/alerts.md#raftbanknodereports

      - alert: RaftbankFaultsSet
        expr: raftbank_relay_faults == 1 or raftbank_node_finding{check="relay.faults"}
        for: 30m
        labels: { severity: info }
        annotations:
          summary: Network fault injection is active
          description: The gateway {{ $labels.instance }} sees injected faults. Clear them if the test is over.
          runbook: docs/guide/alerts.md#raftbankfaultsset

      - alert: RaftbankVersionsMixed
        expr: count by (job) (count by (job, version) (raftbank_node_member_info)) > 1
        for: 6h
        labels: { severity: info }
        annotations:
          summary: The nodes are running {{ $value }} different versions
          description: This is normal during an upgrade. Check whether one was left unfinished.
          runbook: docs/guide/alerts.md#raftbankversionsmixed
