# Test cases for shoal.rules.yml.  Run them with: promtool test rules shoal.rules.test.yml
#
# Each case compares all firing alerts with a list, so it also fails if another rule reports the
# same problem a second time.
rule_files: [shoal.rules.yml]
evaluation_interval: 1m
tests:
- name: a member that is down is one alert, which lasts through an outage of the cluster
  interval: 1m
  input_series:
  - {series: 'up{job="raftd", instance="a"}', values: 1x30}
  - {series: 'up{job="raftd", instance="b"}', values: 1x9 0x9 1x10}
  - {series: 'up{job="raftd", instance="c"}', values: 0x24 1x5}
  - {series: 'raftd_raft_has_leader{job="raftd", instance="a"}', values: 1x9 0x9 1x10}
  - {series: 'raftd_raft_is_leader{job="raftd", instance="a"}', values: 1x9 0x9 1x10}
  - {series: 'raftd_raft_member_up{job="raftd", instance="a", member="b"}', values: 1x9 0x9 1x10}
  - {series: 'raftd_raft_member_up{job="raftd", instance="a", member="c"}', values: 0x24 1x5}
  - {series: 'raftd_raft_member_up{job="raftd", instance="b", member="c"}', values: 0x9 stale}
  promql_expr_test:
  - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
    eval_time: 1m
    exp_samples: []
  - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
    eval_time: 5m
    exp_samples:
    - {labels: '{alertname="RaftdMemberDown", job="raftd", member="c"}', value: 1}
  - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
    eval_time: 15m
    exp_samples:
    - {labels: '{alertname="RaftdMemberDown", job="raftd", member="c"}', value: 1}
    - {labels: '{alertname="RaftdNoLeader", job="raftd"}', value: 1}
  - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
    eval_time: 20m
    exp_samples:
    - {labels: '{alertname="RaftdMemberDown", job="raftd", member="c"}', value: 1}
  - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
    eval_time: 25m
    exp_samples: []

- name: a cluster in which no member replies has no leader
  interval: 1m
  input_series:
  - {series: 'up{job="raftd", instance="a"}', values: 0x10}
  - {series: 'up{job="raftd", instance="b"}', values: 0x10}
  - {series: 'up{job="raftd", instance="c"}', values: 0x10}
  promql_expr_test:
  - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
    eval_time: 5m
    exp_samples:
    - {labels: '{alertname="RaftdNoLeader", job="raftd"}', value: 1}

- name: a member that is cut off does not report the other members
  interval: 1m
  input_series:
  - {series: 'raftd_raft_has_leader{job="raftd", instance="a"}', values: 1x10}
  - {series: 'raftd_raft_is_leader{job="raftd", instance="a"}', values: 1x10}
  - {series: 'raftd_raft_member_up{job="raftd", instance="a", member="c"}', values: 0x10}
  - {series: 'raftd_raft_has_leader{job="raftd", instance="c"}', values: 0x10}
  - {series: 'raftd_raft_is_leader{job="raftd", instance="c"}', values: 0x10}
  - {series: 'raftd_raft_member_up{job="raftd", instance="c", member="a"}', values: 0x10}
  - {series: 'raftd_raft_member_up{job="raftd", instance="c", member="b"}', values: 0x10}
  promql_expr_test:
  - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
    eval_time: 5m
    exp_samples:
    - {labels: '{alertname="RaftdMemberDown", job="raftd", member="c"}', value: 1}

- name: a healthy member that cannot be scraped is a target that is down
  interval: 1m
  input_series:
  - {series: 'up{job="raftd", instance="a"}', values: 1x10}
  - {series: 'up{job="raftd", instance="b"}', values: 0x10}
  - {series: 'raftd_raft_has_leader{job="raftd", instance="a"}', values: 1x10}
  - {series: 'raftd_raft_is_leader{job="raftd", instance="a"}', values: 1x10}
  - {series: 'raftd_raft_member_up{job="raftd", instance="a", member="b"}', values: 1x10}
  - {series: 'up{job="vigil", instance="mon"}', values: 0x10}
  - {series: 'up{job="other", instance="x"}', values: 0x10}
  promql_expr_test:
  - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
    eval_time: 5m
    exp_samples:
    - {labels: '{alertname="ShoalTargetDown", job="raftd", instance="b"}', value: 1}
    - {labels: '{alertname="ShoalTargetDown", job="vigil", instance="mon"}', value: 1}

- name: frequent elections are one alert for the cluster, and a single failover is no alert
  interval: 1m
  input_series:
  - {series: 'raftd_raft_leader_changes_total{job="raftd", instance="a"}', values: 0+1x40}
  - {series: 'raftd_raft_leader_changes_total{job="raftd", instance="b"}', values: 0+1x40}
  - {series: 'raftd_raft_leader_changes_total{job="raftd-2", instance="d"}', values: 0x9 2x30}
  promql_expr_test:
  - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
    eval_time: 10m
    exp_samples: []
  - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
    eval_time: 24m
    exp_samples:
    - {labels: '{alertname="RaftdManyElections", job="raftd"}', value: 1}

- name: slow syncs and a full disk are reported for the node that has them
  interval: 1m
  input_series:
  - series: 'raftd_disk_sync_duration_seconds_bucket{job="raftd", instance="a", le="0.25"}'
    values: 0+90x30
  - series: 'raftd_disk_sync_duration_seconds_bucket{job="raftd", instance="a", le="0.5"}'
    values: 0+100x30
  - series: 'raftd_disk_sync_duration_seconds_bucket{job="raftd", instance="a", le="+Inf"}'
    values: 0+100x30
  - series: 'raftd_disk_sync_duration_seconds_bucket{job="raftd", instance="b", le="0.25"}'
    values: 0+100x30
  - series: 'raftd_disk_sync_duration_seconds_bucket{job="raftd", instance="b", le="0.5"}'
    values: 0+100x30
  - series: 'raftd_disk_sync_duration_seconds_bucket{job="raftd", instance="b", le="+Inf"}'
    values: 0+100x30
  - {series: 'raftd_disk_free_bytes{job="raftd", instance="a"}', values: 6x30}
  - {series: 'raftd_disk_size_bytes{job="raftd", instance="a"}', values: 100x30}
  - {series: 'raftd_disk_free_bytes{job="raftd", instance="b"}', values: 4x30}
  - {series: 'raftd_disk_size_bytes{job="raftd", instance="b"}', values: 100x30}
  promql_expr_test:
  - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
    eval_time: 10m
    exp_samples: []
  - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
    eval_time: 20m
    exp_samples:
    - {labels: '{alertname="RaftdSlowSyncs", job="raftd", instance="a"}', value: 1}
    - {labels: '{alertname="RaftdDiskLow", job="raftd", instance="b"}', value: 1}

- name: missing copies and lost records are each one alert for the ring
  interval: 1m
  input_series:
  - {series: 'chordd_copied{job="chordd", instance="a"}', values: 0x9 1x10}
  - {series: 'chordd_copied{job="chordd", instance="b"}', values: 0x11 1x8}
  - {series: 'chordd_lost_arcs{job="chordd", instance="a"}', values: 0x14 1x5}
  - {series: 'chordd_lost_arcs{job="chordd", instance="b"}', values: 0x14 2x5}
  promql_expr_test:
  - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
    eval_time: 4m
    exp_samples: []
  - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
    eval_time: 11m
    exp_samples:
    - {labels: '{alertname="ChorddCopiesMissing", job="chordd"}', value: 1}
  - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
    eval_time: 12m
    exp_samples: []
  - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
    eval_time: 15m
    exp_samples:
    - {labels: '{alertname="ChorddRecordsLost", job="chordd"}', value: 1}

- name: two vigil servers give one alert for a job or host, and none for the problems of doctor
  interval: 1m
  input_series:
  - series: 'job_alert{instance="m1", name="queue", host="h1", user="root", kind="failed"}'
    values: 1x4 stale
  - series: 'job_alert{instance="m2", name="queue", host="h1", user="root", kind="failed"}'
    values: 1x4 stale
  - {series: 'vigil_host_alert{instance="m1", host="h2", note="gone"}', values: 1x4 stale}
  - {series: 'vigil_host_alert{instance="m2", host="h2", note="gone"}', values: 1x4 stale}
  - series: 'job_alert{name="shoal-doctor", host="h1", kind="problem", note="evlog/lag/a"}'
    values: 1x10
  promql_expr_test:
  - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
    eval_time: 1m
    exp_samples:
    - labels: '{alertname="VigilJobAlert", name="queue", host="h1", user="root", kind="failed"}'
      value: 1
    - {labels: '{alertname="VigilHostAlert", host="h2", note="gone"}', value: 1}
  - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
    eval_time: 5m
    exp_samples: []

- name: notifications that wait for a quarter of an hour are an alert
  interval: 1m
  input_series:
  - {series: 'vigil_messages_waiting{instance="m1"}', values: 2x20}
  - {series: 'vigil_messages_waiting{instance="m2"}', values: 2x9 0x10}
  promql_expr_test:
  - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
    eval_time: 10m
    exp_samples: []
  - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
    eval_time: 16m
    exp_samples:
    - {labels: '{alertname="VigilMessagesWaiting", instance="m1"}', value: 1}

- name: the problems of a shared store are one alert each, and last through an outage of its server
  interval: 1m
  input_series:
  - series: 'shoal_problems{instance="h1", store="postgresql://db/shop", part="sagarun"}'
    values: 1x24 0x5
  - series: 'shoal_problems{instance="h1", store="postgresql://db/shop", part="evlog"}'
    values: 1x24 0x5
  - series: 'shoal_problem{instance="h1", store="postgresql://db/shop", part="sagarun", id="sagarun/stuck/x"}'
    values: 1x9 stale _x9 1x4 stale
  - series: 'sagarun_no_worker_seconds{instance="h1", store="postgresql://db/shop", saga="mail"}'
    values: 400x9 stale _x9 400x4 0x5
  - series: 'evlog_consumer_lag_events{instance="h1", store="postgresql://db/shop", consumer="slow"}'
    values: 1001x9 stale _x9 1001x4 1000x5
  - series: 'evlog_parked_events{instance="h1", store="postgresql://db/shop", consumer="bad"}'
    values: 2x9 stale _x9 2x4 0x5
  - series: 'shoal_problem{instance="h1", store="postgresql://db/shop", part="postgresql", id="postgresql/unavailable"}'
    values: _x10 1x9 stale
  - series: 'shoal_problem{instance="h1", store="postgresql://db/shop", part="evlog", id="evlog/unavailable"}'
    values: _x10 1x9 stale
  - series: 'shoal_problem{instance="h1", store="postgresql://db/shop", part="sagarun", id="sagarun/unavailable"}'
    values: _x10 1x9 stale
  - series: 'shoal_problem{instance="h2", store="postgresql://db/shop", part="sagarun", id="sagarun/stuck/x"}'
    values: 1x9 stale _x9 1x4 stale
  - series: 'sagarun_no_worker_seconds{instance="h2", store="postgresql://db/shop", saga="mail"}'
    values: 400x9 stale _x9 400x4 0x5
  - series: 'evlog_consumer_lag_events{instance="h2", store="postgresql://db/shop", consumer="slow"}'
    values: 1001x9 stale _x9 1001x4 1000x5
  - series: 'evlog_parked_events{instance="h2", store="postgresql://db/shop", consumer="bad"}'
    values: 2x9 stale _x9 2x4 0x5
  - series: 'shoal_problem{instance="h2", store="postgresql://db/shop", part="postgresql", id="postgresql/unavailable"}'
    values: _x10 1x9 stale
  - series: 'shoal_problem{instance="h2", store="postgresql://db/shop", part="evlog", id="evlog/unavailable"}'
    values: _x10 1x9 stale
  - series: 'shoal_problem{instance="h2", store="postgresql://db/shop", part="sagarun", id="sagarun/unavailable"}'
    values: _x10 1x9 stale
  - series: 'shoal_problem{instance="h1", store="postgresql://db/shop", part="sagarun", id="sagarun/no-worker/mail"}'
    values: 1x9 stale _x9 1x4 stale
  - series: 'shoal_problem{instance="h1", store="postgresql://db/shop", part="evlog", id="evlog/lag/slow"}'
    values: 1x9 stale _x9 1x4 stale
  - series: 'shoal_problem{instance="h1", store="postgresql://db/shop", part="evlog", id="evlog/parked/bad"}'
    values: 1x9 stale _x9 1x4 stale
  promql_expr_test:
  - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
    eval_time: 6m
    exp_samples:
    - labels: '{alertname="SagaStuck", store="postgresql://db/shop", id="sagarun/stuck/x"}'
      value: 1
    - labels: '{alertname="QueueWithoutWorker", store="postgresql://db/shop", saga="mail"}'
      value: 1
    - labels: '{alertname="ConsumerLagging", store="postgresql://db/shop", consumer="slow"}'
      value: 1
    - {labels: '{alertname="EventsParked", store="postgresql://db/shop", consumer="bad"}', value: 1}
  - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
    eval_time: 17m
    exp_samples:
    - labels: '{alertname="SagaStuck", store="postgresql://db/shop", id="sagarun/stuck/x"}'
      value: 1
    - labels: '{alertname="QueueWithoutWorker", store="postgresql://db/shop", saga="mail"}'
      value: 1
    - labels: '{alertname="ConsumerLagging", store="postgresql://db/shop", consumer="slow"}'
      value: 1
    - {labels: '{alertname="EventsParked", store="postgresql://db/shop", consumer="bad"}', value: 1}
    - labels: '{alertname="ShoalProblem", store="postgresql://db/shop", part="postgresql",
        id="postgresql/unavailable"}'
      value: 1
  - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
    eval_time: 21m
    exp_samples:
    - labels: '{alertname="SagaStuck", store="postgresql://db/shop", id="sagarun/stuck/x"}'
      value: 1
    - labels: '{alertname="QueueWithoutWorker", store="postgresql://db/shop", saga="mail"}'
      value: 1
    - labels: '{alertname="ConsumerLagging", store="postgresql://db/shop", consumer="slow"}'
      value: 1
    - {labels: '{alertname="EventsParked", store="postgresql://db/shop", consumer="bad"}', value: 1}
  - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
    eval_time: 25m
    exp_samples: []

- name: stalled work and failed jobs cause one alert each, but a nightly consumer does not
  interval: 1m
  input_series:
  - {series: 'shoal_consumer_waiting_seconds{store="db", consumer="users"}', values: 130000x7 0}
  - {series: 'shoal_consumer_waiting_seconds{store="db", consumer="nightly"}', values: 90000x8}
  - {series: 'shoal_problem{store="db", id="evlog/lag/users"}', values: 1x7 stale}
  - {series: 'shoal_problem{store="db", id="sagarun/failed-jobs/m"}', values: 1x7 stale}
  - {series: 'shoal_problem{store="db", id="sagarun/stalled-jobs/m"}', values: 1x7 stale}
  - {series: 'shoal_problem{store="db", id="sagarun/stalled/s"}', values: 1x7 stale}
  promql_expr_test:
  - expr: count without (alertstate, severity, store) (ALERTS{alertstate="firing"})
    eval_time: 6m
    exp_samples:
    - {labels: '{alertname="ConsumerLagging", consumer="users"}', value: 1}
    - {labels: '{alertname="ShoalProblem", id="sagarun/failed-jobs/m"}', value: 1}
    - {labels: '{alertname="ShoalProblem", id="sagarun/stalled-jobs/m"}', value: 1}
    - {labels: '{alertname="ShoalProblem", id="sagarun/stalled/s"}', value: 1}
  - {expr: ALERTS, eval_time: 9m, exp_samples: []}

- name: a host that cannot read a shared store does not delay a resolution
  interval: 1m
  input_series:
  - {series: 'shoal_problems{instance="h1", store="db", part="sagarun"}', values: 1x1 0x3}
  - series: 'shoal_problem{instance="h1", store="db", part="sagarun", id="sagarun/stuck/x"}'
    values: 1x1 stale
  - {series: 'shoal_problems{instance="h2", store="db", part="sagarun"}', values: 1x5}
  - series: 'shoal_problem{instance="h2", store="db", part="sagarun", id="sagarun/denied"}'
    values: 1x5
  promql_expr_test:
  - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
    eval_time: 1m
    exp_samples:
    - labels: '{alertname="SagaStuck", store="db", id="sagarun/stuck/x"}'
      value: 1
  - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
    eval_time: 2m
    exp_samples: []

- name: a stale host keeps only the alerts of stores that no other host examines
  interval: 1m
  input_series:
  - {series: 'shoal_metrics_timestamp_seconds{instance="h1"}', values: 0x40}
  - {series: 'shoal_problems{instance="h1", store="db", part="sagarun"}', values: 1x40}
  - series: 'shoal_problem{instance="h1", store="db", part="sagarun", id="sagarun/stuck/x"}'
    values: 1x40
  - {series: 'shoal_problems{instance="h1", store="h1:/b", part="breaker"}', values: 1x40}
  - {series: 'shoal_breaker_open{instance="h1", store="h1:/b", name="api"}', values: 1x40}
  - {series: 'shoal_metrics_timestamp_seconds{instance="h2"}', values: 0+60x40}
  - {series: 'shoal_problems{instance="h2", store="db", part="sagarun"}', values: 0x40}
  promql_expr_test:
  - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
    eval_time: 40m
    exp_samples:
    - {labels: '{alertname="BreakerOpen", store="h1:/b", name="api"}', value: 1}
    - {labels: '{alertname="ShoalMetricsStale", instance="h1"}', value: 1}

- name: the alerts of a host that cannot be scraped last for a quarter of an hour
  interval: 1m
  input_series:
  - {series: 'shoal_problems{instance="h1", store="h1:/b", part="breaker"}', values: 1x6 stale}
  - {series: 'shoal_breaker_open{instance="h1", store="h1:/b", name="api"}', values: 1x6 stale}
  - {series: 'shoal_problems{instance="h1", store="h1:/e", part="evlog"}', values: 1x6 stale}
  - series: 'shoal_problem{instance="h1", store="h1:/e", part="evlog", id="evlog/damaged"}'
    values: 1x6 stale
  promql_expr_test:
  - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
    eval_time: 20m
    exp_samples:
    - labels: '{alertname="BreakerOpen", store="h1:/b", name="api"}'
      value: 1
    - labels: '{alertname="ShoalProblem", store="h1:/e", part="evlog", id="evlog/damaged"}'
      value: 1
  - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
    eval_time: 23m
    exp_samples: []

- name: a failed scrape of vigil or of the ring resolves no alert
  interval: 1m
  input_series:
  - {series: 'up{job="vigil", instance="m"}', values: 1x5 0 1x3}
  - series: 'job_alert{instance="m", name="queue", host="h1", kind="failed"}'
    values: 1x5 stale 1 stale
  - {series: 'vigil_host_alert{instance="m", host="h2", note="gone"}', values: 1x5 stale 1 stale}
  - {series: 'up{job="chordd", instance="a"}', values: 1x5 0 1x3}
  - {series: 'chordd_copied{job="chordd", instance="a"}', values: 0x5 stale 0 1}
  - {series: 'chordd_lost_arcs{job="chordd", instance="a"}', values: 1x5 stale 1 0}
  promql_expr_test:
  - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
    eval_time: 6m
    exp_samples:
    - labels: '{alertname="VigilJobAlert", name="queue", host="h1", kind="failed"}'
      value: 1
    - labels: '{alertname="VigilHostAlert", host="h2", note="gone"}'
      value: 1
    - labels: '{alertname="ChorddCopiesMissing", job="chordd"}'
      value: 1
    - labels: '{alertname="ChorddRecordsLost", job="chordd"}'
      value: 1
  - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
    eval_time: 8m
    exp_samples: []

- name: locks in a cluster without a leader are not a second alert
  interval: 1m
  input_series:
  - {series: 'up{job="raftd", instance="a"}', values: 0x10}
  - series: 'shoal_problem{instance="h1", store="http://a,b", part="raftd", id="raftd/no-leader"}'
    values: 1x10
  - series: 'shoal_problem{instance="h1", store="http://a,b", part="dlock", id="dlock/unavailable"}'
    values: 1x10
  promql_expr_test:
  - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
    eval_time: 6m
    exp_samples:
    - labels: '{alertname="RaftdNoLeader", job="raftd"}'
      value: 1

- name: the same problem in the directories of two hosts is two alerts
  interval: 1m
  input_series:
  - series: 'shoal_problem{instance="h1", store="h1:/e", part="evlog", id="evlog/damaged"}'
    values: 1x10
  - series: 'shoal_problem{instance="h2", store="h2:/e", part="evlog", id="evlog/damaged"}'
    values: 1x10
  - series: 'shoal_problem{instance="h1", store="x", part="raftd", id="raftd/no-leader"}'
    values: 1x10
  - series: 'shoal_problem{instance="h1", store="x", part="chordd", id="chordd/too-few-nodes"}'
    values: 1x10
  - series: 'shoal_problem{instance="h1", store="x", part="vigil", id="vigil/job/h1:root:queue"}'
    values: 1x10
  - {series: 'vigil_jobs{instance="m1"}', values: 1x10}
  promql_expr_test:
  - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
    eval_time: 6m
    exp_samples:
    - labels: '{alertname="ShoalProblem", store="h1:/e", part="evlog", id="evlog/damaged"}'
      value: 1
    - labels: '{alertname="ShoalProblem", store="h2:/e", part="evlog", id="evlog/damaged"}'
      value: 1

- name: a failed job is an alert without a vigil server
  interval: 1m
  input_series:
  - series: 'shoal_problem{instance="h1", store="x", part="vigil", id="vigil/job/h1:root:a"}'
    values: 1x10
  promql_expr_test:
  - expr: count by (alertname, id) (ALERTS{alertstate="firing"})
    eval_time: 6m
    exp_samples:
    - {labels: '{alertname="ShoalProblem", id="vigil/job/h1:root:a"}', value: 1}

- name: a breaker is an alert if it stays open for five minutes
  interval: 1m
  input_series:
  - {series: 'shoal_breaker_open{store="h1:/b", name="api"}', values: 1x9 0x5}
  - {series: 'shoal_breaker_open{store="h2:/b", name="api"}', values: 1x2 0x12}
  - series: 'shoal_problem{instance="h1", store="h1:/b", part="breaker", id="breaker/open/api"}'
    values: 1x9 stale
  promql_expr_test:
  - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
    eval_time: 2m
    exp_samples: []
  - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
    eval_time: 6m
    exp_samples:
    - {labels: '{alertname="BreakerOpen", store="h1:/b", name="api"}', value: 1}
  - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
    eval_time: 10m
    exp_samples: []

- name: a lock is an alert if it has a waiter for a day, even if a scrape fails
  interval: 1m
  input_series:
  - {series: 'shoal_problems{store="h1:/l", part="dlock"}', values: 0x600 stale 0x900}
  - {series: 'shoal_lock_waiters{store="h1:/l", name="db"}', values: 1x600 stale 1x850 0x50}
  - {series: 'shoal_lock_waiters{store="h1:/l", name="busy"}', values: 1x700 0 1x800}
  promql_expr_test:
  - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
    eval_time: 23h59m
    exp_samples: []
  - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
    eval_time: 24h1m
    exp_samples:
    - {labels: '{alertname="LockContended", store="h1:/l", name="db"}', value: 1}
  - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
    eval_time: 24h20m
    exp_samples: []

- name: a standby is not a waiter, and does not hide a waiter
  interval: 1m
  input_series:
  - {series: 'shoal_lock_waiters{store="h1:/l", name="service"}', values: 2x1500}
  - {series: 'shoal_lock_standbys{store="h1:/l", name="service"}', values: 2x1500}
  - {series: 'shoal_lock_waiters{store="h1:/l", name="db"}', values: 3x1500}
  - {series: 'shoal_lock_standbys{store="h1:/l", name="db"}', values: 2x1500}
  promql_expr_test:
  - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
    eval_time: 24h1m
    exp_samples:
    - {labels: '{alertname="LockContended", store="h1:/l", name="db"}', value: 1}

- name: a host on which shoal metrics no longer runs is an alert
  interval: 1m
  input_series:
  - {series: 'shoal_metrics_timestamp_seconds{instance="h1"}', values: 0+60x20}
  - {series: 'shoal_metrics_timestamp_seconds{instance="h2"}', values: 0x20}
  promql_expr_test:
  - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
    eval_time: 10m
    exp_samples: []
  - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
    eval_time: 11m
    exp_samples:
    - {labels: '{alertname="ShoalMetricsStale", instance="h2"}', value: 1}
