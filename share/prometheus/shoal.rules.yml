# Alerting rules for shoal; see docs/prometheus.md.
#
# Each rule gives one alert for a problem, however many hosts or nodes notice it.  For this, each
# cluster and each ring needs a scrape job of its own, whose name begins with "raftd" or "chordd".
#
# A clause on ALERTS keeps an alert firing while its subject cannot be examined.  Otherwise an
# outage would resolve the alert, and it would fire a second time after the outage.
groups:
- name: shoal-daemons
  rules:
  # The rules for raftd already cover members that are down and clusters without a leader.
  - alert: ShoalTargetDown
    expr: |
      up{job=~"(chordd|vigil).*"} == 0
      or
      up{job=~"raftd.*"} == 0
        and on (job) raftd_raft_has_leader == 1
        unless on (job) (
          count by (job) (up == 0) <= count by (job) (
            raftd_raft_member_up == 0 and on (job, instance) raftd_raft_is_leader == 1))
    for: 2m
    labels: {severity: warning}
    annotations:
      summary: Prometheus cannot scrape {{ $labels.job }} at {{ $labels.instance }}.

  - alert: RaftdNoLeader
    expr: |
      count by (job) (up{job=~"raftd.*"} or raftd_raft_has_leader)
        unless on (job) raftd_raft_has_leader == 1
    for: 1m
    labels: {severity: critical}
    annotations:
      summary: The cluster {{ $labels.job }} has no leader. Run 'raftctl doctor'.

  # Only the leader is asked, because all other members look down to a node that is cut off.
  - alert: RaftdMemberDown
    expr: |
      max by (job, member) (
        raftd_raft_member_up == 0 and on (job, instance) raftd_raft_is_leader == 1)
      or
      max by (job, member) (ALERTS{alertname="RaftdMemberDown", alertstate="firing"})
        and on (job) up
        unless on (job) raftd_raft_is_leader == 1
    for: 2m
    labels: {severity: warning}
    annotations:
      summary: The member {{ $labels.member }} of {{ $labels.job }} is down. Run 'raftctl doctor'.

  - alert: RaftdManyElections
    expr: max by (job) (increase(raftd_raft_leader_changes_total[15m])) > 6
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: The leader of {{ $labels.job }} keeps changing. Check the network and the disks.

  - alert: RaftdSlowSyncs
    expr: |
      histogram_quantile(0.99, rate(raftd_disk_sync_duration_seconds_bucket[10m])) > 0.25
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: Over 1% of the disk syncs of raftd at {{ $labels.instance }} exceed 250 ms.

  - alert: RaftdDiskLow
    expr: raftd_disk_free_bytes / raftd_disk_size_bytes < 0.05
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: The disk of raftd at {{ $labels.instance }} has less than 5% free space.

  - alert: ChorddCopiesMissing
    expr: |
      min by (job) (chordd_copied) == 0
      or
      max by (job) (ALERTS{alertname="ChorddCopiesMissing", alertstate="firing"})
        and on (job) max by (job) (up) == 0
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: Records of the ring {{ $labels.job }} have too few copies. Run 'chordctl check'.

  - alert: ChorddRecordsLost
    expr: |
      max by (job) (chordd_lost_arcs) > 0
      or
      max by (job) (ALERTS{alertname="ChorddRecordsLost", alertstate="firing"})
        and on (job) max by (job) (up) == 0
    labels: {severity: critical}
    annotations:
      summary: The ring {{ $labels.job }} has lost records. Run 'chordctl check'.

- name: shoal-jobs
  rules:
  # The problems of the job shoal-doctor come from 'shoal metrics' instead, which names their store.
  - alert: VigilJobAlert
    expr: |
      max by (name, host, user, kind, note) (
        job_alert unless job_alert{name="shoal-doctor", kind="problem"})
      or
      max by (name, host, user, kind, note) (ALERTS{alertname="VigilJobAlert", alertstate="firing"})
        and on () max(up{job=~"vigil.*"}) == 0
    labels: {severity: warning}
    annotations:
      summary: "The job {{ $labels.name }} on {{ $labels.host }} has an alert: {{ $labels.kind }}."

  - alert: VigilHostAlert
    expr: |
      max by (host, note) (vigil_host_alert)
      or
      max by (host, note) (ALERTS{alertname="VigilHostAlert", alertstate="firing"})
        and on () max(up{job=~"vigil.*"}) == 0
    labels: {severity: warning}
    annotations:
      summary: "The host {{ $labels.host }} has an alert: {{ $labels.note }}."

  - alert: VigilMessagesWaiting
    expr: vigil_messages_waiting > 0
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: The vigil server at {{ $labels.instance }} cannot deliver its notifications.

- name: shoal-stores
  rules:
  # node_exporter keeps serving the last file of a host on which 'shoal metrics' no longer runs.
  - record: instance:shoal_stale
    expr: time() - shoal_metrics_timestamp_seconds > 600

  # This series exists while no host can examine a store, or no host that uses it can be scraped.
  # A store that no host has reported for 15 minutes counts as removed.
  - record: store_part:shoal_unreadable
    expr: |
      group by (store, part) (last_over_time(shoal_problems[15m]))
        unless on (store, part) (
          shoal_problems
            unless ignoring (id) shoal_problem{id=~"[^/]*/(unavailable|denied|config)"}
            unless on (instance) instance:shoal_stale)

  - alert: SagaStuck
    expr: |
      max by (store, id) (
        shoal_problem{id=~"sagarun/stuck(-jobs)?/.*"} unless on (instance) instance:shoal_stale)
      or
      max by (store, id) (ALERTS{alertname="SagaStuck", alertstate="firing"})
        and on (store) store_part:shoal_unreadable{part="sagarun"}
    labels: {severity: critical}
    annotations:
      summary: A saga needs an operator ({{ $labels.id }}). Run 'shoal doctor --all-users'.

  - alert: QueueWithoutWorker
    expr: |
      max by (store, saga) (
        sagarun_no_worker_seconds unless on (instance) instance:shoal_stale) > 300
      or
      max by (store, saga) (ALERTS{alertname="QueueWithoutWorker", alertstate="firing"})
        and on (store) store_part:shoal_unreadable{part="sagarun"}
    labels: {severity: critical}
    annotations:
      summary: Jobs of {{ $labels.saga }} have had no worker for five minutes.

  - alert: ConsumerLagging
    expr: |
      max by (store, consumer) (
        evlog_consumer_lag_events unless on (instance) instance:shoal_stale) > 1000
      or
      max by (store, consumer) (
        shoal_consumer_waiting_seconds unless on (instance) instance:shoal_stale) > 36 * 3600
      or
      max by (store, consumer) (ALERTS{alertname="ConsumerLagging", alertstate="firing"})
        and on (store) store_part:shoal_unreadable{part="evlog"}
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: The consumer {{ $labels.consumer }} is more than 1000 events behind, or stalled.

  - alert: EventsParked
    expr: |
      max by (store, consumer) (
        evlog_parked_events unless on (instance) instance:shoal_stale) > 0
      or
      max by (store, consumer) (ALERTS{alertname="EventsParked", alertstate="firing"})
        and on (store) store_part:shoal_unreadable{part="evlog"}
    labels: {severity: warning}
    annotations:
      summary:
        The consumer {{ $labels.consumer }} has parked events. Run 'shoal doctor --all-users'.

  - alert: BreakerOpen
    expr: |
      max by (store, name) (
        shoal_breaker_open unless on (instance) instance:shoal_stale) == 1
      or
      max by (store, name) (ALERTS{alertname="BreakerOpen", alertstate="firing"})
        and on (store) store_part:shoal_unreadable{part="breaker"}
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: The breaker {{ $labels.name }} in {{ $labels.store }} is open.

  # A pending alert is kept too, so that a short outage does not restart the day.  A standby
  # waits on purpose.  Hosts with an older shoal have no shoal_lock_standbys.
  - alert: LockContended
    expr: |
      max by (store, name) (
        (shoal_lock_waiters - shoal_lock_standbys or shoal_lock_waiters)
          unless on (instance) instance:shoal_stale) > 0
      or
      max by (store, name) (ALERTS{alertname="LockContended"})
        and on (store) store_part:shoal_unreadable{part="dlock"}
    for: 1d
    labels: {severity: warning}
    annotations:
      summary: The lock {{ $labels.name }} in {{ $labels.store }} has had a waiter for a day.

  # This rule covers the problems that have no rule of their own.  A PostgreSQL server that is down
  # is one problem, although it makes several stores unavailable, and so is a cluster without a
  # leader that holds the locks.  Jobs have their own rule only if a vigil server is scraped.
  - alert: ShoalProblem
    expr: |
      max by (store, part, id) (
        shoal_problem{
          part!~"raftd|chordd",
          id!~"sagarun/(stuck|stuck-jobs|no-worker)/.*|evlog/(lag|parked)/.*",
          id!~"breaker/open/.*|(evlog|breaker)/more"}
        unless (
          shoal_problem{id=~"vigil/(job/.*|more|check)|vigil-server/receiver/.*"}
            and on () (vigil_jobs or up{job=~"vigil.*"}))
        unless on (instance) instance:shoal_stale
        unless (
          shoal_problem{part!="postgresql", store=~".*postgresql://.*", id=~"[^/]*/unavailable"}
            and on (instance) shoal_problem{id="postgresql/unavailable"})
        unless (
          shoal_problem{id="dlock/unavailable"}
            and on (instance, store) shoal_problem{id="raftd/no-leader"}))
      or
      max by (store, part, id) (ALERTS{alertname="ShoalProblem", alertstate="firing"})
        and on (store, part) store_part:shoal_unreadable
    for: 5m
    labels: {severity: warning}
    annotations:
      summary:
        "{{ $labels.store }} has the problem {{ $labels.id }}. Run 'shoal doctor --all-users'."

  - alert: ShoalMetricsStale
    expr: instance:shoal_stale
    labels: {severity: warning}
    annotations:
      summary: The command 'shoal metrics' has not run at {{ $labels.instance }} for ten minutes.
