# Alerts for bfsd. docs/monitoring.md explains each, docs/recovery.md the repairs, docs/metrics.md the metrics.
# They expect the jobs of prometheus.yml beside this file: bfsd-replica, bfsd-gateway and bfsd-mirror.
# One cluster to a Prometheus, or add your cluster's label to every "by" and "on".
# They work with scrapes up to a minute apart, so no window is shorter than two minutes.
#
# severity: page   the files cannot be reached, or one more fault would make it so
#           ticket one of the f faults that are tolerated has happened: repair it before the next one does
#
# A faulty replica can export any series, as often as it likes, but only under its own job and instance.
# So the rules count instances, and select their own records by instance="".
groups:
  - name: bfsd
    rules:
      # The number of replicas is the median of their words, because the targets may be outdated.
      # A replica that does not tell stands for the number of targets.
      - record: bfsd:replicas
        expr: floor(quantile(0.5, max by (instance) (bfsd_replicas{job="bfsd-replica"} > 0) or max by (instance) (up{job="bfsd-replica"} == 1 unless on (instance) bfsd_replicas) * scalar(count(count by (instance) (up{job="bfsd-replica"}))))) or count(count by (instance) (up{job="bfsd-replica"})) or max(last_over_time(bfsd:replicas{instance=""}[5m]))

      - record: bfsd:tolerated
        expr: floor((bfsd:replicas{instance=""} - 1) / 3)

      # Newcomers and retired replicas answer, but do not count.
      - record: bfsd:replicas_answering
        expr: count(min by (instance) (up{job="bfsd-replica"}) == 1 unless on (instance) bfsd_replicas == 0) or vector(0)

      # A replica that is no target, like a pod without an address, runs only if the others have links to it.
      - record: bfsd:replicas_unwatched
        expr: clamp(floor(quantile(0.5, sum by (instance) (bfsd_link_up{job="bfsd-replica"} unless on (instance) bfsd_replicas == 0))) + 1 - bfsd:replicas_answering{instance=""}, 0, scalar(bfsd:replicas{instance=""} - (count(count by (instance) (up{job="bfsd-replica"})) or vector(0)))) >= 0 or vector(0)

      - record: bfsd:replicas_missing
        expr: clamp_min(bfsd:replicas{instance=""} - bfsd:replicas_answering{instance=""} - bfsd:replicas_unwatched{instance=""}, 0)

      # As in bfsd status, a replica that answers does not count while it starts, hangs, is in doubt or is behind.
      - record: bfsd:replicas_faulty
        expr: count(count by (instance) (bfsd_loading == 1 or bfsd_disk_stall_seconds >= 5 or bfsd_loop_stall_seconds >= 5 or bfsd_fetching == 1 or bfsd_in_doubt == 1 or bfsd_behind_batches > 64 or bfsd_behind_seconds > 3 or bfsd_state_transfer_size_bytes > 0) and on (instance) up{job="bfsd-replica"} == 1 unless on (instance) bfsd_replicas == 0) or vector(0)

      # Nor does one that is between views or cut off. Without a quorum, that happens to sound ones, too.
      - record: bfsd:replicas_unfit
        expr: count(count by (instance) (bfsd_loading == 1 or bfsd_disk_stall_seconds >= 5 or bfsd_loop_stall_seconds >= 5 or bfsd_fetching == 1 or bfsd_in_doubt == 1 or bfsd_behind_batches > 64 or bfsd_behind_seconds > 3 or bfsd_state_transfer_size_bytes > 0 or bfsd_view_active == 0 or sum by (instance) (bfsd_link_up) < 2 * scalar(bfsd:tolerated{instance=""})) and on (instance) up{job="bfsd-replica"} == 1 unless on (instance) bfsd_replicas == 0) or vector(0)

      - record: bfsd:replicas_accused
        expr: count(count by (replica) (ALERTS{instance="",alertname=~"BfsdReplica(Lies|Diverges|Misbehaves)"})) or vector(0)

      - alert: BfsdQuorumLost
        # An accused replica may be the one that is off, so it is left out here. BfsdStuck fires if it is another.
        # The first part gives the number if it can, so that the survivors are not blamed.
        expr: bfsd:replicas_missing{instance=""} + bfsd:replicas_faulty{instance=""} > scalar(bfsd:tolerated{instance=""}) or bfsd:replicas_missing{instance=""} + bfsd:replicas_unfit{instance=""} > scalar(bfsd:tolerated{instance=""})
        for: 30s
        labels: {severity: page}
        annotations:
          summary: "{{ $value }} replicas are off or do not vote: more than f"
          description: "Nothing can be read or written until 2f+1 replicas work. bfsd status says which do not. Start those that are off: systemctl start bfsd-replica@I on their machines. No data is lost by waiting. See docs/recovery.md#replicas-are-down"

      - alert: BfsdNoFaultLeft
        expr: (bfsd:replicas_missing{instance=""} + bfsd:replicas_unfit{instance=""} + bfsd:replicas_accused{instance=""} > 0) >= scalar(bfsd:tolerated{instance=""}) unless bfsd:replicas_missing{instance=""} + bfsd:replicas_unfit{instance=""} > scalar(bfsd:tolerated{instance=""})
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "f replicas are off or faulty: the next fault stops the file system"
          description: "bfsd status names them. Start them again, or replace them: bfsd member replace I --host HOST. See docs/recovery.md#replicas-are-down"

      - alert: BfsdReplicaDown
        expr: up{job="bfsd-replica"} == 0
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} does not answer"
          description: "The replica counts as faulty. Its log, and bfsd doctor on its machine, say why. See docs/recovery.md#replicas-are-down"

      - alert: BfsdReplicaHangs
        expr: bfsd_loop_stall_seconds >= 5 unless on (instance) bfsd_disk_stall_seconds >= 5
        for: 30s
        labels: {severity: ticket}
        annotations:
          summary: "the event loop of {{ $labels.instance }} has not run for {{ $value | humanizeDuration }}"
          description: "The replica counts as faulty. Look into its log, and on its machine for a lack of memory or for reads that hang."

      - alert: BfsdTargetsOutdated
        expr: (count(count by (instance) (up{job="bfsd-replica"})) or vector(0)) != bfsd:replicas{instance=""} or count(bfsd_replicas{job="bfsd-replica"} == 0)
        for: 1h
        labels: {severity: ticket}
        annotations:
          summary: "the targets of the job bfsd-replica are not the cluster's replicas"
          description: "Finish the change that bfsd status shows, if any. Then give Prometheus the machines of bfsd member list."

      - alert: BfsdGatewayDown
        # A machine that sleeps looks like one that has failed: see the label machine in prometheus.yml.
        expr: up{job="bfsd-gateway",machine!="laptop"} == 0
        for: 1m
        labels: {severity: '{{ if or $labels.pod (eq $labels.machine "server") }}page{{ else }}ticket{{ end }}'}
        annotations:
          summary: "the gateway {{ $labels.instance }} does not answer"
          description: "Its clients wait until it is back. Any other gateway or replica serves the same files. See docs/recovery.md#the-mount-hangs"

      - alert: BfsdReplicaLies
        expr: sum by (replica) (increase(bfsd_client_replies_total{job="bfsd-gateway",outcome=~"mismatched|invalid"}[5m]) > 0) or count by (replica) (count by (replica, instance) (increase(bfsd_client_replies_total{job="bfsd-replica",outcome=~"mismatched|invalid"}[5m]) > 0)) > scalar(bfsd:tolerated{instance=""})
        labels: {severity: ticket}
        annotations:
          summary: "replica {{ $labels.replica }} gives different answers from 2f+1 others"
          description: "Users saw nothing of it. bfsd doctor names who saw it. Unless that is one gateway which you distrust, treat its machine as broken into, or its memory as broken: take it off the network, find out, and replace it with a new key: bfsd member replace {{ $labels.replica }} --host HOST."

      - alert: BfsdReplicaDiverges
        expr: count by (replica) (count by (replica, instance) (increase(bfsd_suspicions_total{job="bfsd-replica",what="diverging_checkpoint"}[15m]) > 0)) > scalar(bfsd:tolerated{instance=""})
        labels: {severity: ticket}
        annotations:
          summary: "the state of replica {{ $labels.replica }} differs from that of 2f+1 others"
          description: "If BfsdStateCorrupted fires too, the replica has repaired damage from its memory or disk. Otherwise proceed as for BfsdReplicaLies."

      - alert: BfsdReplicaMisbehaves
        expr: count by (replica) (count by (replica, instance) (increase(bfsd_suspicions_total{job="bfsd-replica",what=~"equivocation|bad_new_view|bad_proposal|refused_message"}[15m]) > 0)) > scalar(bfsd:tolerated{instance=""})
        labels: {severity: ticket}
        annotations:
          summary: "replica {{ $labels.replica }} sends messages that no correct replica sends"
          description: "Compare its build with the others' (bfsd status); if they match, proceed as for BfsdReplicaLies."

      - alert: BfsdPrimarySlow
        expr: count by (replica) (count by (replica, instance) (increase(bfsd_suspicions_total{job="bfsd-replica",what="slow_primary"}[1h]) > 0)) > scalar(bfsd:tolerated{instance=""})
        labels: {severity: ticket}
        annotations:
          summary: "replica {{ $labels.replica }} was replaced as the primary, because it was slow"
          description: "Its machine is overloaded or badly connected, its disk is slower than the others, or it delays calls on purpose. If other replicas follow in turn, the network is at fault."

      - alert: BfsdClocksApart
        expr: sum by (replica) (increase(bfsd_suspicions_total{what="bad_choice"}[15m])) > 0
        labels: {severity: ticket}
        annotations:
          summary: "the time that replica {{ $labels.replica }} proposes is refused"
          description: "Its clock, or the clock of the replica that refuses, is off: bfsd doctor says whose. Run NTP on all."

      - alert: BfsdStateCorrupted
        expr: increase(bfsd_state_corruptions_total[1h]) > 0
        labels: {severity: ticket}
        annotations:
          summary: "the state of {{ $labels.instance }} was wrong, and was fetched anew"
          description: "Test its memory and its disk before the next time."

      - alert: BfsdReplicaLags
        # The median lies between correct replicas' numbers as long as at most f are faulty, so no liar can move it at will.
        # It is at least a minute old, because the replicas are scraped at different moments.
        expr: scalar(quantile(0.5, max by (instance) (min_over_time(bfsd_committed_sequence[2m])))) - bfsd_committed_sequence > 256 unless on (instance) bfsd_replicas == 0
        for: 2m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} is {{ $value }} batches behind"
          description: "The replica counts as faulty until it has caught up. bfsd status shows its progress, and bfsd doctor its connections."

      - alert: BfsdReplicaInDoubt
        expr: bfsd_in_doubt == 1 unless on (instance) bfsd_replicas == 0
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} may have forgotten what it said, and does not vote"
          description: "It votes again by itself once 2f+1 others have passed two checkpoints. It waits while more than f are in this state or down. If its store was set aside, bfsd set-aside --undo takes it back: docs/recovery.md#too-many-stores-were-set-aside and otherwise docs/recovery.md#too-few-replicas-can-come-back"

      - alert: BfsdLinkDown
        expr: bfsd_link_up == 0 and on (instance) up == 1 unless on (instance) bfsd_replicas == 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} has no connection to {{ $labels.peer }}"
          description: "If that replica is up, look at the network between the two, and at whether both have the same cluster.toml: bfsd doctor."

      - alert: BfsdStuck
        # irate compares the last two scrapes, so the wide window delays nothing. The wait outlasts one scrape.
        expr: bfsd_client_slots_in_use > 0 and on (instance) irate(bfsd_client_calls_completed_total[3m]) == 0
        for: 90s
        labels: {severity: page}
        annotations:
          summary: "operations of {{ $labels.instance }} get no result"
          description: "This front end reaches no working quorum. Run bfsd status, then bfsd doctor. See docs/recovery.md#the-mount-hangs"

      - alert: BfsdViewChangesOften
        expr: sum by (instance) (increase(bfsd_view_changes_total{reason!~"rejoining|term_over"}[15m])) > 5
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} left {{ $value }} views in a quarter of an hour"
          description: "Each costs users a pause. The primaries of those views are overloaded, badly connected or faulty; if all are, tunables.view_change_timeout_ms is too short for this network."

      - alert: BfsdCallsSlow
        expr: histogram_quantile(0.99, sum by (instance, le) (rate(bfsd_nfs_call_seconds_bucket[5m]))) > 1
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "one in a hundred calls through {{ $labels.instance }} takes more than a second"
          description: "bfsd top shows who keeps the cluster busy. Look at bfsd_store_sync_seconds (slow disks), bfsd_batch_commit_seconds (slow replicas or network) and view changes."

      - alert: BfsdDiskSlow
        expr: histogram_quantile(0.99, sum by (instance, le) (rate(bfsd_store_sync_seconds_bucket[5m]))) > 0.5
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "syncs of {{ $labels.instance }} take more than half a second"
          description: "Nothing leaves a replica before its log is on disk. More than f slow disks make everything slow. bfsd top shows who causes the syncs."

      - alert: BfsdDiskHangs
        # BfsdDiskSlow sees only syncs that end.
        expr: bfsd_disk_stall_seconds >= 5
        for: 30s
        labels: {severity: ticket}
        annotations:
          summary: "the disk of {{ $labels.instance }} has not finished a write for {{ $value | humanizeDuration }}"
          description: "The replica counts as faulty, and goes on by itself when its disk answers. Look for a frozen file system, lost network storage, or errors in dmesg. See docs/recovery.md#a-disk-hangs"

      - alert: BfsdDiskFull
        # The store's size says little: on a disk of the advised size a full store takes most of it.
        # 0 bytes free mean "unknown" only if the capacity is unknown, too.
        expr: (bfsd_files_bytes / (bfsd_store_room_bytes > 0) > 0.9 and bfsd_store_room_bytes < bfsd_files_limit_bytes) or (bfsd_store_free_bytes < 256 * 2^20 and (bfsd_store_free_bytes > 0 or bfsd_store_capacity_bytes > 0))
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "the disk of {{ $labels.instance }} is nearly full"
          description: "A replica whose disk is full stops. Free space outside its store, or enlarge the disk. See docs/recovery.md#a-disk-is-full"

      - alert: BfsdFilesFull
        # The last part is the forecast of bfsd status, which more than f replicas must share.
        expr: quantile(0.5, max by (instance) (bfsd_files_bytes / bfsd_files_limit_bytes)) > 0.9 or quantile(0.5, max by (instance) (bfsd_files_bytes / (bfsd_files_disk_room_bytes > 0 or bfsd_files_limit_bytes))) > 0.9 or quantile(0.5, max by (instance) (bfsd_files / bfsd_files_limit)) > 0.9 or (quantile(0.5, max by (instance) (bfsd_files_bytes / bfsd_files_limit_bytes)) and count(count by (instance) (bfsd_files_full_in_seconds{job="bfsd-replica"} > 0)) > scalar(bfsd:tolerated{instance=""}))
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "the file system is {{ $value | humanizePercentage }} full"
          description: "Past its limit users get 'no space left on device'. Below 90 %, growing snapshots will soon fill it. bfsd status shows whether bytes or files run out, and bfsd du who has them. bfsd resize --max-files allows more files. See docs/recovery.md#the-file-system-is-full"

      - alert: BfsdSnapshotsFillFiles
        # More than f replicas must name the same snapshots, or a liar could have an operator delete any.
        expr: count by (snapshots) (count by (snapshots, instance) (bfsd_files_surplus_snapshot_bytes{job="bfsd-replica"} > 0)) > scalar(bfsd:tolerated{instance=""})
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "the file system is nearly full, and deleting these snapshots would help: {{ $labels.snapshots }}"
          description: "If anybody misses files, restore them first. bfsd du shows whose files the snapshots hold. bfsd snapshot delete --dry-run {{ $labels.snapshots }} says what it frees. See docs/recovery.md#the-file-system-is-full"

      - alert: BfsdExportNearQuota
        # More than f replicas must say so, each counted once. A median would not do: a liar can invent an export that no other replica has.
        expr: count by (export) (count by (export, instance) (bfsd_quota_export_bytes{job="bfsd-replica"} / bfsd_quota_export_limit_bytes > 0.9 or bfsd_quota_export_files{job="bfsd-replica"} / bfsd_quota_export_limit_files > 0.9)) > scalar(bfsd:tolerated{instance=""})
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "the export {{ $labels.export }} has used more than 90% of its quota"
          description: "Past its quota users get 'Disk quota exceeded'. bfsd quota show prints what is used, bfsd du in which directories, and bfsd quota set --export raises the limit."

      - alert: BfsdDirectoriesNearQuota
        # The highest number that more than f replicas reach, each counted once.
        expr: min(topk(scalar(bfsd:tolerated{instance=""} or vector(0)) + 1, max by (instance) (bfsd_quota_directories_nearly_full{job="bfsd-replica"} > 0))) and count(count by (instance) (bfsd_quota_directories_nearly_full{job="bfsd-replica"} > 0)) > scalar(bfsd:tolerated{instance=""})
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "directories that have used 90% of their quota or more: {{ $value }}"
          description: "Past a quota users get 'Disk quota exceeded'. bfsd quota show --dir / lists the fullest first, and bfsd quota set --dir raises a limit."

      - alert: BfsdDirectoriesRefused
        # The highest number that more than f replicas reach, each counted once.
        expr: min(topk(scalar(bfsd:tolerated{instance=""} or vector(0)) + 1, max by (instance) (bfsd_quota_directories_refused{job="bfsd-replica"} > 0))) and count(count by (instance) (bfsd_quota_directories_refused{job="bfsd-replica"} > 0)) > scalar(bfsd:tolerated{instance=""})
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "directories that cannot grow because of what snapshots hold of them: {{ $value }}"
          description: "Their users get 'Disk quota exceeded'. bfsd quota show --dir / names them, and bfsd doctor says how to free space."

      - alert: BfsdSnapshotOverdue
        # More than f replicas must say so, because one that lags has not executed the newest snapshot yet.
        expr: count(count by (instance) (bfsd_snapshot_overdue_seconds{job="bfsd-replica"} > 600)) > scalar(bfsd:tolerated{instance=""})
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "the scheduled snapshot is overdue, say {{ $value }} replicas"
          description: "Files changed since the newest snapshot cannot be brought back. bfsd status shows whether the cluster executes operations, bfsd doctor whether its clocks agree."

      - alert: BfsdMirrorStale
        # The age is +Inf without a state. One rule has both cases, so that restarts do not reset the wait.
        expr: bfsd_mirror_age_seconds{job="bfsd-mirror"} > 3600 or up{job="bfsd-mirror"} == 0
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: "the mirror {{ $labels.instance }} {{ if eq $value 0.0 }}does not answer{{ else }}has no state of the last hour{{ end }}"
          description: "If the cluster is lost now, so are the changes since the mirror's last run. journalctl -u bfsd-mirror on its machine says why."

      - alert: BfsdMirrorRefuses
        # BfsdMirrorStale would follow only after more than an hour.
        expr: bfsd_mirror_refused{job="bfsd-mirror"} == 1
        labels: {severity: ticket}
        annotations:
          summary: "the mirror {{ $labels.instance }} refuses its cluster, which was rolled back or is another"
          description: "The mirror may have the only copy of some files: keep its directory. journalctl -u bfsd-mirror on its machine says how to save them."

      - alert: BfsdMirrorDamaged
        # A run repairs what it finds, which takes a while.
        expr: bfsd_mirror_damaged_bytes{job="bfsd-mirror"} > 0
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value | humanize1024 }}B of the mirror {{ $labels.instance }} are damaged, and not repaired"
          description: "If the cluster is lost now, so are some files. journalctl -u bfsd-mirror on its machine says why the repair does not end. Check its disk."

      - alert: BfsdDiskFault
        expr: bfsd_store_faults_total{fault!="slow_sync"} > 0
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }}: {{ $labels.fault }}"
          description: "Its log says what to do. See docs/recovery.md#a-disk-is-damaged"

      - alert: BfsdVersionsDiffer
        expr: count(count by (revision) (bfsd_build_info)) > 1
        for: 1h
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value }} different builds have run together for an hour"
          description: "Finish the upgrade."

      - alert: BfsdCertificateExpires
        expr: bfsd_nfs_certificate_expiry_seconds - time() < 30 * 86400
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "A TLS certificate at {{ $labels.instance }} ends within a month, or is unusable ({{ $labels.kind }} {{ $labels.name }})"
          description: "Renew it: docs/tls.md. Mounts wait if the front end's certificate expires, and fail if their machine's does."

      - alert: BfsdClientsMisbehave
        expr: sum by (instance, reason) (rate(bfsd_nfs_events_total{reason=~"denied|garbage_arguments|not_rpc|record_too_long|connection_refused"}[5m])) > 1
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "NFS clients of {{ $labels.instance }} send calls that no normal client sends ({{ $labels.reason }})"
          description: "Find out who: ss -tn on that machine. A firewall keeps them out."
