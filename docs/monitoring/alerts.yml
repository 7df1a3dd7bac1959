# Prometheus alerting rules. List this file under rule_files, and scrape /metrics on every node.
# Each description is the alert's remedy. Paths that start with docs/ are pages of Firn's manual.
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
      - alert: FirnNodeNotReady
        expr: firn_ready == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} is not ready"
          description: >-
            The response of the node's /readyz gives the reason, and its live page gives the next
            step. See docs/server/recovery.md and docs/reference/health.md#messages
      - alert: FirnNodeFailed
        expr: firn_failed == 1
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
        expr: count(count by (cluster) (firn_info)) > 1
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
      - alert: FirnMemberLags
        expr: scalar(max(firn_raft_commit_index)) - firn_raft_applied_index > 100000
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is lagging behind the leader"
          description: >-
            Check the node's disk and its network connection to the leader.
      - alert: FirnDiskFull
        expr: firn_disk_full == 1
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} is out of disk space"
          description: >-
            Grow the volume or delete other files, but never files in the data directory. The node
            resumes automatically once space is freed. See docs/server/recovery.md#disk-is-full
      - alert: FirnSlowDisk
        expr: >
          histogram_quantile(0.5, sum by (instance, le)
          (rate(firn_raft_log_write_seconds_bucket[5m]))) > 0.02
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Disk syncs are slow on {{ $labels.instance }}"
          description: >-
            The median log write latency is {{ $value | humanizeDuration }}. Stop competing I/O, or
            use a faster disk. See docs/server/slow-writes.md
      - alert: FirnWritesHeldBack
        expr: sum by (instance) (rate(firn_engine_write_delay_seconds_total[5m])) > 0.1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Writes are stalling on {{ $labels.instance }}: flushes and compactions cannot keep up"
          description: >-
            Find the kind of stall in `firn stats`. Then give the node more memory or disk
            bandwidth, or write less. See docs/server/slow-writes.md#remedies
      - alert: FirnArchiveLags
        expr: firn_archive_lag_seconds > 60
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The archive of {{ $labels.instance }} is {{ $value | humanizeDuration }} behind"
          description: >-
            `firn status` shows the cause. Check the object store and its credentials.
      - alert: FirnArchiveFailing
        expr: firn_archive_failing == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Archiving fails on {{ $labels.instance }}"
          description: >-
            `firn status` shows whether uploads, checks, cold reads or deletes fail, and why.
      - alert: FirnArchiveUnproved
        expr: firn_archive_proof_age_seconds > 3 * 3600
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "The archive of {{ $labels.instance }} has not passed its check for {{ $value | humanizeDuration }}"
          description: >-
            A restore from the archive may fail, so take a backup. `firn status` shows the cause.
      # This counter, like that of gaps, can rise before the first scrape after a start.
      - alert: FirnArchiveLostObjects
        expr: >-
          increase(firn_archive_losses_total[1h]) > 0
          or (firn_archive_losses_total > 0 and firn_uptime_seconds < 3600)
        labels: {severity: warning}
        annotations:
          summary: "The archive of {{ $labels.instance }} had missing or damaged objects"
          description: >-
            Check the bucket's lifecycle rules, and run `firn archive verify`.
      - alert: FirnArchiveStopped
        expr: firn_archive_stopped == 1
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has stopped archiving: another writer has taken over"
          description: >-
            Stop the other process that runs with a copy of this member's data, and then restart the
            node. A single node needs the setting `archive-take-over` for that one start. See
            docs/reference/archive-errors.md
      - alert: FirnArchiveGap
        expr: >-
          increase(firn_archive_gaps_total[1h]) > 0
          or (firn_archive_gaps_total > 0 and firn_uptime_seconds < 3600)
        labels: {severity: warning}
        annotations:
          summary: "The archived history of {{ $labels.instance }} has a gap"
          description: >-
            `firn status` shows the cause. If the backlog was full, raise `archive-backlog`. `firn
            archive list` shows which moments can be restored.
      - alert: FirnClockWrong
        expr: abs(firn_clock_error_seconds) > 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The clock of {{ $labels.instance }} is off by {{ $value | humanizeDuration }}"
          description: >-
            Check the node's time synchronization. Keys still expire by the majority's time.
      - alert: FirnClocksDisagree
        expr: firn_clock_uncertainty_seconds > 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} finds no majority of clocks that agree"
          description: >-
            Keys may expire late. Check the time synchronization of all voters, and start the voters
            that are down.
      - alert: FirnTimeAhead
        expr: firn_clock_time_ahead_seconds > 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The cluster's time is {{ $value | humanizeDuration }} ahead of its clocks"
          description: >-
            Correct the clocks if they are behind. Otherwise wait, because the cluster corrects its
            time by one minute in every 16. To reset the time at once, stop all writes, take a new
            backup, and restore that backup instead of the nightly one. See
            docs/server/backup.md#restore-the-cluster
