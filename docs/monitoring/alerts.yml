# Prometheus alerting rules. List this file under rule_files, and scrape /metrics on every node.
# Each description is the alert's remedy. Paths that start with docs/ are pages of Firn's manual.
#
# Each node judges itself, and exports the result as firn_problem. The rules decide how long a
# problem may last. An `unless` keeps a symptom quiet while its cause has an alert. A removed
# node is not the cause of any member's symptom.
groups:
  - name: firn
    rules:
      - alert: FirnNodeDown
        expr: up{job="firn"} == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} is not responding to scrapes"
          description: >-
            Start the node. If its host is gone, replace the member. See
            docs/server/members.md#replace-a-member
      - alert: FirnNodeFailed
        expr: firn_problem{problem="node_failed"} == 1
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has stopped after a fatal error"
          description: >-
            Check the node's log and its disk, and then restart the node. If it fails again, and the
            other nodes have a leader, rebuild it. Never rebuild a single node, because a rebuild
            deletes the node's data. See docs/server/recovery.md#rebuild-the-node
      - alert: FirnNoLeader
        expr: sum(firn_raft_leader) < 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The cluster has no leader and cannot accept writes"
          description: >-
            Restart or reconnect nodes until a majority is up. If a majority is gone for good,
            recover from a survivor. See docs/server/recovery.md#no-leader-quorum-is-lost
      - alert: FirnTwoClusters
        expr: count(count by (cluster) (firn_info{cluster!="0000000000000000"})) > 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The nodes report different cluster IDs"
          description: >-
            Unless this Prometheus monitors several clusters, a node with an empty disk has probably
            created its own cluster, or an old node has returned after a restore or a recovery. Find
            out which cluster has the right data before you rebuild any node, and set `join` and
            `bootstrap = "majority"` on every node. See
            docs/server/recovery.md#the-cluster-is-empty-or-split-in-two
      - alert: FirnDiskFull
        expr: firn_problem{problem="disk_full"} == 1
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} is out of disk space"
          description: >-
            Grow the volume or delete other files, but never files in the data directory. The node
            resumes automatically once space is freed. See docs/server/recovery.md#disk-is-full
      - alert: FirnDiskFilling
        expr: firn_problem{problem="disk_filling"} == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.instance }} is over 95% full"
          description: >-
            Grow the volume or delete other files, but never files in the data directory. See
            docs/server/recovery.md#disk-is-full
      - alert: FirnOutOfDescriptors
        expr: firn_problem{problem="out_of_descriptors"} == 1
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} is out of file descriptors"
          description: >-
            Raise the limit of open files (`ulimit -n`, or `LimitNOFILE` under systemd), and restart
            the node.
      - alert: FirnDataDamaged
        expr: firn_problem{problem="damaged"} == 1
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has damaged data that it has not repaired"
          description: >-
            `firn status` names the file. Check the disk, and start all other members, which repair
            the node. A single node needs a restore. See
            docs/server/recovery.md#data-is-corrupt-or-damaged
      - alert: FirnDataDamaged
        expr: firn_problem{problem="repaired"} == 1
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has repaired damaged data"
          description: >-
            No data was lost. `firn status` names the file. Check the node's disk for faults.
      - alert: FirnNodeNotReady
        expr: >-
          (max without (problem) (firn_problem{problem=~"not_a_member|no_leader|cannot_commit"}) == 1
          or (firn_ready == 0 unless on (instance) firn_problem))
          unless on (instance) ALERTS{alertname=~"Firn(DiskFull|OutOfDescriptors|DataDamaged)",
          severity="critical", alertstate="firing"}
          unless on () ALERTS{alertname="FirnNoLeader", alertstate="firing"}
        for: 90s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} is not ready"
          description: >-
            `firn status` and the node's live page give the reason and the next step. See
            docs/server/recovery.md and docs/reference/health.md#messages
      - alert: FirnNodeNotReady
        expr: >-
          (max without (problem) (firn_problem{problem=~"starting|draining"}) == 1 or firn_ready == 0)
          unless on (instance) ALERTS{alertname=~"Firn(NodeNotReady|NodeFailed|DiskFull|OutOfDescriptors|DataDamaged)",
          severity="critical", alertstate="firing"}
          unless on () ALERTS{alertname="FirnNoLeader", alertstate="firing"}
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is slow to start, catch up or stop"
          description: >-
            `firn status` says what the node waits for, and `firn members` shows its progress. Do
            not restart another member meanwhile.
      - alert: FirnNodeTooOld
        expr: firn_info unless on (instance) firn_problem
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} runs a release that most of these alerts do not cover"
          description: >-
            Upgrade the node, or load the alerts.yml of its release until you have. See
            docs/server/upgrade.md
      - alert: FirnMemberUnreachable
        expr: >-
          max by (job) (firn_problem{problem="member_down"}) == 1
          unless on () (ALERTS{alertname=~"Firn(NodeDown|NodeNotReady|NodeFailed|NoLeader)", alertstate="firing"}
          unless on (instance) firn_problem{problem="not_a_member"} == 1)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A member does not respond to the other members"
          description: >-
            `firn status` names the member. Start it, or check that its peer address is reachable.
            If its host is gone, replace it. See docs/server/members.md#replace-a-member
      - alert: FirnMemberLags
        expr: >-
          max without (problem) (firn_problem{problem=~"member_lagging|member_catching_up"}) == 1
          unless on () (ALERTS{alertname="FirnNodeNotReady", alertstate="firing"}
          unless on (instance) firn_problem{problem="not_a_member"} == 1)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A member is lagging behind the leader {{ $labels.instance }}"
          description: >-
            `firn status` names the member. Check its disk and its network connection to the leader.
      - alert: FirnEtcdAlarm
        expr: max by (job) (firn_problem{problem="etcd_alarm"}) == 1
        labels: {severity: critical}
        annotations:
          summary: "An alarm blocks the writes of etcd's clients"
          description: >-
            `firn status` names the alarm. For NOSPACE, compact the history or raise the quota, and
            then disarm the alarm. See docs/etcd/operate.md#database-space-exceeded
      - alert: FirnCertificateExpiry
        expr: firn_problem{problem="certificate_expired"} == 1
        labels: {severity: critical}
        annotations:
          summary: "A certificate of {{ $labels.instance }} has expired"
          description: >-
            New connections fail. `firn status` or the live page names the file. Renew it; the node
            reads the new files by itself. See docs/server/certificates.md
      - alert: FirnCertificateExpiry
        expr: firn_problem{problem="certificate_expiring"} == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A certificate of {{ $labels.instance }} expires soon"
          description: >-
            `firn status` names the file and the time left. Renew it; the node reads the new files
            by itself. See docs/server/certificates.md
      - alert: FirnCertificateRejected
        expr: firn_problem{problem="certificate_rejected"} == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot use its new certificate files"
          description: >-
            The node keeps its previous certificate, but cannot restart. `firn status` says what is
            wrong with the files. See docs/server/certificates.md
      - alert: FirnSlowDisk
        expr: >-
          max without (problem) (avg_over_time(firn_problem{problem=~"slow_disk|log_stalled"}[5m])) > 0.5
          unless on (instance) ALERTS{alertname="FirnNodeNotReady", alertstate="firing"}
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Disk syncs are slow on {{ $labels.instance }}"
          description: >-
            `firn status` shows how long a sync takes. Stop competing I/O, or use a faster disk. See
            docs/server/slow-writes.md
      - alert: FirnWritesHeldBack
        expr: >-
          avg_over_time(firn_problem{problem="write_stalls"}[5m]) > 0.5
          unless on (instance) ALERTS{alertname="FirnDiskFull", alertstate="firing"}
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Writes are stalling on {{ $labels.instance }}: flushes and compactions cannot keep up"
          description: >-
            Find the kind of stall in `firn stats`. Then give the node more memory or disk
            bandwidth, or write less. See docs/server/slow-writes.md#remedies
      - alert: FirnSlowRequests
        expr: >-
          avg_over_time(firn_problem{problem="slow_requests"}[5m]) > 0.5
          unless on (instance) ALERTS{alertname="FirnNodeNotReady", alertstate="firing"}
          unless on () ALERTS{alertname=~"Firn(SlowDisk|WritesHeldBack|DiskFull)", alertstate="firing"}
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Requests are slow on {{ $labels.instance }}"
          description: >-
            `firn status` names the slow stage and the remedy. See docs/server/slow-writes.md
      - alert: FirnLimitReached
        expr: >-
          avg_over_time(firn_problem{problem="limit_reached"}[5m]) > 0.5
          unless on (instance) ALERTS{alertname=~"Firn(DiskFull|OutOfDescriptors|NodeNotReady)", alertstate="firing"}
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} keeps reaching a limit"
          description: >-
            `firn status` and `firn_limit_reached_total` name the limit. Its remedy is in
            docs/reference/limits.md
      - alert: FirnRequestsFailing
        expr: >-
          avg_over_time(firn_problem{problem="requests_failing"}[5m]) > 0.5
          unless on (instance) ALERTS{alertname="FirnNodeNotReady", alertstate="firing"}
          unless on (instance) ALERTS{alertname="FirnLimitReached", alertstate="firing"}
          unless on () ALERTS{alertname=~"Firn(DiskFull|DataDamaged|EtcdAlarm)", severity="critical", alertstate="firing"}
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Over 5% of the requests to {{ $labels.instance }} fail"
          description: >-
            Check the node's log, and the status codes in `firn_client_calls_total`.
      - alert: FirnOldSnapshot
        expr: firn_problem{problem="old_snapshot"} == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "An old snapshot keeps deleted data on the disk of {{ $labels.instance }}"
          description: >-
            `firn snapshot list` shows its owner. Have the owner release it, or end it with `firn
            snapshot end`.
      - alert: FirnUnsafeBootstrap
        expr: firn_problem{problem="unsafe_bootstrap"} == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "With the settings of {{ $labels.instance }}, empty nodes could create a second cluster"
          description: >-
            `firn status` names the risk. List all voters in `join`, set `bootstrap = "majority"` on
            every node, and start all of them. See docs/server/cluster.md
      - alert: FirnArchiveStopped
        expr: firn_problem{problem="archive_stopped"} == 1
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has stopped archiving: another writer has taken over"
          description: >-
            Stop the other process that runs with a copy of this member's data, and then restart the
            node. A single node needs the setting `archive-take-over` for that one start. See
            docs/reference/archive-errors.md
      - alert: FirnArchiveMemberDown
        expr: max by (job) (firn_problem{problem="archive_member_down"}) == 1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "Archiving has stopped: no member with an archive responds"
          description: >-
            A restore would lack all newer writes. `firn status` names the member. Start it, or give
            another member the setting `archive`. See docs/archive/setup.md
      - alert: FirnArchiveFailing
        expr: >-
          firn_problem{problem="archive_failing"} == 1
          unless on (instance) ALERTS{alertname="FirnArchiveStopped", alertstate="firing"}
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Archiving fails on {{ $labels.instance }}"
          description: >-
            `firn status` shows whether uploads, checks, cold reads or deletes fail, and why.
      - alert: FirnArchiveUnproved
        expr: >-
          firn_problem{problem="archive_unproved"} == 1
          unless on (instance) ALERTS{alertname="FirnArchiveStopped", alertstate="firing"}
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "The archive of {{ $labels.instance }} has not passed its check for over three hours"
          description: >-
            A restore from the archive may fail, so take a backup. `firn status` shows the cause.
      - alert: FirnArchiveLags
        expr: >-
          firn_problem{problem="archive_lagging"} == 1
          unless on (instance) ALERTS{alertname="FirnNodeNotReady", alertstate="firing"}
          unless on (instance) ALERTS{alertname=~"Firn(ArchiveStopped|ArchiveFailing|ArchiveUnproved)", alertstate="firing"}
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The archive of {{ $labels.instance }} is behind"
          description: >-
            `firn status` shows the cause. Check the object store and its credentials.
      - alert: FirnArchiveOverLimit
        expr: >-
          firn_problem{problem="archive_over_limit"} == 1
          unless on (instance) ALERTS{alertname="FirnArchiveFailing", alertstate="firing"}
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot keep to its archive's local limit"
          description: >-
            `firn status` shows the cause. Raise `archive-local-limit`, and check that the disk has
            room. See docs/archive/local-limit.md#choose-the-limit
      - alert: FirnArchiveLostObjects
        expr: firn_problem{problem="archive_lost_objects"} == 1
        labels: {severity: warning}
        annotations:
          summary: "The archive of {{ $labels.instance }} had missing or damaged objects"
          description: >-
            Check the bucket's lifecycle rules, and run `firn archive verify`.
      - alert: FirnArchiveGap
        expr: >-
          firn_problem{problem="archive_gap"} == 1
          unless on (instance) ALERTS{alertname="FirnArchiveLostObjects", alertstate="firing"}
        labels: {severity: warning}
        annotations:
          summary: "The archived history of {{ $labels.instance }} has a gap"
          description: >-
            `firn status` shows the cause. If the backlog was full, raise `archive-backlog`. `firn
            archive list` shows which moments can be restored.
      - alert: FirnArchiveBorrowing
        expr: >-
          firn_problem{problem="archive_borrowing"} == 1
          unless on (instance) ALERTS{alertname="FirnArchiveFailing", alertstate="firing"}
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} still needs tables in another member's archive"
          description: >-
            `firn status` names the folder. Do not delete it until the node has copied the tables.
            See docs/archive/local-limit.md#limit-a-cluster
      - alert: FirnClockWrong
        expr: firn_problem{problem="clock_wrong"} == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The clock of {{ $labels.instance }} is off by more than a second"
          description: >-
            Check the node's time synchronization. Keys still expire on time.
      - alert: FirnClocksDisagree
        expr: firn_problem{problem="clocks_disagree"} == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} finds no majority of clocks that agree"
          description: >-
            Absolute expiry times may be wrong. Check the time synchronization of all voters, and
            start the voters that are down.
