# promtool test rules alerts_test.yml
# TestAlertRules of internal/test/deploy runs each test with a scrape every 15 s, and every minute.
rule_files: [alerts.yml]
evaluation_interval: 15s
tests:
  - name: all is well, and nothing fires
    interval: 15s
    input_series:
      - {series: 'up{job="bfsd-replica",instance="a"}', values: '1x60'}
      - {series: 'up{job="bfsd-replica",instance="b"}', values: '1x60'}
      - {series: 'up{job="bfsd-replica",instance="c"}', values: '1x60'}
      - {series: 'up{job="bfsd-replica",instance="d"}', values: '1x60'}
      - {series: 'up{job="bfsd-gateway",instance="g"}', values: '1x60'}
      - {series: 'bfsd_committed_sequence{instance="a"}', values: '1000+500x60'}
      - {series: 'bfsd_committed_sequence{instance="b"}', values: '1000+500x60'}
      - {series: 'bfsd_committed_sequence{instance="c"}', values: '998+500x60'}
      - {series: 'bfsd_committed_sequence{instance="d"}', values: '900+500x60'}
      - {series: 'bfsd_client_replies_total{job="bfsd-gateway",instance="g",replica="0",outcome="matched"}', values: '0+500x60'}
      - {series: 'bfsd_client_replies_total{job="bfsd-gateway",instance="g",replica="0",outcome="mismatched"}', values: '3x60'}
      - {series: 'bfsd_client_slots_in_use{instance="g"}', values: '4x60'}
      - {series: 'bfsd_client_calls_completed_total{instance="g"}', values: '0+500x60'}
      - {series: 'bfsd_in_doubt{instance="a"}', values: '0x60'}
      - {series: 'bfsd_view_changes_total{instance="a",reason="term_over"}', values: '0+1x60'}
      - {series: 'bfsd_link_up{instance="a",peer="replica 1"}', values: '1x60'}
      - {series: 'bfsd_link_up{instance="a",peer="replica 2"}', values: '1x60'}
      - {series: 'bfsd_build_info{instance="a",revision="x"}', values: '1x60'}
      - {series: 'bfsd_build_info{instance="b",revision="x"}', values: '1x60'}
    promql_expr_test:
      - {expr: 'count by (alertname) (ALERTS)', eval_time: 15m, exp_samples: []}

  - name: one of four is down, then two
    interval: 15s
    input_series:
      - {series: 'up{job="bfsd-replica",instance="a"}', values: '1x60'}
      - {series: 'up{job="bfsd-replica",instance="b"}', values: '1x60'}
      - {series: 'up{job="bfsd-replica",instance="c"}', values: '1x4 0x56'}
      - {series: 'up{job="bfsd-replica",instance="d"}', values: '1x39 0x21'}
    promql_expr_test:
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 3m
        exp_samples:
          - {labels: '{alertname="BfsdReplicaDown",instance="c"}', value: 1}
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 8m
        exp_samples:
          - {labels: '{alertname="BfsdReplicaDown"}', value: 1}
          - {labels: '{alertname="BfsdNoFaultLeft"}', value: 1}
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 13m
        exp_samples:
          - {labels: '{alertname="BfsdReplicaDown"}', value: 2}
          - {labels: '{alertname="BfsdQuorumLost"}', value: 1}

  - name: replica 2 lies, once
    interval: 15s
    input_series:
      - {series: 'bfsd_client_replies_total{job="bfsd-gateway",instance="g",replica="1",outcome="mismatched"}', values: '0x60'}
      - {series: 'bfsd_client_replies_total{job="bfsd-gateway",instance="g",replica="2",outcome="mismatched"}', values: '0x8 1x52'}
    alert_rule_test:
      - alertname: BfsdReplicaLies
        eval_time: 2m
        exp_alerts: []
      - alertname: BfsdReplicaLies
        eval_time: 3m
        exp_alerts:
          - exp_labels: {severity: ticket, replica: "2"}
            exp_annotations:
              summary: replica 2 gives different answers from 2f+1 others
              description: "Users saw nothing of it. bfsd doctor names who saw it. Unless that is one gateway which you distrust, treat its machine as broken into, or its memory as broken: take it off the network, find out, and replace it with a new key: bfsd member replace 2 --host HOST."
      - alertname: BfsdReplicaLies
        eval_time: 9m
        exp_alerts: []

  - name: replica d stands still, and a liar says that it is far ahead
    interval: 15s
    input_series:
      - {series: 'bfsd_committed_sequence{instance="a"}', values: '1000+100x60'}
      - {series: 'bfsd_committed_sequence{instance="b"}', values: '1000+100x60'}
      - {series: 'bfsd_committed_sequence{instance="c"}', values: '1000+100x60'}
      - {series: 'bfsd_committed_sequence{instance="d"}', values: '1000x60'}
      - {series: 'bfsd_committed_sequence{instance="liar"}', values: '1000000000x60'}
    promql_expr_test:
      - {expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})', eval_time: 30s, exp_samples: []}
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 5m
        exp_samples:
          - {labels: '{alertname="BfsdReplicaLags",instance="d"}', value: 1}

  - name: replica d of a busy cluster is scraped 55 seconds before the others
    interval: 15s
    input_series:
      - {series: 'bfsd_committed_sequence{instance="a"}', values: '5500+1500x40'}
      - {series: 'bfsd_committed_sequence{instance="b"}', values: '5500+1500x40'}
      - {series: 'bfsd_committed_sequence{instance="c"}', values: '5500+1500x40'}
      - {series: 'bfsd_committed_sequence{instance="d"}', values: '0+1500x40'}
    promql_expr_test:
      - {expr: 'count by (alertname) (ALERTS)', eval_time: 10m, exp_samples: []}

  - name: from the fifth minute, calls hang at one gateway, pause at another, and a third is idle
    interval: 15s
    input_series:
      - {series: 'bfsd_client_slots_in_use{instance="hangs"}', values: '4x40'}
      - {series: 'bfsd_client_calls_completed_total{instance="hangs"}', values: '0+10x20 200x19'}
      - {series: 'bfsd_client_slots_in_use{instance="pauses"}', values: '4x40'}
      - {series: 'bfsd_client_calls_completed_total{instance="pauses"}', values: '0+10x20 200x3 210+10x15'}
      - {series: 'bfsd_client_slots_in_use{instance="idle"}', values: '0x40'}
      - {series: 'bfsd_client_calls_completed_total{instance="idle"}', values: '7x40'}
    promql_expr_test:
      - expr: 'count by (alertname, instance) (last_over_time(ALERTS{alertstate="firing"}[8m]))'
        eval_time: 8m
        exp_samples:
          - {labels: '{alertname="BfsdStuck",instance="hangs"}', value: 1}

  - name: disks, doubts, clocks, views and links
    interval: 15s
    input_series:
      - {series: 'up{instance="a"}', values: '1x80'}
      - {series: 'bfsd_in_doubt{instance="a"}', values: '1x80'}
      - {series: 'bfsd_link_up{instance="a",peer="replica 1"}', values: '0x80'}
      - {series: 'bfsd_link_up{instance="down",peer="replica 1"}', values: '0x80'}
      - {series: 'bfsd_suspicions_total{instance="a",replica="1",what="bad_choice"}', values: '0+1x80'}
      - {series: 'bfsd_state_corruptions_total{instance="d"}', values: '0x8 1x72'}
      - {series: 'bfsd_view_changes_total{instance="a",reason="timeout"}', values: '0+1x80'}
      - {series: 'bfsd_store_free_bytes{instance="a"}', values: '100x80'}
      - {series: 'bfsd_store_faults_total{instance="b",fault="database_damaged"}', values: '1x80'}
      - {series: 'bfsd_store_sync_seconds_bucket{instance="a",le="0.4"}', values: '0+10x80'}
      - {series: 'bfsd_store_sync_seconds_bucket{instance="a",le="0.8"}', values: '0+20x80'}
      - {series: 'bfsd_store_sync_seconds_bucket{instance="a",le="+Inf"}', values: '0+20x80'}
      - {series: 'bfsd_nfs_call_seconds_bucket{instance="g",procedure="READ",le="1"}', values: '0+10x80'}
      - {series: 'bfsd_nfs_call_seconds_bucket{instance="g",procedure="READ",le="4"}', values: '0+20x80'}
      - {series: 'bfsd_nfs_call_seconds_bucket{instance="g",procedure="READ",le="+Inf"}', values: '0+20x80'}
      - {series: 'bfsd_nfs_events_total{instance="g",reason="denied"}', values: '0+100x80'}
      - {series: 'bfsd_files_bytes{instance="a"}', values: '95x80'}
      - {series: 'bfsd_files_limit_bytes{instance="a"}', values: '100x80'}
      - {series: 'bfsd_client_slots_in_use{instance="g"}', values: '4x80'}
      - {series: 'bfsd_client_calls_completed_total{instance="g"}', values: '7x80'}
      - {series: 'up{job="bfsd-gateway",instance="h"}', values: '0x80'}
      - {series: 'bfsd_build_info{instance="a",revision="x"}', values: '1x400'}
      - {series: 'bfsd_build_info{instance="b",revision="y"}', values: '1x400'}
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 18m
        exp_samples:
          - {labels: '{alertname="BfsdReplicaInDoubt"}', value: 1}
          - {labels: '{alertname="BfsdLinkDown"}', value: 1}
          - {labels: '{alertname="BfsdClocksApart"}', value: 1}
          - {labels: '{alertname="BfsdStateCorrupted"}', value: 1}
          - {labels: '{alertname="BfsdViewChangesOften"}', value: 1}
          - {labels: '{alertname="BfsdDiskFull"}', value: 1}
          - {labels: '{alertname="BfsdDiskFault"}', value: 1}
          - {labels: '{alertname="BfsdFilesFull"}', value: 1}
          - {labels: '{alertname="BfsdDiskSlow"}', value: 1}
          - {labels: '{alertname="BfsdCallsSlow"}', value: 1}
          - {labels: '{alertname="BfsdClientsMisbehave"}', value: 1}
          - {labels: '{alertname="BfsdStuck"}', value: 1}
          - {labels: '{alertname="BfsdGatewayDown"}', value: 1}
      - expr: 'count by (alertname) (ALERTS{alertstate="firing",alertname="BfsdVersionsDiffer"})'
        eval_time: 61m
        exp_samples:
          - {labels: '{alertname="BfsdVersionsDiffer"}', value: 1}

  - name: snapshots fill the file system, and one replica names others
    interval: 1m
    input_series:
      - {series: 'up{job="bfsd-replica",instance="a"}', values: '1x10'}
      - {series: 'up{job="bfsd-replica",instance="b"}', values: '1x10'}
      - {series: 'up{job="bfsd-replica",instance="c"}', values: '1x10'}
      - {series: 'up{job="bfsd-replica",instance="d"}', values: '1x10'}
      - {series: 'bfsd_files_surplus_snapshot_bytes{job="bfsd-replica",instance="a",snapshots="tuesday"}', values: '1000x10'}
      - {series: 'bfsd_files_surplus_snapshot_bytes{job="bfsd-replica",instance="b",snapshots="tuesday"}', values: '1000x10'}
      - {series: 'bfsd_files_surplus_snapshot_bytes{job="bfsd-replica",instance="c",snapshots=""}', values: '0x10'}
      - {series: 'bfsd_files_surplus_snapshot_bytes{job="bfsd-replica",instance="d",snapshots="audit"}', values: '9000x10'}
    promql_expr_test:
      - expr: 'count by (alertname, snapshots) (ALERTS{alertstate="firing"})'
        eval_time: 7m
        exp_samples:
          - {labels: '{alertname="BfsdSnapshotsFillFiles",snapshots="tuesday"}', value: 1}

  - name: one replica, and then a second, expects snapshots to fill a half-empty file system
    interval: 1m
    input_series:
      - {series: 'up{job="bfsd-replica",instance="a"}', values: '1x20'}
      - {series: 'up{job="bfsd-replica",instance="b"}', values: '1x20'}
      - {series: 'up{job="bfsd-replica",instance="c"}', values: '1x20'}
      - {series: 'up{job="bfsd-replica",instance="d"}', values: '1x20'}
      - {series: 'bfsd_files_bytes{job="bfsd-replica",instance="a"}', values: '50x20'}
      - {series: 'bfsd_files_bytes{job="bfsd-replica",instance="b"}', values: '50x20'}
      - {series: 'bfsd_files_bytes{job="bfsd-replica",instance="c"}', values: '50x20'}
      - {series: 'bfsd_files_bytes{job="bfsd-replica",instance="d"}', values: '50x20'}
      - {series: 'bfsd_files_limit_bytes{job="bfsd-replica",instance="a"}', values: '100x20'}
      - {series: 'bfsd_files_limit_bytes{job="bfsd-replica",instance="b"}', values: '100x20'}
      - {series: 'bfsd_files_limit_bytes{job="bfsd-replica",instance="c"}', values: '100x20'}
      - {series: 'bfsd_files_limit_bytes{job="bfsd-replica",instance="d"}', values: '100x20'}
      - {series: 'bfsd_files_full_in_seconds{job="bfsd-replica",instance="a"}', values: '36000x20'}
      - {series: 'bfsd_files_full_in_seconds{job="bfsd-replica",instance="b"}', values: '0x9 36000x10'}
      - {series: 'bfsd_files_full_in_seconds{job="bfsd-replica",instance="c"}', values: '0x20'}
      - {series: 'bfsd_files_full_in_seconds{job="bfsd-replica",instance="d"}', values: '0x20'}
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 9m
        exp_samples: []
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 17m
        exp_samples:
          - {labels: '{alertname="BfsdFilesFull"}', value: 1}

  - name: a snapshot is overdue, although one replica denies it
    interval: 1m
    input_series:
      - {series: 'up{job="bfsd-replica",instance="a"}', values: '1x60'}
      - {series: 'up{job="bfsd-replica",instance="b"}', values: '1x60'}
      - {series: 'up{job="bfsd-replica",instance="c"}', values: '1x60'}
      - {series: 'up{job="bfsd-replica",instance="d"}', values: '1x60'}
      - {series: 'bfsd_snapshot_overdue_seconds{job="bfsd-replica",instance="a"}', values: '0+60x60'}
      - {series: 'bfsd_snapshot_overdue_seconds{job="bfsd-replica",instance="b"}', values: '0+60x60'}
      - {series: 'bfsd_snapshot_overdue_seconds{job="bfsd-replica",instance="c"}', values: '0+60x60'}
      - {series: 'bfsd_snapshot_overdue_seconds{job="bfsd-replica",instance="d"}', values: '0x60'}
    promql_expr_test:
      - expr: 'count by (alertname, export) (ALERTS{alertstate="firing"})'
        eval_time: 14m
        exp_samples: []
      - expr: 'count by (alertname, export) (ALERTS{alertstate="firing"})'
        eval_time: 17m
        exp_samples:
          - {labels: '{alertname="BfsdSnapshotOverdue"}', value: 1}

  - name: no snapshot is due, as in a new cluster or without a schedule, and one replica lags or lies in two series
    interval: 1m
    input_series:
      - {series: 'up{job="bfsd-replica",instance="a"}', values: '1x60'}
      - {series: 'up{job="bfsd-replica",instance="b"}', values: '1x60'}
      - {series: 'up{job="bfsd-replica",instance="c"}', values: '1x60'}
      - {series: 'up{job="bfsd-replica",instance="d"}', values: '1x60'}
      - {series: 'bfsd_snapshot_overdue_seconds{job="bfsd-replica",instance="a"}', values: '0x60'}
      - {series: 'bfsd_snapshot_overdue_seconds{job="bfsd-replica",instance="b"}', values: '0x60'}
      - {series: 'bfsd_snapshot_overdue_seconds{job="bfsd-replica",instance="c"}', values: '0x60'}
      - {series: 'bfsd_snapshot_overdue_seconds{job="bfsd-replica",instance="d"}', values: '9000+60x60'}
      - {series: 'bfsd_snapshot_overdue_seconds{job="bfsd-replica",instance="d",again="1"}', values: '9000x60'}
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS)'
        eval_time: 30m
        exp_samples: []

  - name: exports are near their quotas of bytes and of files, although one replica denies it
    interval: 1m
    input_series:
      - {series: 'up{job="bfsd-replica",instance="a"}', values: '1x60'}
      - {series: 'up{job="bfsd-replica",instance="b"}', values: '1x60'}
      - {series: 'up{job="bfsd-replica",instance="c"}', values: '1x60'}
      - {series: 'up{job="bfsd-replica",instance="d"}', values: '1x60'}
      - {series: 'bfsd_quota_export_bytes{job="bfsd-replica",instance="a",export="/home"}', values: '80+1x60'}
      - {series: 'bfsd_quota_export_limit_bytes{job="bfsd-replica",instance="a",export="/home"}', values: '100x60'}
      - {series: 'bfsd_quota_export_files{job="bfsd-replica",instance="a",export="/mail"}', values: '95x60'}
      - {series: 'bfsd_quota_export_limit_files{job="bfsd-replica",instance="a",export="/mail"}', values: '100x60'}
      - {series: 'bfsd_quota_export_bytes{job="bfsd-replica",instance="b",export="/home"}', values: '80+1x60'}
      - {series: 'bfsd_quota_export_limit_bytes{job="bfsd-replica",instance="b",export="/home"}', values: '100x60'}
      - {series: 'bfsd_quota_export_files{job="bfsd-replica",instance="b",export="/mail"}', values: '95x60'}
      - {series: 'bfsd_quota_export_limit_files{job="bfsd-replica",instance="b",export="/mail"}', values: '100x60'}
      - {series: 'bfsd_quota_export_bytes{job="bfsd-replica",instance="d",export="/home"}', values: '0x60'}
      - {series: 'bfsd_quota_export_limit_bytes{job="bfsd-replica",instance="d",export="/home"}', values: '100x60'}
    promql_expr_test:
      - expr: 'count by (alertname, export) (ALERTS{alertstate="firing"})'
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="BfsdExportNearQuota",export="/mail"}', value: 1}
      - expr: 'count by (alertname, export) (ALERTS{alertstate="firing"})'
        eval_time: 17m
        exp_samples:
          - {labels: '{alertname="BfsdExportNearQuota",export="/home"}', value: 1}
          - {labels: '{alertname="BfsdExportNearQuota",export="/mail"}', value: 1}

  - name: one replica alone says that an export is full, and invents another in two series
    interval: 1m
    input_series:
      - {series: 'up{job="bfsd-replica",instance="a"}', values: '1x60'}
      - {series: 'up{job="bfsd-replica",instance="b"}', values: '1x60'}
      - {series: 'up{job="bfsd-replica",instance="c"}', values: '1x60'}
      - {series: 'up{job="bfsd-replica",instance="d"}', values: '1x60'}
      - {series: 'bfsd_quota_export_bytes{job="bfsd-replica",instance="a",export="/home"}', values: '50x60'}
      - {series: 'bfsd_quota_export_limit_bytes{job="bfsd-replica",instance="a",export="/home"}', values: '100x60'}
      - {series: 'bfsd_quota_export_files{job="bfsd-replica",instance="a",export="/home"}', values: '1000x60'}
      - {series: 'bfsd_quota_export_bytes{job="bfsd-replica",instance="b",export="/home"}', values: '50x60'}
      - {series: 'bfsd_quota_export_limit_bytes{job="bfsd-replica",instance="b",export="/home"}', values: '100x60'}
      - {series: 'bfsd_quota_export_files{job="bfsd-replica",instance="b",export="/home"}', values: '1000x60'}
      - {series: 'bfsd_quota_export_bytes{job="bfsd-replica",instance="d",export="/home"}', values: '100x60'}
      - {series: 'bfsd_quota_export_limit_bytes{job="bfsd-replica",instance="d",export="/home"}', values: '100x60'}
      - {series: 'bfsd_quota_export_files{job="bfsd-replica",instance="d",export="/none"}', values: '9x60'}
      - {series: 'bfsd_quota_export_limit_files{job="bfsd-replica",instance="d",export="/none"}', values: '9x60'}
      - {series: 'bfsd_quota_export_files{job="bfsd-replica",instance="d",export="/none",again="1"}', values: '9x60'}
      - {series: 'bfsd_quota_export_limit_files{job="bfsd-replica",instance="d",export="/none",again="1"}', values: '9x60'}
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS)'
        eval_time: 30m
        exp_samples: []

  - name: directories are near their quotas, although one replica exaggerates and one lags
    interval: 1m
    input_series:
      - {series: 'up{job="bfsd-replica",instance="a"}', values: '1x60'}
      - {series: 'up{job="bfsd-replica",instance="b"}', values: '1x60'}
      - {series: 'up{job="bfsd-replica",instance="c"}', values: '1x60'}
      - {series: 'up{job="bfsd-replica",instance="d"}', values: '1x60'}
      - {series: 'bfsd_quota_directories_nearly_full{job="bfsd-replica",instance="a"}', values: '3x60'}
      - {series: 'bfsd_quota_directories_nearly_full{job="bfsd-replica",instance="b"}', values: '3x60'}
      - {series: 'bfsd_quota_directories_nearly_full{job="bfsd-replica",instance="c"}', values: '0x60'}
      - {series: 'bfsd_quota_directories_nearly_full{job="bfsd-replica",instance="d"}', values: '999x60'}
      - {series: 'bfsd_quota_directories_nearly_full{job="bfsd-replica",instance="d",again="1"}', values: '999x60'}
    alert_rule_test:
      - alertname: BfsdDirectoriesNearQuota
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: ticket}
            exp_annotations:
              summary: "directories that have used 90% of their quota or more: 3"
              description: "Past a quota users get 'Disk quota exceeded'. bfsd quota show --dir / lists the fullest first, and bfsd quota set --dir raises a limit."

  - name: directories are refused, although one replica exaggerates and one lags
    interval: 1m
    input_series:
      - {series: 'up{job="bfsd-replica",instance="a"}', values: '1x60'}
      - {series: 'up{job="bfsd-replica",instance="b"}', values: '1x60'}
      - {series: 'up{job="bfsd-replica",instance="c"}', values: '1x60'}
      - {series: 'up{job="bfsd-replica",instance="d"}', values: '1x60'}
      - {series: 'bfsd_quota_directories_refused{job="bfsd-replica",instance="a"}', values: '3x60'}
      - {series: 'bfsd_quota_directories_refused{job="bfsd-replica",instance="b"}', values: '3x60'}
      - {series: 'bfsd_quota_directories_refused{job="bfsd-replica",instance="c"}', values: '0x60'}
      - {series: 'bfsd_quota_directories_refused{job="bfsd-replica",instance="d"}', values: '999x60'}
      - {series: 'bfsd_quota_directories_refused{job="bfsd-replica",instance="d",again="1"}', values: '999x60'}
    alert_rule_test:
      - alertname: BfsdDirectoriesRefused
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: ticket}
            exp_annotations:
              summary: "directories that cannot grow because of what snapshots hold of them: 3"
              description: "Their users get 'Disk quota exceeded'. bfsd quota show --dir / names them, and bfsd doctor says how to free space."

  - name: one replica alone says that directories are nearly full, in two series
    interval: 1m
    input_series:
      - {series: 'up{job="bfsd-replica",instance="a"}', values: '1x60'}
      - {series: 'up{job="bfsd-replica",instance="b"}', values: '1x60'}
      - {series: 'up{job="bfsd-replica",instance="c"}', values: '1x60'}
      - {series: 'up{job="bfsd-replica",instance="d"}', values: '1x60'}
      - {series: 'bfsd_quota_directories_nearly_full{job="bfsd-replica",instance="a"}', values: '0x60'}
      - {series: 'bfsd_quota_directories_nearly_full{job="bfsd-replica",instance="b"}', values: '0x60'}
      - {series: 'bfsd_quota_directories_nearly_full{job="bfsd-replica",instance="d"}', values: '9x60'}
      - {series: 'bfsd_quota_directories_nearly_full{job="bfsd-replica",instance="d",again="1"}', values: '9x60'}
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS)'
        eval_time: 30m
        exp_samples: []

  - name: a disk of the advised size is never full, but a smaller one is
    interval: 1m
    input_series:
      - {series: 'bfsd_files_bytes{instance="advised"}', values: '99e9x10'}
      - {series: 'bfsd_files_limit_bytes{instance="advised"}', values: '100e9x10'}
      - {series: 'bfsd_store_room_bytes{instance="advised"}', values: '100e9x10'}
      - {series: 'bfsd_store_bytes{instance="advised"}', values: '105e9x10'}
      - {series: 'bfsd_store_free_bytes{instance="advised"}', values: '11e9x10'}
      - {series: 'bfsd_files_bytes{instance="small-half-used"}', values: '30e9x10'}
      - {series: 'bfsd_files_limit_bytes{instance="small-half-used"}', values: '100e9x10'}
      - {series: 'bfsd_store_room_bytes{instance="small-half-used"}', values: '50e9x10'}
      - {series: 'bfsd_store_bytes{instance="small-half-used"}', values: '33e9x10'}
      - {series: 'bfsd_store_free_bytes{instance="small-half-used"}', values: '26e9x10'}
      - {series: 'bfsd_files_bytes{instance="small"}', values: '46e9x10'}
      - {series: 'bfsd_files_limit_bytes{instance="small"}', values: '100e9x10'}
      - {series: 'bfsd_store_room_bytes{instance="small"}', values: '50e9x10'}
      - {series: 'bfsd_store_bytes{instance="small"}', values: '50e9x10'}
      - {series: 'bfsd_store_free_bytes{instance="small"}', values: '9e9x10'}
      - {series: 'bfsd_files_bytes{instance="unknown"}', values: '46e9x10'}
      - {series: 'bfsd_files_limit_bytes{instance="unknown"}', values: '100e9x10'}
      - {series: 'bfsd_store_room_bytes{instance="unknown"}', values: '0+0x10'}
      - {series: 'bfsd_store_bytes{instance="unknown"}', values: '50e9x10'}
      - {series: 'bfsd_store_free_bytes{instance="unknown"}', values: '0+0x10'}
      - {series: 'bfsd_store_capacity_bytes{instance="unknown"}', values: '0+0x10'}
      - {series: 'bfsd_store_free_bytes{instance="release-0.5"}', values: '0+0x10'}
      - {series: 'bfsd_store_free_bytes{instance="full"}', values: '0+0x10'}
      - {series: 'bfsd_store_capacity_bytes{instance="full"}', values: '60e9x10'}
    promql_expr_test:
      - expr: 'count by (instance) (ALERTS{alertname="BfsdDiskFull",alertstate="firing"})'
        eval_time: 7m
        exp_samples:
          - {labels: '{instance="small"}', value: 1}
          - {labels: '{instance="full"}', value: 1}

  - name: a disk hangs, then another replica's loop, and then that one starts for ever
    interval: 1m
    input_series:
      - {series: 'up{job="bfsd-replica",instance="a"}', values: '1x20'}
      - {series: 'up{job="bfsd-replica",instance="b"}', values: '1x20'}
      - {series: 'up{job="bfsd-replica",instance="c"}', values: '1x20'}
      - {series: 'up{job="bfsd-replica",instance="d"}', values: '1x20'}
      - {series: 'bfsd_disk_stall_seconds{instance="a"}', values: '0+60x20'}
      - {series: 'bfsd_loop_stall_seconds{instance="a"}', values: '0+50x20'}
      - {series: 'bfsd_loop_stall_seconds{instance="b"}', values: '0+0x7 60+60x4 0+0x7'}
      - {series: 'bfsd_loading{instance="b"}', values: '0+0x12 1x7'}
      - {series: 'bfsd_disk_stall_seconds{instance="c"}', values: '2x20'}
      - {series: 'bfsd_view_active{instance="c"}', values: '1x7 0+0x12'}
      - {series: 'bfsd_view_active{instance="d"}', values: '1x7 0+0x12'}
    promql_expr_test:
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 7m
        exp_samples:
          - {labels: '{alertname="BfsdDiskHangs",instance="a"}', value: 1}
          - {labels: '{alertname="BfsdNoFaultLeft"}', value: 1}
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 11m
        exp_samples:
          - {labels: '{alertname="BfsdDiskHangs",instance="a"}', value: 1}
          - {labels: '{alertname="BfsdReplicaHangs",instance="b"}', value: 1}
          - {labels: '{alertname="BfsdQuorumLost"}', value: 1}
    alert_rule_test:
      - alertname: BfsdQuorumLost
        eval_time: 18m
        exp_alerts:
          - exp_labels: {severity: page}
            exp_annotations:
              summary: "2 replicas are off or do not vote: more than f"
              description: "Nothing can be read or written until 2f+1 replicas work. bfsd status says which do not. Start those that are off: systemctl start bfsd-replica@I on their machines. No data is lost by waiting. See docs/recovery.md#replicas-are-down"

  - name: seven have shrunk to four, and the old machines are off
    interval: 1m
    input_series:
      - {series: 'up{job="bfsd-replica",instance="a"}', values: '1x70'}
      - {series: 'bfsd_replicas{job="bfsd-replica",instance="a"}', values: '4x70'}
      - {series: 'up{job="bfsd-replica",instance="b"}', values: '1x70'}
      - {series: 'bfsd_replicas{job="bfsd-replica",instance="b"}', values: '4x70'}
      - {series: 'up{job="bfsd-replica",instance="c"}', values: '1x70'}
      - {series: 'bfsd_replicas{job="bfsd-replica",instance="c"}', values: '4x70'}
      - {series: 'up{job="bfsd-replica",instance="d"}', values: '1x70'}
      - {series: 'bfsd_replicas{job="bfsd-replica",instance="d"}', values: '4x70'}
      - {series: 'up{job="bfsd-replica",instance="e"}', values: '0x70'}
      - {series: 'up{job="bfsd-replica",instance="f"}', values: '0x70'}
      - {series: 'up{job="bfsd-replica",instance="g"}', values: '0x70'}
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 65m
        exp_samples:
          - {labels: '{alertname="BfsdReplicaDown"}', value: 3}
          - {labels: '{alertname="BfsdTargetsOutdated"}', value: 1}

  - name: retired replicas hide no lost quorum
    interval: 1m
    input_series:
      - {series: 'up{job="bfsd-replica",instance="a"}', values: '1x70'}
      - {series: 'bfsd_replicas{job="bfsd-replica",instance="a"}', values: '4x70'}
      - {series: 'up{job="bfsd-replica",instance="b"}', values: '1x70'}
      - {series: 'bfsd_replicas{job="bfsd-replica",instance="b"}', values: '4x70'}
      - {series: 'up{job="bfsd-replica",instance="c"}', values: '0x70'}
      - {series: 'up{job="bfsd-replica",instance="d"}', values: '0x70'}
      - {series: 'up{job="bfsd-replica",instance="e"}', values: '1x70'}
      - {series: 'bfsd_replicas{job="bfsd-replica",instance="e"}', values: '0x70'}
      - {series: 'up{job="bfsd-replica",instance="f"}', values: '1x70'}
      - {series: 'bfsd_replicas{job="bfsd-replica",instance="f"}', values: '0x70'}
      - {series: 'up{job="bfsd-replica",instance="g"}', values: '1x70'}
      - {series: 'bfsd_replicas{job="bfsd-replica",instance="g"}', values: '0x70'}
      - {series: 'bfsd_link_up{instance="g",peer="replica 1"}', values: '0x70'}
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 65m
        exp_samples:
          - {labels: '{alertname="BfsdReplicaDown"}', value: 2}
          - {labels: '{alertname="BfsdQuorumLost"}', value: 1}
          - {labels: '{alertname="BfsdTargetsOutdated"}', value: 1}

  - name: four have grown to seven, which tolerate a second fault
    interval: 1m
    input_series:
      - {series: 'up{job="bfsd-replica",instance="a"}', values: '1x70'}
      - {series: 'bfsd_replicas{job="bfsd-replica",instance="a"}', values: '7x70'}
      - {series: 'up{job="bfsd-replica",instance="b"}', values: '1x70'}
      - {series: 'bfsd_replicas{job="bfsd-replica",instance="b"}', values: '7x70'}
      - {series: 'up{job="bfsd-replica",instance="c"}', values: '1x70'}
      - {series: 'bfsd_replicas{job="bfsd-replica",instance="c"}', values: '7x70'}
      - {series: 'bfsd_link_up{job="bfsd-replica",instance="a",peer="replica 1"}', values: '1x70'}
      - {series: 'bfsd_link_up{job="bfsd-replica",instance="a",peer="replica 2"}', values: '1x70'}
      - {series: 'bfsd_link_up{job="bfsd-replica",instance="a",peer="replica 4"}', values: '1x70'}
      - {series: 'bfsd_link_up{job="bfsd-replica",instance="a",peer="replica 5"}', values: '1x70'}
      - {series: 'bfsd_link_up{job="bfsd-replica",instance="a",peer="replica 6"}', values: '1x70'}
      - {series: 'up{job="bfsd-replica",instance="d"}', values: '0x70'}
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 65m
        exp_samples:
          - {labels: '{alertname="BfsdReplicaDown"}', value: 1}
          - {labels: '{alertname="BfsdTargetsOutdated"}', value: 1}

  - name: a liar cannot change the number of replicas
    interval: 1m
    input_series:
      - {series: 'up{job="bfsd-replica",instance="a"}', values: '1x70'}
      - {series: 'bfsd_replicas{job="bfsd-replica",instance="a"}', values: '4x70'}
      - {series: 'up{job="bfsd-replica",instance="b"}', values: '1x70'}
      - {series: 'bfsd_replicas{job="bfsd-replica",instance="b"}', values: '4x70'}
      - {series: 'up{job="bfsd-replica",instance="c"}', values: '1x70'}
      - {series: 'bfsd_replicas{job="bfsd-replica",instance="c"}', values: '13x70'}
      - {series: 'up{job="bfsd-replica",instance="d"}', values: '0x70'}
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 65m
        exp_samples:
          - {labels: '{alertname="BfsdReplicaDown"}', value: 1}
          - {labels: '{alertname="BfsdNoFaultLeft"}', value: 1}

  - name: one replica accuses another twice, and says twice that it is far ahead
    interval: 1m
    input_series:
      - {series: 'up{job="bfsd-replica",instance="a"}', values: '1x20'}
      - {series: 'up{job="bfsd-replica",instance="b"}', values: '1x20'}
      - {series: 'up{job="bfsd-replica",instance="c"}', values: '1x20'}
      - {series: 'up{job="bfsd-replica",instance="d"}', values: '1x20'}
      - {series: 'bfsd_client_replies_total{job="bfsd-replica",instance="d",replica="0",outcome="mismatched"}', values: '0+1x20'}
      - {series: 'bfsd_suspicions_total{job="bfsd-replica",instance="d",replica="0",what="equivocation"}', values: '0+1x20'}
      - {series: 'bfsd_suspicions_total{job="bfsd-replica",instance="d",replica="0",what="diverging_checkpoint"}', values: '0+1x20'}
      - {series: 'bfsd_suspicions_total{job="bfsd-replica",instance="d",replica="0",what="slow_primary"}', values: '0+1x20'}
      - {series: 'bfsd_client_replies_total{job="bfsd-replica",instance="d",replica="0",outcome="mismatched",again="1"}', values: '0+1x20'}
      - {series: 'bfsd_suspicions_total{job="bfsd-replica",instance="d",replica="0",what="equivocation",again="1"}', values: '0+1x20'}
      - {series: 'bfsd_suspicions_total{job="bfsd-replica",instance="d",replica="0",what="diverging_checkpoint",again="1"}', values: '0+1x20'}
      - {series: 'bfsd_suspicions_total{job="bfsd-replica",instance="d",replica="0",what="slow_primary",again="1"}', values: '0+1x20'}
      - {series: 'bfsd_committed_sequence{job="bfsd-replica",instance="a"}', values: '9x20'}
      - {series: 'bfsd_committed_sequence{job="bfsd-replica",instance="b"}', values: '9x20'}
      - {series: 'bfsd_committed_sequence{job="bfsd-replica",instance="d"}', values: '9999x20'}
      - {series: 'bfsd_committed_sequence{job="bfsd-replica",instance="d",again="1"}', values: '9999x20'}
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 12m
        exp_samples: []

  - name: two replicas accuse a third, which forges a record
    interval: 1m
    input_series:
      - {series: 'up{job="bfsd-replica",instance="a"}', values: '1x20'}
      - {series: 'up{job="bfsd-replica",instance="b"}', values: '1x20'}
      - {series: 'up{job="bfsd-replica",instance="c"}', values: '1x20'}
      - {series: 'up{job="bfsd-replica",instance="d"}', values: '1x20'}
      - {series: 'bfsd_client_replies_total{job="bfsd-replica",instance="c",replica="0",outcome="mismatched"}', values: '0+1x20'}
      - {series: 'bfsd_suspicions_total{job="bfsd-replica",instance="c",replica="0",what="equivocation"}', values: '0+1x20'}
      - {series: 'bfsd_suspicions_total{job="bfsd-replica",instance="c",replica="0",what="diverging_checkpoint"}', values: '0+1x20'}
      - {series: 'bfsd_suspicions_total{job="bfsd-replica",instance="c",replica="0",what="slow_primary"}', values: '0+1x20'}
      - {series: 'bfsd_client_replies_total{job="bfsd-replica",instance="d",replica="0",outcome="mismatched"}', values: '0+1x20'}
      - {series: 'bfsd_suspicions_total{job="bfsd-replica",instance="d",replica="0",what="equivocation"}', values: '0+1x20'}
      - {series: 'bfsd_suspicions_total{job="bfsd-replica",instance="d",replica="0",what="diverging_checkpoint"}', values: '0+1x20'}
      - {series: 'bfsd_suspicions_total{job="bfsd-replica",instance="d",replica="0",what="slow_primary"}', values: '0+1x20'}
      - {series: 'bfsd:tolerated{job="bfsd-replica",instance="a"}', values: '9x20'}
      - {series: 'bfsd:replicas{job="bfsd-replica",instance="a"}', values: '28x20'}
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 12m
        exp_samples:
          - {labels: '{alertname="BfsdReplicaLies"}', value: 1}
          - {labels: '{alertname="BfsdReplicaDiverges"}', value: 1}
          - {labels: '{alertname="BfsdReplicaMisbehaves"}', value: 1}
          - {labels: '{alertname="BfsdPrimarySlow"}', value: 1}
          - {labels: '{alertname="BfsdNoFaultLeft"}', value: 1}

  - name: two pods are missing, and a replica answers twice
    interval: 1m
    input_series:
      - {series: 'up{job="bfsd-replica",instance="a"}', values: '1x20'}
      - {series: 'up{job="bfsd-replica",instance="b"}', values: '1x20'}
      - {series: 'up{job="bfsd-replica",instance="b",again="1"}', values: '1x20'}
      - {series: 'bfsd_replicas{job="bfsd-replica",instance="a"}', values: '4x20'}
      - {series: 'bfsd_replicas{job="bfsd-replica",instance="b"}', values: '4x20'}
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 12m
        exp_samples:
          - {labels: '{alertname="BfsdQuorumLost"}', value: 1}

  - name: all pods go
    interval: 1m
    input_series:
      - {series: 'up{job="bfsd-replica",instance="a"}', values: '1x2 stale'}
      - {series: 'up{job="bfsd-replica",instance="b"}', values: '1x2 stale'}
      - {series: 'up{job="bfsd-replica",instance="c"}', values: '1x2 stale'}
      - {series: 'up{job="bfsd-replica",instance="d"}', values: '1x2 stale'}
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 12m
        exp_samples:
          - {labels: '{alertname="BfsdQuorumLost"}', value: 1}

  - name: all answer, but one is in doubt and one behind
    interval: 1m
    input_series:
      - {series: 'up{job="bfsd-replica",instance="a"}', values: '1x20'}
      - {series: 'up{job="bfsd-replica",instance="b"}', values: '1x20'}
      - {series: 'up{job="bfsd-replica",instance="c"}', values: '1x20'}
      - {series: 'up{job="bfsd-replica",instance="d"}', values: '1x20'}
      - {series: 'bfsd_in_doubt{job="bfsd-replica",instance="a"}', values: '1x20'}
      - {series: 'bfsd_behind_batches{job="bfsd-replica",instance="b"}', values: '900x20'}
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 12m
        exp_samples:
          - {labels: '{alertname="BfsdQuorumLost"}', value: 1}

  - name: gateways are off
    interval: 1m
    input_series:
      - {series: 'up{job="bfsd-gateway",instance="laptop",machine="laptop"}', values: '0x20'}
      - {series: 'up{job="bfsd-gateway",instance="desk"}', values: '0x20'}
      - {series: 'up{job="bfsd-gateway",instance="server",machine="server"}', values: '0x20'}
      - {series: 'up{job="bfsd-gateway",instance="node",pod="p"}', values: '0x20'}
    promql_expr_test:
      - expr: 'count by (instance, severity) (ALERTS{alertstate="firing"})'
        eval_time: 12m
        exp_samples:
          - {labels: '{instance="desk",severity="ticket"}', value: 1}
          - {labels: '{instance="server",severity="page"}', value: 1}
          - {labels: '{instance="node",severity="page"}', value: 1}

  - name: mirrors fail in several ways, and a replica poses as one
    interval: 1m
    input_series:
      - {series: 'up{job="bfsd-mirror",instance="rebooted"}', values: '1x10 0x9'}
      - {series: 'up{job="bfsd-mirror",instance="down"}', values: '0x20'}
      - {series: 'up{job="bfsd-mirror",instance="crashing"}', values: '1x9 0x4 1x5'}
      - {series: 'bfsd_mirror_age_seconds{job="bfsd-mirror",instance="crashing"}', values: '9000x9 stale _x4 9900x5'}
      - {series: 'bfsd_mirror_age_seconds{job="bfsd-mirror",instance="fresh"}', values: '5+60x9 5+60x10'}
      - {series: 'bfsd_mirror_age_seconds{job="bfsd-mirror",instance="old"}', values: '3500+60x20'}
      - {series: 'bfsd_mirror_age_seconds{job="bfsd-mirror",instance="empty"}', values: 'Inf _x3 Inf _x3 Inf _x3 Inf _x3 Inf _x3 Inf'}
      - {series: 'bfsd_mirror_age_seconds{job="bfsd-replica",instance="liar"}', values: '9000x20'}
      - {series: 'bfsd_mirror_refused{job="bfsd-mirror",instance="refusing"}', values: '0x18 1x1'}
      - {series: 'bfsd_mirror_refused{job="bfsd-mirror",instance="fresh"}', values: '0x20'}
      - {series: 'bfsd_mirror_refused{job="bfsd-replica",instance="liar"}', values: '1x20'}
      - {series: 'bfsd_mirror_damaged_bytes{job="bfsd-mirror",instance="damaged"}', values: '4096x20'}
      - {series: 'bfsd_mirror_damaged_bytes{job="bfsd-mirror",instance="fresh"}', values: '4096x9 0x10'}
    promql_expr_test:
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="BfsdMirrorStale",instance="down"}', value: 1}
          - {labels: '{alertname="BfsdMirrorStale",instance="crashing"}', value: 1}
          - {labels: '{alertname="BfsdMirrorStale",instance="old"}', value: 1}
          - {labels: '{alertname="BfsdMirrorStale",instance="empty"}', value: 1}
          - {labels: '{alertname="BfsdMirrorRefuses",instance="refusing"}', value: 1}
          - {labels: '{alertname="BfsdMirrorDamaged",instance="damaged"}', value: 1}

  - name: certificates end in 29 days and in 31, and one is missing
    interval: 1m
    input_series:
      - {series: 'bfsd_nfs_certificate_expiry_seconds{instance="soon",kind="machine",name="desk"}', values: '2505600x10'}
      - {series: 'bfsd_nfs_certificate_expiry_seconds{instance="later",kind="front_end"}', values: '2678400x10'}
      - {series: 'bfsd_nfs_certificate_expiry_seconds{instance="missing",kind="front_end"}', values: '0x10'}
    promql_expr_test:
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="BfsdCertificateExpires",instance="soon"}', value: 1}
          - {labels: '{alertname="BfsdCertificateExpires",instance="missing"}', value: 1}
