# For each alert: when it comes, and when it does not. All others must keep quiet meanwhile.
#   promtool test rules packaging/monitoring/raftbank.rules.test.yml
rule_files: [raftbank.rules.yml]
evaluation_interval: 1m
tests:
  # A bank without trouble, for a day.
  - name: peace
    interval: 1m
    input_series:
      - { series: 'up{job="raftbank"}', values: "1x1440" }
      - { series: 'raftbank_node_up{socket="a"}', values: "1x1440" }
      - { series: 'raftbank_node_has_leader{node="n1"}', values: "1x1440" }
      - { series: 'raftbank_node_height{node="n1"}', values: "0+7x1440" }
      - { series: 'raftbank_node_pending_requests{node="n1"}', values: "3x1440" }
      - { series: 'raftbank_node_term{node="n1"}', values: "4x1440" }
      - { series: 'raftbank_node_uptime_seconds{node="n1"}', values: "9+60x1440" }
      - { series: 'raftbank_node_disk_free_bytes{node="n1"}', values: "80e9-1e5x1440" }
      - { series: 'raftbank_node_disk_size_bytes{node="n1"}', values: "100e9x1440" }
      - { series: 'raftbank_node_syncs_total{node="n1"}', values: "0+7x1440" }
      - { series: 'raftbank_node_sync_seconds{node="n1",quantile="0.5"}', values: "0.002x1440" }
      - { series: 'raftbank_node_relay_connected{node="n1",relay="r"}', values: "1x1440" }
      - { series: 'raftbank_http_answers_total{outcome="committed"}', values: "0+900x1440" }
      - { series: 'raftbank_http_answers_total{outcome="unknown"}', values: "0x1440" }
      - { series: 'raftbank_http_answers_total{outcome="failed"}', values: "0x1440" }
      - { series: 'raftbank_http_certificate_expiry_timestamp_seconds', values: "9e6x1440" }
      - { series: 'raftbank_node_member_clock_offset_seconds{node="n1",member="n2"}', values: "0.02x1440" }
      - { series: 'raftbank_node_member_lag_blocks{node="n1",member="n2",part="voter"}', values: "7x1440" }
      - { series: 'raftbank_node_member_info{node="n1",member="n2",version="raftbankd/0.2.0"}', values: "1x1440" }
      - { series: 'raftbank_node_frames_damaged_total{node="n1",member="n2"}', values: "4x1440" }
      - { series: 'raftbank_relay_faults{socket="r"}', values: "0x1440" }
      - { series: 'raftbank_node_member_reachable{node="n1",member="n1",part="voter"}', values: "1x1440" }
      - { series: 'raftbank_node_member_reachable{node="n1",member="n2",part="voter"}', values: "1x1440" }
      - { series: 'raftbank_node_member_reachable{node="n1",member="n3",part="voter"}', values: "1x1440" }
    promql_expr_test:
      - { expr: &firing 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 30m }
      - { expr: *firing, eval_time: 1d }
  # At once, and without a second alert for the same witness.
  - name: RaftbankWitnessInconsistent
    interval: 1m
    input_series:
      - { series: 'raftbank_http_witnesses_required', values: "1x30" }
      - { series: 'raftbank_http_witness_up{witness="w1"}', values: "1x4 0x25" }
      - { series: 'raftbank_http_witness_inconsistent{witness="w1"}', values: "0x4 1x25" }
      - { series: 'raftbank_http_witness_up{witness="w2"}', values: "1x30" }
    promql_expr_test:
      - { expr: *firing, eval_time: 4m }
      - expr: *firing
        eval_time: 5m
        exp_samples:
          - { labels: '{alertname="RaftbankWitnessInconsistent"}', value: 1 }
      - expr: *firing
        eval_time: 30m
        exp_samples:
          - { labels: '{alertname="RaftbankWitnessInconsistent"}', value: 1 }
  # w1 restarts, then dies. w2 is slow, but still cosigns.
  - name: RaftbankWitnessFails
    interval: 1m
    input_series:
      - { series: 'raftbank_http_witnesses_required', values: "1x30" }
      - { series: 'raftbank_http_witness_up{witness="w1"}', values: "1 0x3 1x4 0x20" }
      - { series: 'raftbank_http_witness_up{witness="w2"}', values: "1x30" }
      - { series: 'raftbank_http_witness_latency_seconds{witness="w2"}', values: "0.1x14 7x15" }
    promql_expr_test:
      - { expr: *firing, eval_time: 15m }
      - expr: *firing
        eval_time: 21m
        exp_samples:
          - { labels: '{alertname="RaftbankWitnessFails"}', value: 1 }
      - expr: *firing
        eval_time: 30m
        exp_samples:
          - { labels: '{alertname="RaftbankWitnessFails"}', value: 2 }
  # Both witnesses are required.
  - name: RaftbankWitnessesTooFew
    interval: 1m
    input_series:
      - { series: 'raftbank_http_witnesses_required', values: "2x30" }
      - { series: 'raftbank_http_witness_up{witness="w1"}', values: "1x4 0x25" }
      - { series: 'raftbank_http_witness_up{witness="w2"}', values: "1x30" }
    promql_expr_test:
      - { expr: *firing, eval_time: 10m }
      - expr: *firing
        eval_time: 20m
        exp_samples:
          - { labels: '{alertname="RaftbankWitnessFails"}', value: 1 }
          - { labels: '{alertname="RaftbankWitnessesTooFew"}', value: 1 }
  # An election is over sooner.
  - name: RaftbankNoLeader
    interval: 1m
    input_series:
      - { series: 'raftbank_node_has_leader{node="n1"}', values: "1 1 0 1 0 0 0 0" }
      - { series: 'raftbank_node_has_leader{node="n2"}', values: "1 1 0 1 0 0 0 0" }
    promql_expr_test:
      - { expr: *firing, eval_time: 3m }
      - { expr: *firing, eval_time: 6m, exp_samples: [{ labels: '{alertname="RaftbankNoLeader"}', value: 1 }] }
  # n2 is busy, n3 idle.
  - name: RaftbankStandsStill
    interval: 1m
    input_series:
      - { series: 'raftbank_node_pending_requests{node="n1"}', values: "0 0 2 2 2 2 2" }
      - { series: 'raftbank_node_pending_requests{node="n2"}', values: "2x9" }
      - { series: 'raftbank_node_pending_requests{node="n3"}', values: "0x9" }
      - { series: 'raftbank_node_height{node="n1"}', values: "50x9" }
      - { series: 'raftbank_node_height{node="n2"}', values: "50+1x9" }
      - { series: 'raftbank_node_height{node="n3"}', values: "50x9" }
    promql_expr_test:
      - { expr: *firing, eval_time: 4m }
      - { expr: *firing, eval_time: 5m, exp_samples: [{ labels: '{alertname="RaftbankStandsStill"}', value: 1 }] }
  # Other findings are told elsewhere.
  - name: RaftbankBooksDiffer
    interval: 1m
    input_series:
      - { series: 'raftbank_node_finding{node="n1",check="cluster.disputed",level="problem"}', values: "_ 1 1" }
      - { series: 'raftbank_node_finding{node="n2",check="cluster.leader",level="problem"}', values: "1x9" }
    promql_expr_test:
      - { expr: *firing, eval_time: 0m }
      - { expr: *firing, eval_time: 1m, exp_samples: [{ labels: '{alertname="RaftbankBooksDiffer"}', value: 1 }] }
  # The node restarts, and is later cleared.
  - name: RaftbankForked
    interval: 1m
    input_series:
      - { series: 'raftbank_node_finding{node="n1",check="cluster.forked",level="problem"}', values: "_ 1 stale _ 1 1 stale" }
    promql_expr_test:
      - { expr: *firing, eval_time: 0m }
      - { expr: *firing, eval_time: 1m, exp_samples: [{ labels: '{alertname="RaftbankForked"}', value: 1 }] }
      - { expr: *firing, eval_time: 3m, exp_samples: [{ labels: '{alertname="RaftbankForked"}', value: 1 }] }
      - { expr: *firing, eval_time: 12m }
  # A revocation with a quorum is pending for a moment.
  - name: RaftbankRevocationPending
    interval: 1m
    input_series:
      - { series: 'raftbank_http_revocations_pending{instance="a"}', values: "1 0 1 1 1 0" }
    promql_expr_test:
      - { expr: *firing, eval_time: 0m }
      - { expr: *firing, eval_time: 4m, exp_samples: [{ labels: '{alertname="RaftbankRevocationPending"}', value: 1 }] }
      - { expr: *firing, eval_time: 5m }
  # n1 has little in bytes, n2 in parts; n3 has room.
  - name: RaftbankDiskFull
    interval: 1m
    input_series:
      - { series: 'raftbank_node_disk_free_bytes{node="n1"}', values: "5e8x9" }
      - { series: 'raftbank_node_disk_free_bytes{node="n2"}', values: "4e9x9" }
      - { series: 'raftbank_node_disk_free_bytes{node="n3"}', values: "6e9x9" }
      - { series: 'raftbank_node_disk_size_bytes{node="n1"}', values: "2e9x9" }
      - { series: 'raftbank_node_disk_size_bytes{node="n2"}', values: "100e9x9" }
      - { series: 'raftbank_node_disk_size_bytes{node="n3"}', values: "100e9x9" }
    promql_expr_test:
      - { expr: *firing, eval_time: 4m }
      - { expr: *firing, eval_time: 6m, exp_samples: [{ labels: '{alertname="RaftbankDiskFull"}', value: 2 }] }
  # Of three, one is gone.
  - name: RaftbankMajorityAtRisk
    interval: 1m
    input_series:
      - { series: 'raftbank_node_member_reachable{node="n1",member="n1",part="voter"}', values: "1x9" }
      - { series: 'raftbank_node_member_reachable{node="n1",member="n2",part="voter"}', values: "1x9" }
      - { series: 'raftbank_node_member_reachable{node="n1",member="n3",part="voter"}', values: "1 1 0x7" }
      - { series: 'raftbank_node_member_reachable{node="n1",member="n4",part="learner"}', values: "0x9" }
      - { series: 'raftbank_node_has_leader{node="n1"}', values: "1x9" }
    promql_expr_test:
      - { expr: *firing, eval_time: 3m }
      - { expr: *firing, eval_time: 5m, exp_samples: [{ labels: '{alertname="RaftbankMajorityAtRisk"}', value: 1 }] }
  - name: "RaftbankMajorityAtRisk, for a voter that is reachable but stores nothing"
    interval: 1m
    input_series:
      - { series: 'raftbank_node_member_reachable{node="n1",member="n1",part="voter"}', values: "1x9" }
      - { series: 'raftbank_node_member_reachable{node="n1",member="n2",part="voter"}', values: "1x9" }
      - { series: 'raftbank_node_member_reachable{node="n1",member="n3",part="voter"}', values: "1x9" }
      - { series: 'raftbank_node_member_working{node="n1",member="n1",part="voter"}', values: "1x9" }
      - { series: 'raftbank_node_member_working{node="n1",member="n2",part="voter"}', values: "1x9" }
      - { series: 'raftbank_node_member_working{node="n1",member="n3",part="voter"}', values: "1 1 0x7" }
      - { series: 'raftbank_node_has_leader{node="n1"}', values: "1x9" }
    promql_expr_test:
      - { expr: *firing, eval_time: 3m }
      - { expr: *firing, eval_time: 5m, exp_samples: [{ labels: '{alertname="RaftbankMajorityAtRisk"}', value: 1 }] }
  # The lost n3 is removed after four minutes, and its successor is still catching up.
  - name: "RaftbankMajorityAtRisk, during a repair"
    interval: 1m
    input_series:
      - { series: 'raftbank_node_member_reachable{node="n1",member="n1",part="voter"}', values: "1x9" }
      - { series: 'raftbank_node_member_reachable{node="n1",member="n2",part="voter"}', values: "1x9" }
      - { series: 'raftbank_node_member_reachable{node="n1",member="n3",part="voter"}', values: "0x3 stale" }
      - { series: 'raftbank_node_member_reachable{node="n1",member="n3",part="joining"}', values: "_x4 1x5" }
      - { series: 'raftbank_node_has_leader{node="n1"}', values: "1x9" }
    promql_expr_test:
      - { expr: *firing, eval_time: 5m, exp_samples: [{ labels: '{alertname="RaftbankMajorityAtRisk"}', value: 1 }] }
  - name: "RaftbankMajorityAtRisk, not for a cluster of one"
    interval: 1m
    input_series:
      - { series: 'raftbank_node_member_reachable{node="n1",member="n1",part="voter"}', values: "1x9" }
      - { series: 'raftbank_node_has_leader{node="n1"}', values: "1x9" }
    promql_expr_test:
      - { expr: *firing, eval_time: 9m }
  # Of five, one is gone; and a learner has no vote.
  - name: "RaftbankMajorityAtRisk, not yet"
    interval: 1m
    input_series:
      - { series: 'raftbank_node_member_reachable{node="n1",member="n1",part="voter"}', values: "1x9" }
      - { series: 'raftbank_node_member_reachable{node="n1",member="n2",part="voter"}', values: "1x9" }
      - { series: 'raftbank_node_member_reachable{node="n1",member="n3",part="voter"}', values: "1x9" }
      - { series: 'raftbank_node_member_reachable{node="n1",member="n4",part="voter"}', values: "1x9" }
      - { series: 'raftbank_node_member_reachable{node="n1",member="n5",part="voter"}', values: "0x9" }
      - { series: 'raftbank_node_member_reachable{node="n1",member="n6",part="learner"}', values: "0x9" }
      - { series: 'raftbank_node_has_leader{node="n1"}', values: "1x9" }
    promql_expr_test:
      - { expr: *firing, eval_time: 9m }
  # n2 was only started again.
  - name: RaftbankNodeDown
    interval: 1m
    input_series:
      - { series: 'raftbank_node_up{socket="a"}', values: "1 0 0 0 0" }
      - { series: 'raftbank_node_up{socket="b"}', values: "1 0 1 1 1" }
    promql_expr_test:
      - { expr: *firing, eval_time: 1m }
      - { expr: *firing, eval_time: 3m, exp_samples: [{ labels: '{alertname="RaftbankNodeDown"}', value: 1 }] }
  # n2 has a leader.
  - name: RaftbankNodeCutOff
    interval: 1m
    input_series:
      - { series: 'raftbank_node_has_leader{node="n1"}', values: "1 0 0 0 0" }
      - { series: 'raftbank_node_has_leader{node="n2"}', values: "1x9" }
    promql_expr_test:
      - { expr: *firing, eval_time: 1m }
      - { expr: *firing, eval_time: 3m, exp_samples: [{ labels: '{alertname="RaftbankNodeCutOff"}', value: 1 }] }
  # n2 lags, as two nodes see it. n3 is down, n4 is new, and n5 is nearly there.
  - name: RaftbankMemberLags
    interval: 1m
    input_series:
      - { series: 'raftbank_node_member_lag_blocks{node="n1",member="n2",part="voter"}', values: "101+9x9" }
      - { series: 'raftbank_node_member_lag_blocks{node="n6",member="n2",part="voter"}', values: "101+9x9" }
      - { series: 'raftbank_node_member_lag_blocks{node="n1",member="n3",part="voter"}', values: "900x9" }
      - { series: 'raftbank_node_member_lag_blocks{node="n1",member="n4",part="joining"}', values: "900x9" }
      - { series: 'raftbank_node_member_lag_blocks{node="n1",member="n5",part="learner"}', values: "100x9" }
      - { series: 'raftbank_node_member_reachable{node="n1",member="n2",part="voter"}', values: "1x9" }
      - { series: 'raftbank_node_member_reachable{node="n1",member="n3",part="voter"}', values: "0x9" }
      - { series: 'raftbank_node_member_reachable{node="n1",member="n4",part="joining"}', values: "1x9" }
      - { series: 'raftbank_node_member_reachable{node="n1",member="n5",part="learner"}', values: "1x9" }
      - { series: 'raftbank_node_member_reachable{node="n6",member="n2",part="voter"}', values: "1x9" }
    promql_expr_test:
      - { expr: *firing, eval_time: 4m }
      - { expr: *firing, eval_time: 6m, exp_samples: [{ labels: '{alertname="RaftbankMemberLags"}', value: 1 }] }
  - name: RaftbankMemberLags for a learner that is stuck, but not for one that is catching up
    interval: 1m
    input_series:
      - { series: 'raftbank_node_member_lag_blocks{node="n1",member="n4",part="learner"}', values: "9000-500x9" }
      - { series: 'raftbank_node_member_lag_blocks{node="n1",member="n5",part="learner"}', values: "9000x9" }
      - { series: 'raftbank_node_member_reachable{node="n1",member="n4",part="learner"}', values: "1x9" }
      - { series: 'raftbank_node_member_reachable{node="n1",member="n5",part="learner"}', values: "1x9" }
    promql_expr_test:
      - { expr: *firing, eval_time: 8m, exp_samples: [{ labels: '{alertname="RaftbankMemberLags"}', value: 1 }] }
  # Two nodes have lost one of their relays.
  - name: RaftbankRelayDown
    interval: 1m
    input_series:
      - { series: 'raftbank_node_relay_connected{node="n1",relay="r1"}', values: "1 0 0 0" }
      - { series: 'raftbank_node_relay_connected{node="n2",relay="r1"}', values: "1 0 0 0" }
      - { series: 'raftbank_node_relay_connected{node="n1",relay="r2"}', values: "1 1 1 1" }
      - { series: 'raftbank_node_relay_connected{node="n2",relay="r2"}', values: "1 0 1 1" }
    promql_expr_test:
      - { expr: *firing, eval_time: 1m }
      - { expr: *firing, eval_time: 3m, exp_samples: [{ labels: '{alertname="RaftbankRelayDown"}', value: 1 }] }
  # n1 has lost both.
  - name: RaftbankNodeWithoutRelay
    interval: 1m
    input_series:
      - { series: 'raftbank_node_relay_connected{node="n1",relay="r1"}', values: "1 0 0 0" }
      - { series: 'raftbank_node_relay_connected{node="n2",relay="r1"}', values: "1 1 1 1" }
      - { series: 'raftbank_node_relay_connected{node="n1",relay="r2"}', values: "1 0 0 0" }
      - { series: 'raftbank_node_relay_connected{node="n2",relay="r2"}', values: "1 1 1 1" }
    promql_expr_test:
      - { expr: *firing, eval_time: 1m }
      - { expr: *firing, eval_time: 3m, exp_samples: [{ labels: '{alertname="RaftbankNodeWithoutRelay"}', value: 1 }, { labels: '{alertname="RaftbankRelayDown"}', value: 2 }] }
  # A relay's machine may reboot without it.
  - name: RaftbankTooFewRelays
    interval: 1m
    input_series:
      - { series: 'raftbank_node_finding{node="n1",check="relay.redundancy",level="warning"}', values: "_ 1x8" }
      - { series: 'raftbank_node_finding{node="n4",check="relay.redundancy",level="warning"}', values: "_ 1x8" }
    promql_expr_test:
      - { expr: *firing, eval_time: 4m }
      - { expr: *firing, eval_time: 8m, exp_samples: [{ labels: '{alertname="RaftbankTooFewRelays"}', value: 1 }] }
  # One alert, however many nodes report the relay.
  - name: RaftbankRelayStale
    interval: 1m
    input_series:
      - { series: 'raftbank_node_finding{node="n1",check="relay.members",level="warning"}', values: "_ 1x5" }
      - { series: 'raftbank_node_finding{node="n4",check="relay.members",level="problem"}', values: "_ 1x5" }
    promql_expr_test:
      - { expr: *firing, eval_time: 1m }
      - { expr: *firing, eval_time: 5m, exp_samples: [{ labels: '{alertname="RaftbankRelayStale"}', value: 1 }] }
  # RaftbankNodeReports does not repeat it.
  - name: RaftbankRelaySecretWrong
    interval: 1m
    input_series:
      - { series: 'raftbank_node_finding{node="n1",check="relay.secret",level="problem"}', values: "_ 1x5" }
    promql_expr_test:
      - { expr: *firing, eval_time: 1m }
      - { expr: *firing, eval_time: 5m, exp_samples: [{ labels: '{alertname="RaftbankRelaySecretWrong"}', value: 1 }] }
  # A relay refuses a node.
  - name: RaftbankClusterSplit
    interval: 1m
    input_series:
      - { series: 'raftbank_node_finding{node="n1",check="relay.cluster",level="problem"}', values: "_ 1x5" }
    promql_expr_test:
      - { expr: *firing, eval_time: 1m }
      - { expr: *firing, eval_time: 5m, exp_samples: [{ labels: '{alertname="RaftbankClusterSplit"}', value: 1 }] }
  # The old cluster runs again after a recovery.
  - name: RaftbankClusterSplit
    interval: 1m
    input_series:
      - { series: 'raftbank_node_finding{node="n1",check="cluster.split",level="problem"}', values: "_ 1x5" }
    promql_expr_test:
      - { expr: *firing, eval_time: 1m }
      - { expr: *firing, eval_time: 5m, exp_samples: [{ labels: '{alertname="RaftbankClusterSplit"}', value: 1 }] }
  # A gateway was not restarted after --refound.
  - name: RaftbankClusterSplit
    interval: 1m
    input_series:
      - { series: 'raftbank_node_other_cluster{node="n1"}', values: "0 1x5" }
    promql_expr_test:
      - { expr: *firing, eval_time: 1m }
      - { expr: *firing, eval_time: 5m, exp_samples: [{ labels: '{alertname="RaftbankClusterSplit"}', value: 1 }] }
  # The two clusters share neither a relay nor a gateway.
  - name: RaftbankClusterSplit
    interval: 1m
    input_series:
      - { series: 'raftbank_node_info{node="n1",bank="new"}', values: "_ 1x5" }
      - { series: 'raftbank_node_info{node="n2",bank="old"}', values: "1x6" }
    promql_expr_test:
      - { expr: *firing, eval_time: 1m }
      - { expr: *firing, eval_time: 5m, exp_samples: [{ labels: '{alertname="RaftbankClusterSplit"}', value: 1 }] }
  # n1 loses 10 MB a minute, n2 a tenth of that. After an hour it is too early to say.
  - name: RaftbankDiskFills
    interval: 1m
    input_series:
      - { series: 'raftbank_node_disk_free_bytes{node="n1"}', values: "50e9-1e7x600" }
      - { series: 'raftbank_node_disk_free_bytes{node="n2"}', values: "50e9-1e6x600" }
      - { series: 'raftbank_node_disk_size_bytes{node="n1"}', values: "100e9x600" }
      - { series: 'raftbank_node_disk_size_bytes{node="n2"}', values: "100e9x600" }
    promql_expr_test:
      - { expr: *firing, eval_time: 1h }
      - { expr: *firing, eval_time: 4h, exp_samples: [{ labels: '{alertname="RaftbankDiskFills"}', value: 1 }] }
  # n2 is quick enough. n3 was slow, and has had nothing to do since.
  - name: RaftbankSyncsSlow
    interval: 1m
    input_series:
      - { series: 'raftbank_node_sync_seconds{node="n1",quantile="0.5"}', values: "0.08x20" }
      - { series: 'raftbank_node_sync_seconds{node="n2",quantile="0.5"}', values: "0.04x20" }
      - { series: 'raftbank_node_sync_seconds{node="n3",quantile="0.5"}', values: "0.08x20" }
      - { series: 'raftbank_node_syncs_total{node="n1"}', values: "0+5x20" }
      - { series: 'raftbank_node_syncs_total{node="n2"}', values: "0+5x20" }
      - { series: 'raftbank_node_syncs_total{node="n3"}', values: "70x20" }
    promql_expr_test:
      - { expr: *firing, eval_time: 9m }
      - { expr: *firing, eval_time: 15m, exp_samples: [{ labels: '{alertname="RaftbankSyncsSlow"}', value: 1 }] }
    alert_rule_test:
      - alertname: RaftbankSyncsSlow
        eval_time: 15m
        exp_alerts:
          - exp_labels: { severity: "warning", node: "n1", quantile: "0.5" }
            exp_annotations:
              summary: The disk of n1 is slow
              description: Median fsync latency is 80ms. Every payment waits for an fsync.
              runbook: docs/guide/alerts.md#raftbanksyncsslow
  # n2 has much to do, and does it.
  - name: RaftbankQueueGrows
    interval: 1m
    input_series:
      - { series: 'raftbank_node_pending_requests{node="n1"}', values: "490+20x30" }
      - { series: 'raftbank_node_pending_requests{node="n2"}', values: "900x30" }
      - { series: 'raftbank_node_height{node="n1"}', values: "0+9x30" }
      - { series: 'raftbank_node_height{node="n2"}', values: "0+9x30" }
    promql_expr_test:
      - { expr: *firing, eval_time: 9m }
      - { expr: *firing, eval_time: 20m, exp_samples: [{ labels: '{alertname="RaftbankQueueGrows"}', value: 1 }] }
  # Two or three happen when a leader dies.
  - name: RaftbankOutcomesUnknown
    interval: 1m
    input_series:
      - { series: 'raftbank_http_answers_total{outcome="unknown"}', values: "0 3 3 3 3 40 40 40" }
      - { series: 'raftbank_http_answers_total{outcome="not_executed"}', values: "0+90x9" }
    promql_expr_test:
      - { expr: *firing, eval_time: 4m }
      - { expr: *firing, eval_time: 7m, exp_samples: [{ labels: '{alertname="RaftbankOutcomesUnknown"}', value: 1 }] }
  # One answer is enough. What is refused is no failure.
  - name: RaftbankGatewayFails
    interval: 1m
    input_series:
      - { series: 'raftbank_http_answers_total{outcome="failed"}', values: "0 0 0 1 1" }
      - { series: 'raftbank_http_answers_total{outcome="refused"}', values: "0+9x9" }
    promql_expr_test:
      - { expr: *firing, eval_time: 2m }
      - { expr: *firing, eval_time: 4m, exp_samples: [{ labels: '{alertname="RaftbankGatewayFails"}', value: 1 }] }
  # Other jobs are not ours.
  - name: RaftbankGatewayDown
    interval: 1m
    input_series:
      - { series: 'up{job="raftbank",instance="a"}', values: "1 0x5" }
      - { series: 'up{job="raftbank",instance="b"}', values: "1 0 0 1 1 1" }
      - { series: 'up{job="other"}', values: "0x9" }
    promql_expr_test:
      - { expr: *firing, eval_time: 2m }
      - { expr: *firing, eval_time: 4m, exp_samples: [{ labels: '{alertname="RaftbankGatewayDown"}', value: 1 }] }
  # a has 13 days left at first, b 15; c has no certificate.
  - name: RaftbankCertificateEnds
    interval: 1m
    input_series:
      - { series: 'raftbank_http_certificate_expiry_timestamp_seconds{instance="a"}', values: "1123200x9" }
      - { series: 'raftbank_http_certificate_expiry_timestamp_seconds{instance="b"}', values: "1296000x9" }
      - { series: 'raftbank_http_certificate_expiry_timestamp_seconds{instance="c"}', values: "0x9" }
    promql_expr_test:
      - { expr: *firing, eval_time: 1m, exp_samples: [{ labels: '{alertname="RaftbankCertificateEnds"}', value: 1 }] }
    alert_rule_test:
      - alertname: RaftbankCertificateEnds
        eval_time: 1m
        exp_alerts:
          - exp_labels: { severity: "warning", instance: "a" }
            exp_annotations:
              summary: The certificate of a expires soon
              description: It has 12d 23h 59m 0s left. Clients cannot connect once it expires.
              runbook: docs/guide/alerts.md#raftbankcertificateends
  - name: RaftbankTokensUnreadable
    interval: 1m
    input_series:
      - { series: 'raftbank_http_tokens_file_ok{instance="a"}', values: "1 0 0 0 1" }
    promql_expr_test:
      - { expr: *firing, eval_time: 1m }
      - { expr: *firing, eval_time: 3m, exp_samples: [{ labels: '{alertname="RaftbankTokensUnreadable"}', value: 1 }] }
      - { expr: *firing, eval_time: 4m }
  # The clock of n3 is five seconds ahead. Those of the others are not, though n3 thinks so.
  - name: RaftbankClockOff
    interval: 1m
    input_series:
      - { series: 'raftbank_node_member_clock_offset_seconds{node="n1",member="n1"}', values: "0x20" }
      - { series: 'raftbank_node_member_clock_offset_seconds{node="n1",member="n2"}', values: "0.1x20" }
      - { series: 'raftbank_node_member_clock_offset_seconds{node="n1",member="n3"}', values: "5x20" }
      - { series: 'raftbank_node_member_clock_offset_seconds{node="n2",member="n1"}', values: "-0.1x20" }
      - { series: 'raftbank_node_member_clock_offset_seconds{node="n2",member="n2"}', values: "0x20" }
      - { series: 'raftbank_node_member_clock_offset_seconds{node="n2",member="n3"}', values: "4.9x20" }
      - { series: 'raftbank_node_member_clock_offset_seconds{node="n3",member="n1"}', values: "-5x20" }
      - { series: 'raftbank_node_member_clock_offset_seconds{node="n3",member="n2"}', values: "-4.9x20" }
      - { series: 'raftbank_node_member_clock_offset_seconds{node="n3",member="n3"}', values: "0x20" }
    promql_expr_test:
      - { expr: *firing, eval_time: 9m }
      - { expr: *firing, eval_time: 11m, exp_samples: [{ labels: '{alertname="RaftbankClockOff"}', value: 1 }] }
  # n1 starts again each minute. n2 was upgraded.
  - name: RaftbankRestarts
    interval: 1m
    input_series:
      - { series: 'raftbank_node_uptime_seconds{instance="m1",node="n1"}', values: "900 9 8 7 6 6 6" }
      - { series: 'raftbank_node_uptime_seconds{node="n2"}', values: "900 9 69 129 189 249 309" }
      - { series: 'raftbank_relay_uptime_seconds{socket="r"}', values: "900+60x6" }
      - { series: 'process_start_time_seconds{job="raftbank"}', values: "7x6" }
    promql_expr_test:
      - { expr: *firing, eval_time: 2m }
      - { expr: *firing, eval_time: 5m, exp_samples: [{ labels: '{alertname="RaftbankRestarts"}', value: 1 }] }
    alert_rule_test:
      - alertname: RaftbankRestarts
        eval_time: 5m
        exp_alerts:
          - exp_labels: { severity: "warning", instance: "m1", node: "n1" }
            exp_annotations:
              summary: A raftbank process on m1 keeps restarting
              description: n1 restarted 4 times within 15 minutes.
              runbook: docs/guide/alerts.md#raftbankrestarts
  # As the nodes see it together, these are six. One is nothing.
  - name: RaftbankElections
    interval: 1m
    input_series:
      - { series: 'raftbank_node_term{node="n1"}', values: "1 2 2 2 3 4 5 6 7 7" }
      - { series: 'raftbank_node_term{node="n2"}', values: "1 2 2 2 3 4 5 6 7 7" }
    promql_expr_test:
      - { expr: *firing, eval_time: 3m }
      - { expr: *firing, eval_time: 9m, exp_samples: [{ labels: '{alertname="RaftbankElections"}', value: 1 }] }
  # n3 was damaged long ago.
  - name: RaftbankFramesDamaged
    interval: 1m
    input_series:
      - { series: 'raftbank_node_frames_damaged_total{node="n1",member="n2"}', values: "0 0 0 2 2" }
      - { series: 'raftbank_node_frames_damaged_total{node="n1",member="n3"}', values: "8x9" }
    promql_expr_test:
      - { expr: *firing, eval_time: 2m }
      - { expr: *firing, eval_time: 4m, exp_samples: [{ labels: '{alertname="RaftbankFramesDamaged"}', value: 1 }] }
  # What has an alert of its own, and what is no problem, is left out.
  - name: RaftbankNodeReports
    interval: 1m
    input_series:
      - { series: 'raftbank_node_finding{node="n1",check="cluster.removed",level="problem"}', values: "1x9" }
      - { series: 'raftbank_node_finding{node="n1",check="cluster.majority",level="problem"}', values: "1x9" }
      - { series: 'raftbank_node_finding{node="n1",check="relay.link",level="problem"}', values: "1x9" }
      - { series: 'raftbank_node_finding{node="n1",check="cluster.behind",level="note"}', values: "1x9" }
    promql_expr_test:
      - { expr: *firing, eval_time: 1m }
      - { expr: *firing, eval_time: 3m, exp_samples: [{ labels: '{alertname="RaftbankNodeReports"}', value: 1 }] }
  # Old copies and duplicates of a member have no alert of their own.
  - name: RaftbankNodeReports
    interval: 1m
    input_series:
      - { series: 'raftbank_node_finding{node="n1",check="cluster.copy",level="problem"}', values: "1x9" }
      - { series: 'raftbank_node_finding{node="n3",check="node.copy",level="problem"}', values: "1x9" }
    promql_expr_test:
      - { expr: *firing, eval_time: 3m, exp_samples: [{ labels: '{alertname="RaftbankNodeReports"}', value: 2 }] }
  # One sample is enough, and RaftbankNodeReports does not repeat it.
  - name: RaftbankDiskStalled
    interval: 1m
    input_series:
      - { series: 'raftbank_node_finding{node="n1",check="disk.sync",level="problem"}', values: "_ 1x5" }
    promql_expr_test:
      - { expr: *firing, eval_time: 0m }
      - { expr: *firing, eval_time: 1m, exp_samples: [{ labels: '{alertname="RaftbankDiskStalled"}', value: 1 }] }
      - { expr: *firing, eval_time: 5m, exp_samples: [{ labels: '{alertname="RaftbankDiskStalled"}', value: 1 }] }
  # Every node reports it, and one alert results.
  - name: RaftbankLedgerTimeAhead
    interval: 1m
    input_series:
      - { series: 'raftbank_node_finding{node="n1",check="clock.block_time",level="problem"}', values: "1x9" }
      - { series: 'raftbank_node_finding{node="n2",check="clock.block_time",level="problem"}', values: "1x9" }
    promql_expr_test:
      - { expr: *firing, eval_time: 1m }
      - { expr: *firing, eval_time: 3m, exp_samples: [{ labels: '{alertname="RaftbankLedgerTimeAhead"}', value: 1 }] }
  # A short drill is nobody's business.
  - name: RaftbankFaultsSet
    interval: 1m
    input_series:
      - { series: 'raftbank_relay_faults{socket="r1"}', values: "1x40" }
      - { series: 'raftbank_relay_faults{socket="r2"}', values: "1x20 0x20" }
      - { series: 'raftbank_node_finding{node="n3",check="relay.faults",level="warning"}', values: "1x40" }
    promql_expr_test:
      - { expr: *firing, eval_time: 29m }
      - { expr: *firing, eval_time: 31m, exp_samples: [{ labels: '{alertname="RaftbankFaultsSet"}', value: 2 }] }
  # An upgrade takes less than six hours.
  - name: RaftbankVersionsMixed
    interval: 1m
    input_series:
      - { series: 'raftbank_node_member_info{node="n1",member="n1",version="raftbankd/0.3.0"}', values: "1x400" }
      - { series: 'raftbank_node_member_info{node="n1",member="n2",version="raftbankd/0.2.0"}', values: "1x400" }
      - { series: 'raftbank_node_member_info{node="n1",member="n3",version="raftbankd/0.2.0"}', values: "1x400" }
    promql_expr_test:
      - { expr: *firing, eval_time: 5h }
      - { expr: *firing, eval_time: 6h1m, exp_samples: [{ labels: '{alertname="RaftbankVersionsMixed"}', value: 1 }] }
  # n1 never finishes a scrub, n2 scrubs all the time, and n3 finishes a late one after seven hours.
  - name: RaftbankScrubOverdue
    interval: 1m
    input_series:
      - { series: 'raftbank_node_scrub_interval_seconds{node="n1"}', values: "3600x500" }
      - { series: 'raftbank_node_scrub_interval_seconds{node="n2"}', values: "3600x500" }
      - { series: 'raftbank_node_scrub_interval_seconds{node="n3"}', values: "3600x500" }
      - { series: 'raftbank_node_scrub_timestamp_seconds{node="n1"}', values: "0x500" }
      - { series: 'raftbank_node_scrub_timestamp_seconds{node="n2"}', values: "0+60x500" }
      - { series: 'raftbank_node_scrub_timestamp_seconds{node="n3"}', values: "0x419 25200x80" }
    promql_expr_test:
      - { expr: *firing, eval_time: 7h59m }
      - { expr: *firing, eval_time: 8h2m, exp_samples: [{ labels: '{alertname="RaftbankScrubOverdue"}', value: 1 }] }
  # n1 takes no backups. n2 takes its last one after ten hours.
  - name: RaftbankBackupOverdue
    interval: 1m
    input_series:
      - { series: 'raftbank_node_backup_timestamp_seconds{job="raftbank", node="n1"}', values: "0x2400" }
      - { series: 'raftbank_node_backup_timestamp_seconds{job="raftbank", node="n2"}', values: "0+60x599 36000x1800" }
    promql_expr_test:
      - { expr: *firing, eval_time: 36h4m }
      - { expr: *firing, eval_time: 36h7m, exp_samples: [{ labels: '{alertname="RaftbankBackupOverdue"}', value: 1 }] }
  # Every machine loses power, and one comes back.
  - name: RaftbankClusterDown
    interval: 1m
    input_series:
      - { series: 'up{job="raftbank",instance="a"}', values: "1 0x9 1x5" }
      - { series: 'up{job="raftbank",instance="b"}', values: "1 0x15" }
      - { series: 'raftbank_node_has_leader{job="raftbank",node="n1"}', values: "1 stale" }
    promql_expr_test:
      - { expr: *firing, eval_time: 2m }
      - { expr: *firing, eval_time: 4m, exp_samples: [{ labels: '{alertname="RaftbankClusterDown"}', value: 1 }, { labels: '{alertname="RaftbankGatewayDown"}', value: 2 }] }
      - { expr: *firing, eval_time: 12m, exp_samples: [{ labels: '{alertname="RaftbankGatewayDown"}', value: 1 }] }
    alert_rule_test:
      - alertname: RaftbankClusterDown
        eval_time: 4m
        exp_alerts:
          - exp_labels: { severity: "critical", job: "raftbank" }
            exp_annotations:
              summary: No machine of the cluster responds
              description: Prometheus cannot scrape any gateway. Payments are probably failing, and nothing is monitored.
              runbook: docs/guide/alerts.md#raftbankclusterdown
  # Service discovery drops the targets for over a day.
  - name: RaftbankClusterDown
    interval: 1m
    input_series:
      - { series: 'up{job="raftbank",instance="a"}', values: "1 stale _x1500 1x9" }
      - { series: 'up{job="raftbank",instance="b"}', values: "1 stale" }
      - { series: 'up{job="other"}', values: "1x1520" }
    promql_expr_test:
      - { expr: *firing, eval_time: 2m }
      - { expr: *firing, eval_time: 4m, exp_samples: [{ labels: '{alertname="RaftbankClusterDown"}', value: 1 }] }
      - { expr: *firing, eval_time: 25h, exp_samples: [{ labels: '{alertname="RaftbankClusterDown"}', value: 1 }] }
      - { expr: *firing, eval_time: 25h5m }
  # n1 fails once and is repaired. n2 fails, and is then retired from taking backups.
  - name: RaftbankBackupVerificationFailed
    interval: 5m
    input_series:
      - { series: 'raftbank_node_backup_verification_failed{job="raftbank",node="n1"}', values: "0 1 0x900" }
      - { series: 'raftbank_node_backup_verification_timestamp_seconds{job="raftbank",node="n1"}', values: "0+300x900" }
      - { series: 'raftbank_node_backup_verification_failed{job="raftbank",node="n2"}', values: "0 1x900" }
      - { series: 'raftbank_node_backup_verification_timestamp_seconds{job="raftbank",node="n2"}', values: "0 300x900" }
    promql_expr_test:
      - { expr: *firing, eval_time: 4m }
      - { expr: *firing, eval_time: 6m, exp_samples: [{ labels: '{alertname="RaftbankBackupVerificationFailed"}', value: 2 }] }
      - { expr: *firing, eval_time: 71h, exp_samples: [{ labels: '{alertname="RaftbankBackupVerificationFailed"}', value: 1 }] }
      - { expr: *firing, eval_time: 73h }
  # n1 stops verifying and n2 goes on. n3 takes no backups. n4 takes its first after 50 hours, and never verifies.
  - name: RaftbankBackupVerificationOverdue
    interval: 5m
    input_series:
      - { series: 'raftbank_node_backup_timestamp_seconds{job="raftbank",node="n1"}', values: "1+300x930" }
      - { series: 'raftbank_node_backup_verification_timestamp_seconds{job="raftbank",node="n1"}', values: "1x930" }
      - { series: 'raftbank_node_backup_timestamp_seconds{job="raftbank",node="n2"}', values: "1+300x930" }
      - { series: 'raftbank_node_backup_verification_timestamp_seconds{job="raftbank",node="n2"}', values: "1+300x930" }
      - { series: 'raftbank_node_backup_timestamp_seconds{job="raftbank",node="n3"}', values: "0x930" }
      - { series: 'raftbank_node_backup_verification_timestamp_seconds{job="raftbank",node="n3"}', values: "0x930" }
      - { series: 'raftbank_node_backup_timestamp_seconds{job="raftbank",node="n4"}', values: "0x599 180000+300x330" }
      - { series: 'raftbank_node_backup_verification_timestamp_seconds{job="raftbank",node="n4"}', values: "0x930" }
    promql_expr_test:
      - { expr: *firing, eval_time: 71h59m }
      - { expr: *firing, eval_time: 72h2m, exp_samples: [{ labels: '{alertname="RaftbankBackupVerificationOverdue"}', value: 1 }] }
      - { expr: *firing, eval_time: 76h2m, exp_samples: [{ labels: '{alertname="RaftbankBackupVerificationOverdue"}', value: 2 }] }
  # Seven machines are upgraded in turn, each while it leads. Then the leadership is moved back.
  - name: a rolling upgrade
    interval: 1m
    input_series:
      - { series: 'up{job="raftbank",instance="m1"}', values: "1x1 0 1x27" }
      - { series: 'raftbank_node_uptime_seconds{job="raftbank",node="n1"}', values: "9000+60x1 stale 30+60x27" }
      - { series: 'up{job="raftbank",instance="m2"}', values: "1x3 0 1x25" }
      - { series: 'raftbank_node_uptime_seconds{job="raftbank",node="n2"}', values: "9000+60x3 stale 30+60x25" }
      - { series: 'up{job="raftbank",instance="m3"}', values: "1x5 0 1x23" }
      - { series: 'raftbank_node_uptime_seconds{job="raftbank",node="n3"}', values: "9000+60x5 stale 30+60x23" }
      - { series: 'up{job="raftbank",instance="m4"}', values: "1x7 0 1x21" }
      - { series: 'raftbank_node_uptime_seconds{job="raftbank",node="n4"}', values: "9000+60x7 stale 30+60x21" }
      - { series: 'up{job="raftbank",instance="m5"}', values: "1x9 0 1x19" }
      - { series: 'raftbank_node_uptime_seconds{job="raftbank",node="n5"}', values: "9000+60x9 stale 30+60x19" }
      - { series: 'up{job="raftbank",instance="m6"}', values: "1x11 0 1x17" }
      - { series: 'raftbank_node_uptime_seconds{job="raftbank",node="n6"}', values: "9000+60x11 stale 30+60x17" }
      - { series: 'up{job="raftbank",instance="m7"}', values: "1x13 0 1x15" }
      - { series: 'raftbank_node_uptime_seconds{job="raftbank",node="n7"}', values: "9000+60x13 stale 30+60x15" }
      - { series: 'raftbank_node_term{job="raftbank",node="n1"}', values: "1 1 2 2 3 3 4 4 5 5 6 6 7 7 8 8 9x14" }
      - { series: 'raftbank_node_has_leader{job="raftbank",node="n1"}', values: "1 1 stale 1 0 1x25" }
      - { series: 'raftbank_node_up{job="raftbank",socket="a"}', values: "1 1 0 1x27" }
      - { series: 'raftbank_node_member_info{job="raftbank",node="n1",member="n7",version="old"}', values: "1x14 stale" }
      - { series: 'raftbank_node_member_info{job="raftbank",node="n1",member="n1",version="new"}', values: "_x3 1x27" }
    promql_expr_test:
      - { expr: 'max_over_time(ALERTS{alertstate="firing"}[30m])', eval_time: 30m }
  # n4 joins and votes, the learner n5 catches up, n3 is removed and stopped, and n2 restarts for a new key.
  - name: membership changes
    interval: 1m
    input_series:
      - { series: 'raftbank_node_has_leader{job="raftbank",node="n1"}', values: "1x30" }
      - { series: 'raftbank_node_has_leader{job="raftbank",node="n4"}', values: "_ _ 0 1x27" }
      - { series: 'raftbank_node_member_reachable{job="raftbank",node="n1",member="n1",part="voter"}', values: "1x30" }
      - { series: 'raftbank_node_member_reachable{job="raftbank",node="n1",member="n2",part="voter"}', values: "1x24 0 1x4" }
      - { series: 'raftbank_node_member_reachable{job="raftbank",node="n1",member="n3",part="voter"}', values: "1x19 stale" }
      - { series: 'raftbank_node_member_reachable{job="raftbank",node="n1",member="n4",part="joining"}', values: "0 0 1x12 stale" }
      - { series: 'raftbank_node_member_lag_blocks{job="raftbank",node="n1",member="n4",part="joining"}', values: "14000-1000x14 stale" }
      - { series: 'raftbank_node_member_reachable{job="raftbank",node="n1",member="n4",part="voter"}', values: "_x15 1x15" }
      - { series: 'raftbank_node_member_reachable{job="raftbank",node="n1",member="n5",part="learner"}', values: "1x30" }
      - { series: 'raftbank_node_member_lag_blocks{job="raftbank",node="n1",member="n5",part="learner"}', values: "30000-1000x30" }
      - { series: 'raftbank_node_finding{job="raftbank",node="n3",check="cluster.removed",level="problem"}', values: "_x20 1 stale" }
      - { series: 'raftbank_node_uptime_seconds{job="raftbank",node="n2"}', values: "9000+60x24 9+60x5" }
    promql_expr_test:
      - { expr: 'max_over_time(ALERTS{alertstate="firing"}[30m])', eval_time: 30m }
  # The node exits after two minutes, and returns when there is room.
  - name: RaftbankDiskFull
    interval: 1m
    input_series:
      - { series: 'raftbank_node_disk_free_bytes{instance="a",node="n1"}', values: "5e4x2 stale _x56 9e9x9" }
      - { series: 'raftbank_node_up{instance="a"}', values: "1x2 0x56 1x9" }
      - { series: 'raftbank_node_up{instance="b"}', values: "1x70" }
    promql_expr_test:
      - expr: *firing
        eval_time: 55m
        exp_samples:
          - { labels: '{alertname="RaftbankDiskFull"}', value: 1 }
          - { labels: '{alertname="RaftbankNodeDown"}', value: 1 }
      - { expr: *firing, eval_time: 62m }
  # Backups every five minutes stop after an hour.
  - name: RaftbankBackupOverdue
    interval: 1m
    input_series:
      - { series: 'raftbank_node_backup_timestamp_seconds{node="n1"}', values: "0+60x59 3600x60" }
      - { series: 'raftbank_node_backup_age_max_seconds{node="n1"}', values: "1500x120" }
    promql_expr_test:
      - { expr: *firing, eval_time: 89m }
      - expr: *firing
        eval_time: 92m
        exp_samples:
          - { labels: '{alertname="RaftbankBackupOverdue"}', value: 1 }
  # A new cluster keeps its two hours, even while its gateway is down.
  - name: RaftbankBackupOverdue
    interval: 1m
    input_series:
      - { series: 'raftbank_node_backup_timestamp_seconds{node="n1"}', values: "_x1800 0x10 stale _x20 0x120" }
    promql_expr_test:
      - { expr: *firing, eval_time: 30h25m }
      - { expr: *firing, eval_time: 32h7m, exp_samples: [{ labels: '{alertname="RaftbankBackupOverdue"}', value: 1 }] }
  # n4 is slow, and n5 stands still.
  - name: RaftbankJoinStalled
    interval: 1m
    input_series:
      - { series: 'raftbank_node_member_height{member="n4",part="joining"}', values: "0+1x20" }
      - { series: 'raftbank_node_member_height{member="n5",part="joining"}', values: "7x14 stale" }
    promql_expr_test:
      - { expr: *firing, eval_time: 9m }
      - expr: *firing
        eval_time: 12m
        exp_samples:
          - { labels: '{alertname="RaftbankJoinStalled"}', value: 1 }
      - { expr: *firing, eval_time: 16m }
  # It ends when the operator has deleted the evidence.
  - name: RaftbankStorageRepaired
    interval: 1m
    input_series:
      - { series: 'raftbank_node_repairs_total{node="n1"}', values: "0 1 1 0" }
    promql_expr_test:
      - { expr: *firing, eval_time: 0m }
      - expr: *firing
        eval_time: 2m
        exp_samples:
          - { labels: '{alertname="RaftbankStorageRepaired"}', value: 1 }
      - { expr: *firing, eval_time: 3m }
