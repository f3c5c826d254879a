# Unit tests for rules.yaml. Run them with `promtool test rules rules.test.yaml`.
# Each test lists all firing alerts, so it also proves that the other alerts stay silent.
rule_files: [rules.yaml]

tests:
  - name: a healthy cluster with a standby is silent, even during a rolling restart
    interval: 1m
    input_series:
      - series: up{job="q",instance="a"}
        values: 1x9 0 1x20
      - series: up{job="q",instance="b"}
        values: 1x30
      - series: up{job="unrelated",instance="x"}
        values: 0x30
      - series: rrmq_info{job="q",instance="a"}
        values: 1x9 stale 1x20
      - series: rrmq_info{job="q",instance="b"}
        values: 1x30
      - series: rrmq_raft_leader{job="q",instance="a"}
        values: 1x9 stale 0x20
      - series: rrmq_raft_leader{job="q",instance="b"}
        values: 0x10 1x20
      - series: rrmq_raft_ready{job="q",instance="a"}
        values: 1x9 stale 1x20
      - series: rrmq_raft_ready{job="q",instance="b"}
        values: 1x30
      - series: rrmq_raft_voters{job="q",instance="b"}
        values: 3x30
      - series: rrmq_raft_leader_changes_total{job="q",instance="b"}
        values: 0x10 3x20
      - series: rrmq_raft_peer_live{job="q",instance="b",peer="1"}
        values: _x11 0 1x20
      - series: rrmq_raft_peer_learner{job="q",instance="b",peer="1"}
        values: _x11 0x20
      - series: rrmq_raft_peer_lag_seconds{job="q",instance="b",peer="1"}
        values: _x11 60 0x20
      - series: rrmq_raft_peer_live{job="q",instance="b",peer="4"}
        values: _x11 0 1x20
      - series: rrmq_raft_peer_learner{job="q",instance="b",peer="4"}
        values: _x11 1x20
      - series: rrmq_raft_peer_lag_seconds{job="q",instance="b",peer="4"}
        values: _x11 9e6 40x20
      - series: rrmq_clock_ahead_seconds{job="q",instance="b",peer="1"}
        values: _x11 8 stale
      - series: rrmq_disk_has_room{job="q",instance="b"}
        values: 1x30
      - series: rrmq_disk_free_bytes{job="q",instance="b"}
        values: 5e9x30
      - series: rrmq_disk_low_bytes{job="q",instance="b"}
        values: 1e9x30
      - series: rrmq_log_sync_max_seconds{job="q",instance="b"}
        values: 0.01x9 2 0.01x20
      - series: rrmq_http_requests_total{job="q",instance="b",status="200"}
        values: 0+6000x30
      - series: rrmq_http_requests_total{job="q",instance="b",status="401"}
        values: 0+1x30
      # The restarted node reports an earlier state until it has caught up.
      - series: rrmq_topic_dead_copies_lost_total{job="q",instance="a",topic="t"}
        values: 7x9 stale 5 7x20
      - series: rrmq_topic_dead_copies_lost_total{job="q",instance="b",topic="t"}
        values: 7x30
      - series: rrmq_schedule_runs_failed_total{job="q",instance="a",reason="paused"}
        values: 2x9 stale 0x20
      - series: process_start_time_seconds{job="q",instance="a"}
        values: -9000x9 stale 630x20
    promql_expr_test:
      - &silent
        expr: count_over_time(ALERTS{alertstate="firing"}[1h])
        eval_time: 30m
        exp_samples: []

  - name: a reminder for tomorrow is not a backlog
    interval: 1m
    input_series:
      # With this series, only the other conditions of RRMQNoConsumers decide a test.
      - &no-worker
        series: rrmq_problems{job="q",instance="a",topic="t",kind="no-worker",severity="critical"}
        values: 1x30
      - series: rrmq_raft_ready{job="q",instance="a"}
        values: 1x30
      - series: rrmq_topic_oldest_ready_age_seconds{job="q",instance="a",topic="t"}
        values: 0x30
      - series: rrmq_topic_available_messages{job="q",instance="a",topic="t"}
        values: 0x30
      - series: rrmq_topic_messages{job="q",instance="a",topic="t",state="leased"}
        values: 0x30
      - series: rrmq_topic_delivered_total{job="q",instance="a",topic="t"}
        values: 5x30
      - series: rrmq_topic_oldest_message_age_seconds{job="q",instance="a",topic="t"}
        values: 0+60x30
    promql_expr_test: [*silent]

  - name: a topic whose consumers keep up is silent
    interval: 1m
    input_series:
      - *no-worker
      - series: rrmq_raft_ready{job="q",instance="a"}
        values: 1x30
      - series: rrmq_topic_oldest_ready_age_seconds{job="q",instance="a",topic="t"}
        values: 2x30
      - series: rrmq_topic_available_messages{job="q",instance="a",topic="t"}
        values: 50x30
      - series: rrmq_topic_messages{job="q",instance="a",topic="t",state="leased"}
        values: 10x30
      - series: rrmq_topic_delivered_total{job="q",instance="a",topic="t"}
        values: 0+600x30
    promql_expr_test: [*silent]

  - name: a paused topic, or one that waits for a limit or a key, is silent
    interval: 1m
    input_series:
      - *no-worker
      - series: rrmq_raft_ready{job="q",instance="a"}
        values: 1x30
      - series: rrmq_topic_oldest_ready_age_seconds{job="q",instance="a",topic="t"}
        values: 0+60x30
      - series: rrmq_topic_available_messages{job="q",instance="a",topic="t"}
        values: 0x30
      - series: rrmq_topic_messages{job="q",instance="a",topic="t",state="leased"}
        values: 0x30
      - series: rrmq_topic_delivered_total{job="q",instance="a",topic="t"}
        values: 5x30
    promql_expr_test: [*silent]

  - name: a backlog that drains at its rate limit is silent unless the leader lists it
    interval: 1m
    input_series:
      - *no-worker
      - series: rrmq_raft_ready{job="q",instance="a"}
        values: 1x30
      - series: rrmq_topic_oldest_ready_age_seconds{job="q",instance="a",topic="t"}
        values: 0+60x30
      - series: rrmq_topic_available_messages{job="q",instance="a",topic="t"}
        values: 3x30
      - series: rrmq_topic_messages{job="q",instance="a",topic="t",state="leased"}
        values: 10x30
      - series: rrmq_topic_delivered_total{job="q",instance="a",topic="t"}
        values: 0+600x30
      - series: rrmq_topic_limited{job="q",instance="a",topic="t"}
        values: 1x30
    promql_expr_test: [*silent]

  - name: a topic that only fans out is silent
    interval: 1m
    input_series:
      - *no-worker
      - series: rrmq_raft_ready{job="q",instance="a"}
        values: 1x30
      - series: rrmq_topic_oldest_ready_age_seconds{job="q",instance="a",topic="t"}
        values: 0+60x30
      - series: rrmq_topic_available_messages{job="q",instance="a",topic="t"}
        values: 9x30
      - series: rrmq_topic_messages{job="q",instance="a",topic="t",state="leased"}
        values: 0x30
      - series: rrmq_topic_delivered_total{job="q",instance="a",topic="t"}
        values: 0x30
      - series: rrmq_topic_copies{job="q",instance="a",topic="t"}
        values: 9x30
    promql_expr_test: [*silent]

  - name: a dead-letter topic is silent
    interval: 1m
    input_series:
      - *no-worker
      - series: rrmq_raft_ready{job="q",instance="a"}
        values: 1x30
      - series: rrmq_topic_oldest_ready_age_seconds{job="q",instance="a",topic="t"}
        values: 0+60x30
      - series: rrmq_topic_available_messages{job="q",instance="a",topic="t"}
        values: 9x30
      - series: rrmq_topic_messages{job="q",instance="a",topic="t",state="leased"}
        values: 0x30
      - series: rrmq_topic_delivered_total{job="q",instance="a",topic="t"}
        values: 5x30
      - series: rrmq_topic_dead_letter_target{job="q",instance="a",topic="t"}
        values: 1x30
    promql_expr_test: [*silent]

  - name: a node that is cut off or far behind does not report a backlog
    interval: 1m
    input_series:
      - *no-worker
      - series: rrmq_raft_ready{job="q",instance="a"}
        values: 1x30
      - series: rrmq_raft_ready{job="q",instance="b"}
        values: 1x30
      - series: rrmq_topic_oldest_ready_age_seconds{job="q",instance="a",topic="t"}
        values: 0x30
      - series: rrmq_topic_available_messages{job="q",instance="a",topic="t"}
        values: 0x30
      - series: rrmq_topic_messages{job="q",instance="a",topic="t",state="leased"}
        values: 0x30
      - series: rrmq_topic_delivered_total{job="q",instance="a",topic="t"}
        values: 5x30
      - series: rrmq_topic_oldest_ready_age_seconds{job="q",instance="b",topic="t"}
        values: 0+60x30
      - series: rrmq_topic_available_messages{job="q",instance="b",topic="t"}
        values: 9x30
      - series: rrmq_topic_messages{job="q",instance="b",topic="t",state="leased"}
        values: 0x30
      - series: rrmq_topic_delivered_total{job="q",instance="b",topic="t"}
        values: 5x30
    promql_expr_test: [*silent]

  - name: a topic without consumers fires, even if another cluster consumes a topic of the same name
    interval: 1m
    input_series:
      - *no-worker
      - series: rrmq_raft_ready{job="q",instance="a"}
        values: 1x30
      - series: rrmq_raft_ready{job="other",instance="a"}
        values: 1x30
      - series: rrmq_topic_oldest_ready_age_seconds{job="q",instance="a",topic="t"}
        values: 0+60x30
      - series: rrmq_topic_available_messages{job="q",instance="a",topic="t"}
        values: 9x30
      - series: rrmq_topic_messages{job="q",instance="a",topic="t",state="leased"}
        values: 0x30
      - series: rrmq_topic_delivered_total{job="q",instance="a",topic="t"}
        values: 5x30
      - series: rrmq_topic_oldest_ready_age_seconds{job="other",instance="a",topic="t"}
        values: 0x30
      - series: rrmq_topic_available_messages{job="other",instance="a",topic="t"}
        values: 0x30
      - series: rrmq_topic_messages{job="other",instance="a",topic="t",state="leased"}
        values: 1x30
      - series: rrmq_topic_delivered_total{job="other",instance="a",topic="t"}
        values: 0+60x30
    promql_expr_test:
      - expr: &firing sum without (alertstate, severity) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - labels: '{alertname="RRMQNoConsumers",job="q",topic="t"}'
            value: 1
    alert_rule_test:
      - alertname: RRMQNoConsumers
        eval_time: 20m
        exp_alerts:
          - exp_labels: { job: q, topic: t, severity: warning }
            exp_annotations:
              summary: No consumer is receiving from topic t, where a message has been ready for 20m 0s.
              description: Run `rrmq workers` and start the topic's workers. If the wait is intended, raise `alerts.maxUnattendedMs`.

  - name: a topic that may be unattended is silent
    interval: 1m
    input_series:
      - series: rrmq_raft_ready{job="q",instance="a"}
        values: 1x30
      - series: rrmq_topic_oldest_ready_age_seconds{job="q",instance="a",topic="t"}
        values: 0+60x30
      - series: rrmq_topic_available_messages{job="q",instance="a",topic="t"}
        values: 9x30
      - series: rrmq_topic_messages{job="q",instance="a",topic="t",state="leased"}
        values: 0x30
      - series: rrmq_topic_delivered_total{job="q",instance="a",topic="t"}
        values: 5x30
    promql_expr_test:
      - expr: *firing
        eval_time: 20m
        exp_samples: []

  - name: a rate-limited source topic whose consumers have stopped fires, even if a node is cut off
    interval: 1m
    input_series:
      - *no-worker
      - series: rrmq_raft_ready{job="q",instance="a"}
        values: 1x30
      - series: rrmq_raft_ready{job="q",instance="b"}
        values: 0x30
      - series: rrmq_topic_oldest_ready_age_seconds{job="q",instance="a",topic="t"}
        values: 0+60x30
      - series: rrmq_topic_available_messages{job="q",instance="a",topic="t"}
        values: 1x30
      - series: rrmq_topic_messages{job="q",instance="a",topic="t",state="leased"}
        values: 0x30
      - series: rrmq_topic_delivered_total{job="q",instance="a",topic="t"}
        values: 5x30
      - series: rrmq_topic_oldest_ready_age_seconds{job="q",instance="b",topic="t"}
        values: 0x30
      - series: rrmq_topic_available_messages{job="q",instance="b",topic="t"}
        values: 0x30
      - series: rrmq_topic_messages{job="q",instance="b",topic="t",state="leased"}
        values: 1x30
      - series: rrmq_topic_delivered_total{job="q",instance="b",topic="t"}
        values: 5x30
      - series: rrmq_topic_limited{job="q",instance="a",topic="t"}
        values: 1x30
      - series: rrmq_topic_copies{job="q",instance="a",topic="t"}
        values: 9x30
    promql_expr_test:
      - expr: *firing
        eval_time: 20m
        exp_samples:
          - labels: '{alertname="RRMQNoConsumers",job="q",topic="t"}'
            value: 1

  - name: of two old backlogs, only the one that the leader lists fires
    interval: 1m
    input_series:
      - series: rrmq_raft_ready{job="q",instance="a"}
        values: 1x30
      - series: rrmq_topic_oldest_ready_age_seconds{job="q",instance="a",topic="t"}
        values: 0+60x30
      - series: rrmq_topic_available_messages{job="q",instance="a",topic="t"}
        values: 900x30
      - series: rrmq_topic_messages{job="q",instance="a",topic="t",state="leased"}
        values: 0x30
      - series: rrmq_topic_delivered_total{job="q",instance="a",topic="t"}
        values: 0+60x30
      - series: rrmq_topic_oldest_ready_age_seconds{job="q",instance="a",topic="stuck"}
        values: 0+60x30
      - series: rrmq_topic_available_messages{job="q",instance="a",topic="stuck"}
        values: 9x30
      - series: rrmq_topic_messages{job="q",instance="a",topic="stuck",state="leased"}
        values: 1x30
      - series: rrmq_topic_delivered_total{job="q",instance="a",topic="stuck"}
        values: 5x30
      - series: rrmq_problems{job="q",instance="a",kind="backlog-growing",severity="warning",topic="stuck"}
        values: 1x30
    promql_expr_test:
      - expr: *firing
        eval_time: 25m
        exp_samples:
          - labels: '{alertname="RRMQBacklogOld",job="q",kind="backlog-growing",topic="stuck"}'
            value: 1

  - name: dying jobs and failing schedules are critical only if the list says so
    interval: 30s
    input_series:
      - series: rrmq_problems{job="q",instance="a",kind="jobs-dying",severity="warning",topic="some"}
        values: 1x30
      - series: rrmq_problems{job="q",instance="a",kind="jobs-dying",severity="critical",topic="most"}
        values: 1x30
      - series: rrmq_problems{job="q",instance="a",kind="schedule-failing",severity="critical",topic="t"}
        values: 1x30
    promql_expr_test:
      - expr: *firing
        eval_time: 5m
        exp_samples:
          - labels: '{alertname="RRMQDeadLetters",job="q",kind="jobs-dying",topic="some"}'
            value: 1
          - labels: '{alertname="RRMQDeadLetters",job="q",kind="jobs-dying",topic="most"}'
            value: 1
          - labels: '{alertname="RRMQMostJobsDying",job="q",kind="jobs-dying",topic="most"}'
            value: 1
          - labels: '{alertname="RRMQScheduleFailing",job="q",kind="schedule-failing",topic="t"}'
            value: 1
          - labels: '{alertname="RRMQScheduleKeepsFailing",job="q",kind="schedule-failing",topic="t"}'
            value: 1

  - name: the target of copyDeadTo is missing
    interval: 1m
    input_series:
      - series: rrmq_raft_ready{job="q",instance="a"}
        values: 1x30
      - series: rrmq_topic_dead_copies_lost_total{job="q",instance="a",topic="t"}
        values: 0x15 1x15
    promql_expr_test:
      - expr: *firing
        eval_time: 20m
        exp_samples:
          - labels: '{alertname="RRMQDeadCopiesLost",job="q",topic="t"}'
            value: 1

  - name: a schedule run is refused, and another is missed before the first scrape after an outage
    interval: 1m
    input_series:
      - series: rrmq_schedule_runs_failed_total{job="q",instance="a",reason="paused"}
        values: 0x15 1x15
      - series: rrmq_schedule_runs_failed_total{job="q",instance="b",reason="missed"}
        values: _x18 1x10
      - series: process_start_time_seconds{job="q",instance="b"}
        values: _x18 1070x10
    promql_expr_test:
      - expr: *firing
        eval_time: 20m
        exp_samples:
          - labels: '{alertname="RRMQScheduleRunsFailed",job="q",reason="paused"}'
            value: 1
          - labels: '{alertname="RRMQScheduleRunsFailed",job="q",reason="missed"}'
            value: 1

  - name: all nodes are down while another cluster has a leader
    interval: 1m
    input_series:
      - series: up{job="q",instance="a"}
        values: 1x9 0x20
      - series: rrmq_info{job="q",instance="a"}
        values: 1x9 stale
      - series: rrmq_raft_leader{job="other",instance="a"}
        values: 1x30
      - series: rrmq_raft_ready{job="other",instance="a"}
        values: 1x30
    promql_expr_test:
      - expr: *firing
        eval_time: 20m
        exp_samples:
          - labels: '{alertname="RRMQNodeDown",job="q",instance="a"}'
            value: 1
          - labels: '{alertname="RRMQNoLeader",job="q"}'
            value: 1

  - name: no majority confirms the leader
    interval: 1m
    input_series:
      - series: up{job="q",instance="a"}
        values: 1x30
      - series: rrmq_info{job="q",instance="a"}
        values: 1x30
      - series: rrmq_raft_leader{job="q",instance="a"}
        values: 1x30
      - series: rrmq_raft_ready{job="q",instance="a"}
        values: 0x30
    promql_expr_test:
      - expr: *firing
        eval_time: 20m
        exp_samples:
          - labels: '{alertname="RRMQNoLeader",job="q"}'
            value: 1

  - name: the leader changes every other minute
    interval: 1m
    input_series:
      - series: rrmq_raft_voters{job="q",instance="a"}
        values: 3x30
      - series: rrmq_raft_leader_changes_total{job="q",instance="a"}
        values: 0+0.5x30
    promql_expr_test:
      - expr: *firing
        eval_time: 20m
        exp_samples:
          - labels: '{alertname="RRMQFrequentElections",job="q"}'
            value: 1

  - name: a voter stays unreachable across a leader change
    interval: 1m
    input_series:
      - series: rrmq_raft_peer_live{job="q",instance="a",peer="3"}
        values: 0x19 stale
      - series: rrmq_raft_peer_learner{job="q",instance="a",peer="3"}
        values: 0x19 stale
      - series: rrmq_raft_peer_lag_seconds{job="q",instance="a",peer="3"}
        values: 0+60x19 stale
      - series: rrmq_raft_peer_live{job="q",instance="b",peer="3"}
        values: _x20 0
      - series: rrmq_raft_peer_learner{job="q",instance="b",peer="3"}
        values: _x20 0
      - series: rrmq_raft_peer_lag_seconds{job="q",instance="b",peer="3"}
        values: _x20 1200
    promql_expr_test:
      - expr: *firing
        eval_time: 20m
        exp_samples:
          - labels: '{alertname="RRMQVoterUnreachable",job="q",peer="3"}'
            value: 1

  - name: a voter and a standby lag
    interval: 1m
    input_series:
      - series: rrmq_raft_peer_live{job="q",instance="a",peer="3"}
        values: 1x30
      - series: rrmq_raft_peer_learner{job="q",instance="a",peer="3"}
        values: 0x30
      - series: rrmq_raft_peer_lag_seconds{job="q",instance="a",peer="3"}
        values: 45x30
      - series: rrmq_raft_peer_live{job="q",instance="a",peer="4"}
        values: 1x30
      - series: rrmq_raft_peer_learner{job="q",instance="a",peer="4"}
        values: 1x30
      - series: rrmq_raft_peer_lag_seconds{job="q",instance="a",peer="4"}
        values: 90x30
    promql_expr_test:
      - expr: *firing
        eval_time: 20m
        exp_samples:
          - labels: '{alertname="RRMQVoterLagging",job="q",peer="3"}'
            value: 1
          - labels: '{alertname="RRMQStandbyLagging",job="q",peer="4"}'
            value: 1

  - name: the lag of a responding member stays unknown
    interval: 1m
    input_series:
      - series: rrmq_raft_peer_live{job="q",instance="a",peer="4"}
        values: 1x30
    promql_expr_test:
      - expr: *firing
        eval_time: 20m
        exp_samples:
          - labels: '{alertname="RRMQLagUnknown",job="q",peer="4"}'
            value: 1

  - name: the standby of an idle cluster is unreachable
    interval: 1m
    input_series:
      - series: rrmq_raft_peer_live{job="q",instance="a",peer="4"}
        values: 0x30
      - series: rrmq_raft_peer_learner{job="q",instance="a",peer="4"}
        values: 1x30
      - series: rrmq_raft_peer_lag_seconds{job="q",instance="a",peer="4"}
        values: 0x30
    promql_expr_test:
      - expr: *firing
        eval_time: 20m
        exp_samples:
          - labels: '{alertname="RRMQStandbyUnreachable",job="q",peer="4"}'
            value: 1

  - name: a clock is behind
    interval: 1m
    input_series:
      - series: rrmq_clock_ahead_seconds{job="q",instance="a",peer="2"}
        values: -60x30
    promql_expr_test:
      - expr: *firing
        eval_time: 20m
        exp_samples:
          - labels: '{alertname="RRMQClockSkew",job="q",peer="2"}'
            value: 1

  - name: disks are full, nearly full and slow
    interval: 1m
    input_series:
      - series: rrmq_disk_has_room{job="q",instance="a"}
        values: 0x30
      - series: rrmq_disk_free_bytes{job="q",instance="a"}
        values: 1e7x30
      - series: rrmq_disk_low_bytes{job="q",instance="a"}
        values: 1e9x30
      - series: rrmq_disk_has_room{job="q",instance="b"}
        values: 1x30
      - series: rrmq_disk_free_bytes{job="q",instance="b"}
        values: 5e8x30
      - series: rrmq_disk_low_bytes{job="q",instance="b"}
        values: 1e9x30
      - series: rrmq_log_sync_max_seconds{job="q",instance="c"}
        values: 2x30
    promql_expr_test:
      - expr: *firing
        eval_time: 20m
        exp_samples:
          - labels: '{alertname="RRMQDiskFull",job="q",instance="a"}'
            value: 1
          - labels: '{alertname="RRMQDiskSpaceLow",job="q",instance="b"}'
            value: 1
          - labels: '{alertname="RRMQDiskSlow",job="q",instance="c"}'
            value: 1

  - name: each disk is compared with its own limit
    interval: 1m
    input_series:
      - series: rrmq_disk_has_room{job="q",instance="small"}
        values: 1x30
      - series: rrmq_disk_free_bytes{job="q",instance="small"}
        values: 9e8x30
      - series: rrmq_disk_low_bytes{job="q",instance="small"}
        values: 25e7x30
      - series: rrmq_disk_has_room{job="q",instance="large"}
        values: 1x30
      - series: rrmq_disk_free_bytes{job="q",instance="large"}
        values: 4e9x30
      - series: rrmq_disk_low_bytes{job="q",instance="large"}
        values: 5e9x30
    promql_expr_test:
      - expr: *firing
        eval_time: 20m
        exp_samples:
          - labels: '{alertname="RRMQDiskSpaceLow",job="q",instance="large"}'
            value: 1

  - name: the data of one node is damaged
    interval: 1m
    input_series:
      - series: rrmq_data_damaged{job="q",instance="a"}
        values: 1x5
      - series: rrmq_data_damaged{job="q",instance="b"}
        values: 0x5
    promql_expr_test:
      - expr: *firing
        eval_time: 3m
        exp_samples:
          - labels: '{alertname="RRMQDataDamaged",job="q",instance="a"}'
            value: 1

  - name: a disk hangs
    interval: 30s
    input_series:
      - series: rrmq_log_sync_seconds{job="q",instance="a"}
        values: 0+30x10
    promql_expr_test:
      - expr: *firing
        eval_time: 3m
        exp_samples:
          - labels: '{alertname="RRMQDiskHung",job="q",instance="a"}'
            value: 1

  - name: a client retries with an expired token
    interval: 1m
    input_series:
      - series: rrmq_http_requests_total{job="q",instance="a",status="401"}
        values: 0+600x30
    promql_expr_test:
      - expr: *firing
        eval_time: 20m
        exp_samples:
          - labels: '{alertname="RRMQAuthFailures",job="q"}'
            value: 1

  - name: a problem that lasts less than a minute is silent
    interval: 15s
    input_series:
      - series: rrmq_problems{job="q",instance="a",kind="jobs-failing",severity="critical",topic="t"}
        values: 1x3 stale
    promql_expr_test:
      - expr: *firing
        eval_time: 2m
        exp_samples: []

  - name: jobs keep failing across a leader change, until they are fixed
    interval: 15s
    input_series:
      - series: rrmq_problems{job="q",instance="a",kind="jobs-failing",severity="critical",topic="t"}
        values: 1x11 stale
      - series: rrmq_problems{job="q",instance="b",kind="jobs-failing",severity="warning",topic="t"}
        values: _x14 1x5 stale
    promql_expr_test:
      - expr: *firing
        eval_time: 4m
        exp_samples:
          - labels: '{alertname="RRMQJobsFailing",job="q",kind="jobs-failing",topic="t"}'
            value: 1
      - expr: *firing
        eval_time: 7m
        exp_samples: []

  - name: each other problem of a topic lasts
    interval: 30s
    input_series:
      - series: rrmq_problems{job="q",instance="a",kind="workers-crashing",severity="critical",topic="t"}
        values: 1x70
      - series: rrmq_problems{job="q",instance="a",kind="dead-hook-failing",severity="warning",topic="t"}
        values: 1x70
      - series: rrmq_problems{job="q",instance="a",kind="schedule-failing",severity="warning",topic="t"}
        values: 1x70
      - series: rrmq_problems{job="q",instance="a",kind="topic-full",severity="critical",topic="t"}
        values: 1x70
      - series: rrmq_problems{job="q",instance="a",kind="key-blocked",severity="warning",topic="t"}
        values: 1x70
      - series: rrmq_problems{job="q",instance="a",kind="job-stuck",severity="warning",topic="t"}
        values: 1x70
      - series: rrmq_problems{job="q",instance="a",kind="no-worker",severity="warning",topic="t"}
        values: 1x70
      - series: rrmq_problems{job="q",instance="a",kind="topic-paused",severity="warning",topic="t"}
        values: 1x70
    promql_expr_test:
      - expr: *firing
        eval_time: 31m
        exp_samples:
          - labels: '{alertname="RRMQWorkersCrashing",job="q",kind="workers-crashing",topic="t"}'
            value: 1
          - labels: '{alertname="RRMQDeadHookFailing",job="q",kind="dead-hook-failing",topic="t"}'
            value: 1
          - labels: '{alertname="RRMQScheduleFailing",job="q",kind="schedule-failing",topic="t"}'
            value: 1
          - labels: '{alertname="RRMQTopicFull",job="q",kind="topic-full",topic="t"}'
            value: 1
          - labels: '{alertname="RRMQKeyBlocked",job="q",kind="key-blocked",topic="t"}'
            value: 1
          - labels: '{alertname="RRMQJobStuck",job="q",kind="job-stuck",topic="t"}'
            value: 1
          - labels: '{alertname="RRMQWorkersSilent",job="q",kind="no-worker",topic="t"}'
            value: 1
          - labels: '{alertname="RRMQTopicPaused",job="q",kind="topic-paused",topic="t"}'
            value: 1

  - name: failing backups warn, and page once they are overdue
    interval: 1m
    input_series:
      - series: rrmq_problems{job="q",instance="a",kind="backup-failing",severity="warning"}
        values: 1x5
      - series: rrmq_problems{job="r",instance="a",kind="backup-failing",severity="critical"}
        values: 1x5
    promql_expr_test:
      - expr: *firing
        eval_time: 5m
        exp_samples:
          - labels: '{alertname="RRMQBackupFailing",job="q"}'
            value: 1
          - labels: '{alertname="RRMQBackupFailing",job="r"}'
            value: 1
          - labels: '{alertname="RRMQBackupOverdue",job="r"}'
            value: 1

  - name: lost data, an unfinished restore and a misplaced backup warn
    interval: 1m
    input_series:
      - series: rrmq_problems{job="q",instance="a",kind="started-empty",severity="warning"}
        values: 1x5
      - series: rrmq_problems{job="r",instance="a",kind="restore-unfinished",severity="warning"}
        values: 1x5
      - series: rrmq_problems{job="s",instance="a",kind="restore-from-set",severity="warning"}
        values: 1x5
      - series: rrmq_problems{job="t",instance="a",kind="backup-misplaced",severity="warning"}
        values: 1x5
    promql_expr_test:
      - expr: *firing
        eval_time: 5m
        exp_samples:
          - labels: '{alertname="RRMQStartedEmpty",job="q"}'
            value: 1
          - labels: '{alertname="RRMQRestoreUnfinished",job="r"}'
            value: 1
          - labels: '{alertname="RRMQRestoreFromSet",job="s"}'
            value: 1
          - labels: '{alertname="RRMQBackupMisplaced",job="t"}'
            value: 1

  - name: an invalid secret is reported
    interval: 1m
    input_series:
      - series: rrmq_problems{job="q",instance="a",kind="secret-invalid",severity="warning"}
        values: 1x5
    promql_expr_test:
      - expr: *firing
        eval_time: 5m
        exp_samples:
          - labels: '{alertname="RRMQSecretInvalid",job="q"}'
            value: 1

  - name: an expiring token pages only if it is used, and a failing webhook always does
    interval: 1m
    input_series:
      - series: rrmq_problems{job="q",instance="a",kind="token-expiring",severity="warning"}
        values: 1x5
      - series: rrmq_problems{job="r",instance="a",kind="token-expiring",severity="critical"}
        values: 1x5
      - series: rrmq_problems{job="s",instance="a",kind="webhook-failing",severity="critical"}
        values: 1x5
    promql_expr_test:
      - expr: *firing
        eval_time: 5m
        exp_samples:
          - labels: '{alertname="RRMQTokenExpiring",job="q"}'
            value: 1
          - labels: '{alertname="RRMQTokenExpiring",job="r"}'
            value: 1
          - labels: '{alertname="RRMQUsedTokenExpiring",job="r"}'
            value: 1
          - labels: '{alertname="RRMQWebhookFailing",job="s"}'
            value: 1

  - name: certificates alert near the end of their lifetime
    interval: 1m
    input_series:
      - series: rrmq_certificate_expiry_timestamp_seconds{job="q",instance="31-of-365-days",depth="0"}
        values: 2678400x5
      - series: rrmq_certificate_lifetime_seconds{job="q",instance="31-of-365-days",depth="0"}
        values: 31536000x5
      - series: rrmq_certificate_expiry_timestamp_seconds{job="q",instance="29-of-365-days",depth="0"}
        values: 2505600x5
      - series: rrmq_certificate_lifetime_seconds{job="q",instance="29-of-365-days",depth="0"}
        values: 31536000x5
      - series: rrmq_certificate_expiry_timestamp_seconds{job="q",instance="2-of-365-days",depth="0"}
        values: 172800x5
      - series: rrmq_certificate_lifetime_seconds{job="q",instance="2-of-365-days",depth="0"}
        values: 31536000x5
      - series: rrmq_certificate_expiry_timestamp_seconds{job="q",instance="4-of-24-hours",depth="0"}
        values: 14400x5
      - series: rrmq_certificate_lifetime_seconds{job="q",instance="4-of-24-hours",depth="0"}
        values: 86400x5
    promql_expr_test:
      - expr: *firing
        eval_time: 5m
        exp_samples:
          - labels: '{alertname="RRMQCertificateExpiring",job="q",instance="29-of-365-days",depth="0"}'
            value: 1
          - labels: '{alertname="RRMQCertificateExpiring",job="q",instance="2-of-365-days",depth="0"}'
            value: 1
          - labels: '{alertname="RRMQCertificateAlmostExpired",job="q",instance="2-of-365-days",depth="0"}'
            value: 1
