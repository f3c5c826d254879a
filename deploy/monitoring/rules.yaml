# Prometheus rules for RRMQ. Scrape each cluster in its own job, because the rules group nodes by the `job` label.
# After a change, run `promtool test rules rules.test.yaml`. See docs/operate/monitoring.md.
#
# These alerts cover the kinds of problems that `rrmq problems` lists:
#   disk-full: RRMQDiskFull
#   disk-slow: RRMQDiskSlow, RRMQDiskHung
#   node-down: RRMQVoterUnreachable, RRMQStandbyUnreachable
#   data-damaged: RRMQDataDamaged
#   secret-invalid: RRMQSecretInvalid
#   certificate-expiring: RRMQCertificateExpiring, RRMQCertificateAlmostExpired
#   token-expiring: RRMQTokenExpiring, RRMQUsedTokenExpiring
#   backup-failing: RRMQBackupFailing, RRMQBackupOverdue
#   webhook-failing: RRMQWebhookFailing
#   topic-full: RRMQTopicFull
#   workers-crashing: RRMQWorkersCrashing
#   jobs-failing: RRMQJobsFailing
#   dead-hook-failing: RRMQDeadHookFailing
#   jobs-dying: RRMQDeadLetters, RRMQMostJobsDying
#   schedule-failing: RRMQScheduleFailing, RRMQScheduleKeepsFailing
#   no-worker: RRMQNoConsumers, RRMQWorkersSilent
#   job-stuck: RRMQJobStuck
#   key-blocked: RRMQKeyBlocked
#   topic-paused: RRMQTopicPaused
#   started-empty: RRMQStartedEmpty
#   restore-unfinished: RRMQRestoreUnfinished
#   restore-from-set: RRMQRestoreFromSet
#   backup-misplaced: RRMQBackupMisplaced
#   disk-low: RRMQDiskSpaceLow
#   backlog-growing: RRMQBacklogOld
groups:
  - name: rrmq-cluster
    rules:
      # A target that has reported `rrmq_info` in the last week is a node, whatever its job is called.
      - alert: RRMQNodeDown
        expr: up == 0 and on (job, instance) last_over_time(rrmq_info[7d])
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: Prometheus cannot scrape {{ $labels.instance }}.
          description: Check the node's log and exit code, then restart it. If the node was removed, remove its scrape target.

      - alert: RRMQNoLeader
        expr: |
          count by (job) (up and on (job, instance) last_over_time(rrmq_info[7d]))
          unless on (job) rrmq_raft_leader * rrmq_raft_ready == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: Cluster {{ $labels.job }} has no leader that Prometheus can reach.
          description: Start the missing nodes, and check that a majority can reach each other's peer ports. `/readyz?verbose` on any node gives the reason.

      # A rolling restart can move the leadership once per voter.
      - alert: RRMQFrequentElections
        expr: max by (job) (increase(rrmq_raft_leader_changes_total[15m]) > rrmq_raft_voters + 1)
        labels: { severity: warning }
        annotations:
          summary: The leader of {{ $labels.job }} changed {{ printf "%.0f" $value }} times in 15 minutes.
          description: Search the logs for `stalled`, `slow-disk` and `stream-lost` events, which point to a lack of CPU time, a slow disk or an unreliable network.

      # Only the leader reports peers. Dropping `instance` keeps these alerts active across a leader change.
      - alert: RRMQVoterUnreachable
        expr: max by (job, peer) (rrmq_raft_peer_live == 0 and rrmq_raft_peer_learner == 0)
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: Node {{ $labels.peer }} of {{ $labels.job }} is not responding to the leader.
          description: Run `rrmq cluster status`. Restart the node, repair its network connection or replace it before another voter fails.

      - alert: RRMQVoterLagging
        expr: |
          max by (job, peer) (
            rrmq_raft_peer_lag_seconds > 30 and rrmq_raft_peer_learner == 0 and rrmq_raft_peer_live == 1
          )
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Node {{ $labels.peer }} of {{ $labels.job }} is {{ $value | humanizeDuration }} behind the leader.
          description: Check the node's disk, CPU and network bandwidth. Do not restart another node until this one has caught up.

      - alert: RRMQStandbyUnreachable
        expr: max by (job, peer) (rrmq_raft_peer_live == 0 and rrmq_raft_peer_learner == 1)
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: Learner {{ $labels.peer }} of {{ $labels.job }} is not responding to the leader.
          description: Restart the learner or repair the link to its site. Until then, it receives no new messages.

      - alert: RRMQStandbyLagging
        expr: max by (job, peer) (rrmq_raft_peer_lag_seconds > 60 and rrmq_raft_peer_learner == 1)
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: Learner {{ $labels.peer }} of {{ $labels.job }} is {{ $value | humanizeDuration }} behind the leader.
          description: Check the learner's disk and the bandwidth between the sites. A takeover would lose the writes of this period.

      - alert: RRMQLagUnknown
        expr: max by (job, peer) (rrmq_raft_peer_live == 1 unless rrmq_raft_peer_lag_seconds)
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Node {{ $labels.peer }} of {{ $labels.job }} is responding, but is too far behind for the leader to determine its lag.
          description: The node may be receiving a snapshot. Check its disk and network bandwidth. Do not restart another node until this one has caught up.

      - alert: RRMQClockSkew
        expr: max by (job, peer) (abs(rrmq_clock_ahead_seconds)) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The clock of node {{ $labels.peer }} of {{ $labels.job }} is off by {{ $value | humanizeDuration }}.
          description: Fix NTP on that machine. Correcting the clock does not expire leases.

      - alert: RRMQDataDamaged
        expr: rrmq_data_damaged == 1
        labels: { severity: critical }
        annotations:
          summary: The data of {{ $labels.instance }} is damaged.
          description: Do not restart the node. Run `rrmq problems` to see whether it can replace its data by itself.

      - alert: RRMQDiskFull
        expr: rrmq_disk_has_room == 0
        labels: { severity: critical }
        annotations:
          summary: The disk of {{ $labels.instance }} is full.
          description: Enlarge the disk, or run `rrmq problems` to see what uses the space. Never delete files from the data directory.

      - alert: RRMQDiskSpaceLow
        expr: rrmq_disk_free_bytes < rrmq_disk_low_bytes and rrmq_disk_has_room == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The disk of {{ $labels.instance }} has {{ $value | humanize }}B left.
          description: Enlarge the disk, or run `rrmq problems` to see what uses the space.

      - alert: RRMQDiskSlow
        expr: rrmq_log_sync_max_seconds > 0.5
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Disk syncs on {{ $labels.instance }} take up to {{ $value | humanizeDuration }}.
          description: Move the data directory to a faster or dedicated disk. Slow syncs delay writes and can cause elections.

      # The metric includes a write that has not finished.
      - alert: RRMQDiskHung
        expr: rrmq_log_sync_seconds > 15
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: A write to the disk of {{ $labels.instance }} has taken {{ $value | humanizeDuration }}.
          description: Check whether the volume is detached or throttled. The node confirms no writes until its disk responds.

      # The thresholds shrink with the lifetime, so a short-lived certificate that is renewed in time stays silent.
      - alert: RRMQCertificateExpiring
        expr: |
          rrmq_certificate_expiry_timestamp_seconds - time()
          < clamp_max(rrmq_certificate_lifetime_seconds / 10, 30 * 86400)
        labels: { severity: warning }
        annotations:
          summary: A TLS certificate of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}.
          description: Renew the certificate and overwrite the TLS files, which the node reloads without a restart. A depth above 0 means the certificate of a CA.

      - alert: RRMQCertificateAlmostExpired
        expr: |
          rrmq_certificate_expiry_timestamp_seconds - time()
          < clamp_max(rrmq_certificate_lifetime_seconds / 100, 3 * 86400)
        labels: { severity: critical }
        annotations:
          summary: A TLS certificate of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}.
          description: Renew the certificate now, because clients, peers and Prometheus cannot connect after it expires. A depth above 0 means the certificate of a CA.

      - alert: RRMQSecretInvalid
        expr: max by (job) (max_over_time(rrmq_problems{kind="secret-invalid"}[1m]))
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: A node of cluster {{ $labels.job }} has an invalid secret or TLS file.
          description: Correct the file before you restart the node, which still uses the previous value. Run `rrmq problems` to see which node it is.

      - alert: RRMQBackupFailing
        expr: max by (job) (max_over_time(rrmq_problems{kind="backup-failing"}[1m]))
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: The automatic backups of cluster {{ $labels.job }} are failing or piling up.
          description: Run `rrmq problems` as an administrator to see the cause and the age of the last good backup.

      - alert: RRMQBackupOverdue
        expr: max by (job) (max_over_time(rrmq_problems{kind="backup-failing",severity="critical"}[1m]))
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: Cluster {{ $labels.job }} has not saved a backup for two intervals.
          description: Run `rrmq problems` to see the cause. Until it is fixed, use `rrmq backup save` with another location.

      - alert: RRMQBackupMisplaced
        expr: max by (job) (max_over_time(rrmq_problems{kind="backup-misplaced"}[1m]))
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: Cluster {{ $labels.job }} probably saves its backups in the wrong place.
          description: Run `rrmq problems` as an administrator to see the directory, and check that its disk is mounted.

      - alert: RRMQStartedEmpty
        expr: max by (job) (max_over_time(rrmq_problems{kind="started-empty"}[1m]))
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: Server {{ $labels.job }} started empty beside the backups of earlier data.
          description: Check the data disk and `--data-dir`. Before you mount a disk, stop the server and move its new files away. Do not delete them. See "Rescue the jobs of an empty replacement" in the manual, and run `rrmq problems`.

      - alert: RRMQRestoreUnfinished
        expr: max by (job) (max_over_time(rrmq_problems{kind="restore-unfinished"}[1m]))
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: Topics or schedules of cluster {{ $labels.job }} are still paused after a restore.
          description: Review the restored jobs, tokens and signals. Then run `rrmq backup resume`.

      - alert: RRMQRestoreFromSet
        expr: max by (job) (max_over_time(rrmq_problems{kind="restore-from-set"}[1m]))
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: A node of cluster {{ $labels.job }} still has the setting `--restore-from`.
          description: After another loss, that setting would restore an outdated backup. Run `rrmq problems` to see what to do.

      - alert: RRMQTokenExpiring
        expr: max by (job) (max_over_time(rrmq_problems{kind="token-expiring"}[1m]))
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: A client token of cluster {{ $labels.job }} expires soon or has expired.
          description: Run `rrmq problems` as an administrator to see its name. Give its clients a new token, then revoke the old one.

      - alert: RRMQUsedTokenExpiring
        expr: max by (job) (max_over_time(rrmq_problems{kind="token-expiring",severity="critical"}[1m]))
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: Clients of cluster {{ $labels.job }} still use a token that is about to expire or has expired.
          description: Run `rrmq problems` as an administrator to see its name, and give its clients a new token now.

      - alert: RRMQWebhookFailing
        expr: max by (job) (max_over_time(rrmq_problems{kind="webhook-failing"}[1m]))
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: Cluster {{ $labels.job }} cannot deliver notices to its alert webhook.
          description: Run `rrmq cluster test-notice` to see the cause.

      - alert: RRMQAuthFailures
        expr: sum by (job) (rate(rrmq_http_requests_total{status=~"401|403"}[5m])) > 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Cluster {{ $labels.job }} keeps rejecting requests with status 401 or 403.
          description: Run `rrmq token ls`, and look for a client whose token has expired or lacks a scope.

  # Every node reports every topic. Taking the minimum over the ready nodes ignores a node that has just restarted or is
  # cut off, and keeps an alert active across a leader change.
  - name: rrmq-topics
    rules:
      # The age of the oldest ready message, for topics in which a consumer could receive a message now. Dead-letter
      # topics and topics that only fan out are not expected to have consumers.
      - record: job_topic:rrmq_topic_backlog_age_seconds:min
        expr: |
          min by (job, topic) (rrmq_topic_oldest_ready_age_seconds and on (job, instance) rrmq_raft_ready == 1)
          and min by (job, topic) (rrmq_topic_available_messages and on (job, instance) rrmq_raft_ready == 1) > 0
          unless on (job, topic) rrmq_topic_dead_letter_target == 1
          unless on (job, topic) (rrmq_topic_copies and on (job, topic) max by (job, topic) (rrmq_topic_delivered_total) == 0)

      # Positive if a topic has had a lease or a delivery in the last 5 minutes.
      - record: job_topic:rrmq_topic_consumer_activity:max
        expr: |
          max by (job, topic) (
            max_over_time(rrmq_topic_messages{state="leased"}[5m]) + ignoring (state) changes(rrmq_topic_delivered_total[5m])
            and on (job, instance) rrmq_raft_ready == 1
          )

      # The leader lists `no-worker` only after the topic's `alerts.maxUnattendedMs`.
      - alert: RRMQNoConsumers
        expr: |
          job_topic:rrmq_topic_backlog_age_seconds:min > 300 and job_topic:rrmq_topic_consumer_activity:max == 0
          and on (job, topic) max_over_time(rrmq_problems{kind="no-worker"}[1m])
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: No consumer is receiving from topic {{ $labels.topic }}, where a message has been ready for {{ $value | humanizeDuration }}.
          description: Run `rrmq workers` and start the topic's workers. If the wait is intended, raise `alerts.maxUnattendedMs`.

      # This counter is replicated, so it dips while a restarted node catches up. `increase` would take that for a reset.
      - alert: RRMQDeadCopiesLost
        expr: min by (job, topic) (delta(rrmq_topic_dead_copies_lost_total[15m]) and on (job, instance) rrmq_raft_ready == 1) > 0
        labels: { severity: warning }
        annotations:
          summary: Dead letters of topic {{ $labels.topic }} were not copied, so their `onDead` hooks will not run.
          description: Create the topic that the `copyDeadTo` setting names, or remove the setting.

      # Runs are missed after an outage, so a node may count them before its first scrape.
      - alert: RRMQScheduleRunsFailed
        expr: |
          sum by (job, reason) (
            increase(rrmq_schedule_runs_failed_total[15m]) > 0
            or rrmq_schedule_runs_failed_total > 0 and on (job, instance) time() - process_start_time_seconds < 900
          )
        labels: { severity: warning }
        annotations:
          summary: Schedule runs of {{ $labels.job }} failed with the reason {{ $labels.reason }}.
          description: Find the schedule with `rrmq schedule ls`. Create, resume or drain its topic if necessary, then repeat the run with `rrmq schedule run`.

  # The leader decides what is a problem, so these alerts agree with `rrmq problems` and the dashboard. The rules above
  # cover nodes and disks even without a leader. To change a threshold, set the topic's `alerts`.
  - name: rrmq-problems
    rules:
      # The range keeps an alert active while a new leader takes over.
      - record: job_topic_kind:rrmq_problems:max
        expr: max by (job, topic, kind) (max_over_time(rrmq_problems[1m]))

      - alert: RRMQJobsFailing
        expr: job_topic_kind:rrmq_problems:max{kind="jobs-failing"}
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: Jobs of topic {{ $labels.topic }} keep failing.
          description: Run `rrmq problems` to see the error. Fix its cause, then run the retrying jobs now or redrive the dead letters.

      - alert: RRMQDeadLetters
        expr: job_topic_kind:rrmq_problems:max{kind="jobs-dying"}
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: More jobs of topic {{ $labels.topic }} have died or expired than its `alerts.maxDeadShare` allows.
          description: Run `rrmq problems` to see the error. Fix its cause, then redrive the dead letters.

      - alert: RRMQMostJobsDying
        expr: max by (job, topic, kind) (max_over_time(rrmq_problems{kind="jobs-dying",severity="critical"}[1m]))
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: At least three jobs of topic {{ $labels.topic }}, and half of its recent ones, have died or expired.
          description: Run `rrmq problems` to see the error. Fix its cause, then redrive the dead letters.

      - alert: RRMQBacklogOld
        expr: job_topic_kind:rrmq_problems:max{kind="backlog-growing"}
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: A job of topic {{ $labels.topic }} has been ready for longer than its `alerts.maxWaitMs` allows.
          description: Run `rrmq problems` to see what holds the job. If the wait is intended, raise the threshold.

      - alert: RRMQWorkersCrashing
        expr: job_topic_kind:rrmq_problems:max{kind="workers-crashing"}
        for: 3m
        labels: { severity: critical }
        annotations:
          summary: The leases of topic {{ $labels.topic }} keep expiring.
          description: Check the workers for crashes, out-of-memory errors and a blocked event loop.

      # `RRMQNoConsumers` takes a lease for activity, but the leases of a dead worker last until they expire.
      - alert: RRMQWorkersSilent
        expr: max by (job, topic, kind) (max_over_time(rrmq_problems{kind="no-worker",severity="warning"}[1m]))
        for: 3m
        labels: { severity: warning }
        annotations:
          summary: The workers that hold the leases of topic {{ $labels.topic }} have gone silent.
          description: Run `rrmq workers`, and check whether those workers have crashed or are blocked.

      - alert: RRMQDeadHookFailing
        expr: job_topic_kind:rrmq_problems:max{kind="dead-hook-failing"}
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: The `onDead` hook that reads topic {{ $labels.topic }} keeps failing.
          description: Run `rrmq problems` to see the error, and fix its cause.

      - alert: RRMQScheduleFailing
        expr: job_topic_kind:rrmq_problems:max{kind="schedule-failing"}
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: A schedule of topic {{ $labels.topic }} failed its last run, or keeps skipping its runs.
          description: Run `rrmq problems` to see the schedule and its error. Fix the cause, then redrive the job or wait for the next run.

      - alert: RRMQScheduleKeepsFailing
        expr: max by (job, topic, kind) (max_over_time(rrmq_problems{kind="schedule-failing",severity="critical"}[1m]))
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: A schedule of topic {{ $labels.topic }} failed several runs in a row.
          description: Run `rrmq problems` to see the schedule and its error, and fix the cause.

      - alert: RRMQTopicFull
        expr: job_topic_kind:rrmq_problems:max{kind="topic-full"}
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: Topic {{ $labels.topic }} is full, and rejects new messages.
          description: Let workers drain the topic, or raise its limit with `rrmq topic set`.

      - alert: RRMQKeyBlocked
        expr: job_topic_kind:rrmq_problems:max{kind="key-blocked"}
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: A failing job blocks a key of topic {{ $labels.topic }}.
          description: Run `rrmq problems` to see the job and its error. Fix the cause, then run the job now.

      - alert: RRMQJobStuck
        expr: job_topic_kind:rrmq_problems:max{kind="job-stuck"}
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: A job of topic {{ $labels.topic }} is running unusually long without progress.
          description: Run `rrmq problems` to find the job and its worker. If the run time is normal, give the worker a job timeout that covers it.

      - alert: RRMQTopicPaused
        expr: job_topic_kind:rrmq_problems:max{kind="topic-paused"}
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: A pause has held up topic {{ $labels.topic }} for 30 minutes.
          description: Run `rrmq topic resume` if the pause is no longer needed. Otherwise, raise `alerts.maxUnattendedMs`.
