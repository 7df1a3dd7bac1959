# Prometheus alerting rules for Firn's etcd API, for sites that do not run etcd's mixin. Scrape each
# cluster in its own job, with "etcd" in the job's name.
#
# The alert names, conditions and severities are those of the mixin by the etcd authors:
# https://github.com/etcd-io/etcd/tree/main/contrib/mixin (Apache-2.0). Unlike the mixin's,
# etcdMembersDown also fires for a member that Prometheus can reach but its peers cannot. The two
# quota alerts count only etcd's data, as the quota does. For a member of release 0.5.0, which lacks
# that metric, they count the whole store, as its quota does.
groups:
  - name: etcd
    rules:
      - alert: etcdMembersDown
        expr: >
          count by (job) (up{job=~".*etcd.*"} == 0)
          or count by (job) (sum by (job, To) (rate(etcd_network_peer_sent_failures_total[2m])) > 0.01)
        for: 20m
        labels: {severity: warning}
        annotations:
          summary: "Members of {{ $labels.job }} are down or unreachable"
          description: >-
            Start the members that are down, and check the network between the members' peer ports.
            If a member has lost its disk, see docs/server/recovery.md#a-node-lost-its-disk, or with
            etcd's flags docs/etcd/operate.md#replace-a-member.
      - alert: etcdInsufficientMembers
        expr: avg by (job) (up{job=~".*etcd.*"}) <= 0.5
        for: 3m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }} has lost its quorum"
          description: >-
            Start members until a majority runs. If a majority is lost for good, see
            docs/server/recovery.md#no-leader-quorum-is-lost, or with etcd's flags
            docs/etcd/recovery.md#recover-from-the-last-survivor.
      - alert: etcdNoLeader
        expr: etcd_server_has_leader == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has no leader"
          description: >-
            Check that a majority of the members is running, and that this member can reach their
            peer ports. If a majority is lost for good, see
            docs/server/recovery.md#no-leader-quorum-is-lost, or with etcd's flags
            docs/etcd/recovery.md#recover-from-the-last-survivor.
      - alert: etcdHighNumberOfLeaderChanges
        expr: increase(max by (job) (etcd_server_leader_changes_seen_total)[15m:1m]) >= 4
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} changes its leader frequently"
          description: >-
            Look for members that restart, and for slow disks, lost packets or a shortage of CPU
            time. If the network is slow by design, raise the election timeout on every member.
      - alert: etcdHighNumberOfFailedGRPCRequests
        expr: >
          sum without (grpc_type, grpc_code) (rate(grpc_server_handled_total{job=~".*etcd.*", grpc_code=~
          "Unknown|FailedPrecondition|ResourceExhausted|Internal|Unavailable|DataLoss|DeadlineExceeded"}[5m]))
          / sum without (grpc_type, grpc_code) (rate(grpc_server_handled_total[5m])) > 0.01
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Over 1% of {{ $labels.grpc_method }} calls fail on {{ $labels.instance }}"
          description: >-
            The label grpc_code of grpc_server_handled_total shows how the calls fail.
            ResourceExhausted points to an exceeded quota, a full disk or overload. Unavailable
            points to a lost leader or quorum.
      - alert: etcdHighNumberOfFailedGRPCRequests
        expr: >
          sum without (grpc_type, grpc_code) (rate(grpc_server_handled_total{job=~".*etcd.*", grpc_code=~
          "Unknown|FailedPrecondition|ResourceExhausted|Internal|Unavailable|DataLoss|DeadlineExceeded"}[5m]))
          / sum without (grpc_type, grpc_code) (rate(grpc_server_handled_total[5m])) > 0.05
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "Over 5% of {{ $labels.grpc_method }} calls fail on {{ $labels.instance }}"
          description: >-
            The label grpc_code of grpc_server_handled_total shows how the calls fail.
            ResourceExhausted points to an exceeded quota, a full disk or overload. Unavailable
            points to a lost leader or quorum.
      - alert: etcdGRPCRequestsSlow
        expr: >
          histogram_quantile(0.99, rate(grpc_server_handling_seconds_bucket{
          job=~".*etcd.*", grpc_type="unary", grpc_method!="Defragment"}[5m])) > 0.15
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.grpc_method }} calls are slow on {{ $labels.instance }}"
          description: >-
            If writes are slow, see docs/server/slow-writes.md. If reads are slow, look for clients
            that read large ranges, and check that the member has enough memory.
      - alert: etcdMemberCommunicationSlow
        expr: >
          histogram_quantile(0.99, rate(etcd_network_peer_round_trip_time_seconds_bucket[5m])) > 0.15
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The network between {{ $labels.instance }} and member {{ $labels.To }} is slow"
          description: >-
            Check the latency and the packet loss between the two members, and whether one of them
            is short of CPU time.
      - alert: etcdHighNumberOfFailedProposals
        expr: rate(etcd_server_proposals_failed_total[15m]) > 5
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Writes through {{ $labels.instance }} fail to replicate"
          description: >-
            Check that the cluster has a stable leader and a quorum. See
            docs/server/recovery.md#writes-hang-or-time-out.
      - alert: etcdHighFsyncDurations
        expr: histogram_quantile(0.99, rate(etcd_disk_wal_fsync_duration_seconds_bucket[5m])) > 0.5
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Log syncs are slow on {{ $labels.instance }}"
          description: >-
            Writes wait for the syncs of the Raft log. Move other load off this member's disk, or
            give the member a faster disk.
      - alert: etcdHighFsyncDurations
        expr: histogram_quantile(0.99, rate(etcd_disk_wal_fsync_duration_seconds_bucket[5m])) > 1
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: "Log syncs are very slow on {{ $labels.instance }}"
          description: >-
            Writes wait for the syncs of the Raft log. Move other load off this member's disk, or
            give the member a faster disk.
      - alert: etcdHighCommitDurations
        expr: >
          histogram_quantile(0.99, rate(etcd_disk_backend_commit_duration_seconds_bucket[5m])) > 0.25
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Writes to the store are slow on {{ $labels.instance }}"
          description: >-
            Writes to the store are probably waiting for flushes or compactions. See
            docs/server/slow-writes.md.
      - alert: etcdDatabaseQuotaLowSpace
        expr: >
          (firn_etcd_quota_used_bytes or etcd_mvcc_db_total_size_in_bytes)
          / etcd_server_quota_backend_bytes > 0.95
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has used over 95% of its quota"
          description: >-
            Delete the etcd keys that you do not need and compact the history, or raise the quota.
            If the size does not fall, a download keeps the history: see firn snapshot list.
            Without a quota, this alert means that the disk is nearly full. See
            docs/etcd/operate.md#database-space-exceeded.
      - alert: etcdExcessiveDatabaseGrowth
        expr: >
          (predict_linear(firn_etcd_quota_used_bytes[4h], 14400)
          or predict_linear(etcd_mvcc_db_total_size_in_bytes[4h], 14400)) > etcd_server_quota_backend_bytes
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} will reach its quota within four hours"
          description: >-
            Check that the history is compacted regularly, and look for a client that writes more
            than usual. Without a quota, this alert means that the disk will be full. See
            docs/etcd/operate.md#compact-and-defragment.
      - alert: etcdDatabaseHighFragmentationRatio
        expr: >
          (etcd_mvcc_db_total_size_in_use_in_bytes > 100 * 2^20)
          / etcd_mvcc_db_total_size_in_bytes < 0.5
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Over half of the store on {{ $labels.instance }} is garbage"
          description: >-
            The member is not reclaiming the space of compacted revisions. If Firn's setting
            auto-compaction is off, turn it on or run etcdctl defrag. If the disk is full, free some
            space. An open snapshot, scan or snapshot download also keeps compacted revisions until
            it ends: see firn snapshot list.
