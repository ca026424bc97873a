# Alerts for Prometheus, tested by alerts-test.yml. docs/how-to/monitor.md says how to use them.
# Each cluster is a job of its own whose name begins with kvd.
groups:
  - name: kvd
    rules:
      - alert: KvdCritical
        expr: max by (job) (kvd_cluster_health) == 2
        for: 1m
        labels:
          severity: page
        annotations:
          summary: "{{ $labels.job }} refuses some requests"
          action: "Run 'sudo kvctl cluster status' on a node: it says what is refused, why, and what to do."

      # No node is left that could report the cluster's health.
      - alert: KvdDown
        expr: max by (job) (up{job=~"kvd.*"}) == 0 or max by (job) (kvd_partitions) == 0
        for: 2m
        labels:
          severity: page
        annotations:
          summary: "No node of {{ $labels.job }} serves clients"
          action: "On each host, 'systemctl status kvd' and 'journalctl -u kvd' show the cause. Start the nodes that are stopped."

      # A planned restart takes less time than this. Critical counts, too: otherwise each short critical period would reset the timer.
      - alert: KvdDegraded
        expr: max by (job) (kvd_cluster_health) >= 1
        for: 15m
        labels:
          severity: ticket
        annotations:
          summary: "{{ $labels.job }} has not been healthy for 15 minutes"
          action: "'sudo kvctl cluster status' on a node says what to do. Stop no other node, unless it says that the cluster survives that."

      - alert: KvdNodeAway
        expr: up{job=~"kvd.*"} == 0 or kvd_partitions == 0
        for: 10m
        labels:
          severity: ticket
        annotations:
          summary: "{{ $labels.instance }} does not answer, or takes no part in {{ $labels.job }}"
          action: "Check 'systemctl status kvd' on its host, and start it if it is stopped. If it is running, 'journalctl -u kvd' says why it does not take part."

      - alert: KvdZoneLacksReplicas
        expr: max by (job) (kvd_zone_missing_replicas) > 0
        for: 15m
        labels:
          severity: ticket
        annotations:
          summary: "A zone of {{ $labels.job }} lacks {{ $value }} replicas"
          action: "The loss of another zone may now lose writes. 'sudo kvctl cluster status' says why the zone's nodes do not return."

      # A node that flaps waits for about an hour at most.
      - alert: KvdNodeAbsent
        expr: max by (job) (kvd_absent_nodes) > 0
        for: 90m
        labels:
          severity: ticket
        annotations:
          summary: "A member of {{ $labels.job }} has not taken its share back"
          action: "'sudo kvctl cluster status' says why. Start the node, free some disk space there, or remove it."

      - alert: KvdMovesPaused
        expr: max by (job) (kvd_moves_paused) > 0
        for: 2h
        labels:
          severity: ticket
        annotations:
          summary: "{{ $labels.job }} does not re-replicate the data of dead nodes"
          action: "When the maintenance has ended, run 'sudo kvctl op resume'."

      # Invalid requests are refused too, so a small share of failures is normal.
      - alert: KvdRequestsFail
        expr: |
          sum by (job) (rate(kvd_request_duration_seconds_count{result=~"refused|unknown"}[5m]))
            > 0.01 * sum by (job) (rate(kvd_request_duration_seconds_count[5m]))
        for: 5m
        labels:
          severity: page
        annotations:
          summary: "{{ $value | humanize }} requests per second to {{ $labels.job }} fail, more than 1 in 100"
          action: "'sudo kvctl cluster status' says if the cluster is the reason. If it is healthy, look for 'refused a request as overloaded' in the logs of the nodes: the message names the limit."

      - alert: KvdDiskFillsUp
        expr: predict_linear(kvd_free_space_bytes[6h], 2 * 86400) < 0
        for: 1h
        labels:
          severity: ticket
        annotations:
          summary: "The disk of {{ $labels.instance }} will be full within two days"
          action: "Free some disk space or add a node ('sudo kvctl cluster invite'). On a full disk, kvd accepts only deletes."

      - alert: KvdDataDamaged
        expr: increase(kvd_corruptions_total[1h]) > 0 or increase(kvd_different_replicas_total[1h]) > 0
        labels:
          severity: ticket
        annotations:
          summary: "{{ $labels.instance }} has found corrupt data"
          action: "The node repairs it from other replicas. See docs/runbooks/corruption.md: if it happens again, replace the disk."

      - alert: KvdOldCopy
        expr: max by (job) (kvd_rolled_back_nodes) > 0
        labels:
          severity: ticket
        annotations:
          summary: "A node of {{ $labels.job }} ran on an old copy of its data"
          action: "Acknowledged writes may be missing. See docs/runbooks/old-copy.md#diverged-logs."

      - alert: KvdExpiresLate
        expr: max by (job) (kvd_expiry_delay_seconds) > 60
        for: 5m
        labels:
          severity: ticket
        annotations:
          summary: "Records of {{ $labels.job }} expire {{ $value | humanizeDuration }} too late"
          action: "Locks and sessions stay that long. See docs/runbooks/clocks.md#records-expire-late."

      - alert: KvdNearLimit
        expr: sum by (job) (kvd_limit_warnings) > 0
        for: 15m
        labels:
          severity: ticket
        annotations:
          summary: "A partition of {{ $labels.job }} is near its limit of leases, history, conflicts or ids"
          action: "'sudo kvctl cluster status' names the limit, and says what to do."

      # The host with the snapshots may be down, and its metric is then absent.
      - alert: KvdSnapshotOld
        expr: time() - max by (job) (max_over_time(kvd_snapshot_newest_timestamp_seconds[14d])) > 2 * 86400
        for: 1h
        labels:
          severity: ticket
        annotations:
          summary: "The newest snapshot of {{ $labels.job }} is {{ $value | humanizeDuration }} old"
          action: "On the host with the backups, 'journalctl -u kvd-snapshot*' says why there is no newer one."

      - alert: KvdRestorePointOld
        expr: time() - max by (job) (max_over_time(kvd_restore_point_newest_timestamp_seconds[2d])) > 600
        for: 1m
        labels:
          severity: ticket
        annotations:
          # Without a restore point, the metric is 0, and the age is that of the Unix epoch.
          summary: >-
            {{ if gt $value 1e9 }}{{ $labels.job }} has no restore point
            {{- else }}The newest restore point of {{ $labels.job }} is {{ $value | humanizeDuration }} old{{ end }}
          action: "On the host with the backups, 'journalctl -u kvd-snapshot*' says why there is no newer one."

      # A host with increments copies each minute, and one without them each night.
      - alert: KvdBackupCopyOld
        expr: >-
          time() - kvd_backup_copy_timestamp_seconds > 2 * 86400
          or (time() - kvd_backup_copy_timestamp_seconds > 3600 and kvd_restore_point_newest_timestamp_seconds)
        for: 15m
        labels:
          severity: ticket
        annotations:
          summary: >-
            {{ if gt $value 1e9 }}The backups of {{ $labels.instance }} have no successful copy
            {{- else }}The copy of the backups of {{ $labels.instance }} is {{ $value | humanizeDuration }} old{{ end }}
          action: "On that host, 'journalctl -u kvd-snapshot-copy' says why."

      # The next increment replaces a broken chain, and the first snapshot takes a while.
      - alert: KvdBackupUnusable
        expr: kvd_backup_problem > 0
        for: 10m
        labels:
          severity: ticket
        annotations:
          summary: "Restore points on {{ $labels.instance }} are missing or cannot be used"
          action: "'sudo kvctl cluster status' names the problem, and says what to do."

      - alert: KvdCredentialExpires
        expr: max by (job, kind, name) (kvd_credential_expiring) > 0
        for: 1m
        labels:
          severity: ticket
        annotations:
          summary: "The {{ $labels.kind }} {{ $labels.name }} of {{ $labels.job }} expires soon, or has expired"
          action: "'sudo kvctl doctor' names the date, and says what to do."

      # Each node knows all services.
      - alert: KvdServiceRejected
        expr: max by (job) (kvd_services{state="rejected"}) > 0
        for: 2m
        labels:
          severity: ticket
        annotations:
          summary: "Services of {{ $labels.job }} that reject their values, or fail their check: {{ $value }}"
          action: "'sudo kvctl services' names them and the reason. If a change is the cause, revert it with 'kvctl undo'."

      # One crash leaves an exited process for about 20 s, if the service restarts.
      - alert: KvdServiceLost
        expr: max by (job) (sum by (job, instance) (kvd_services{state=~"exited|silent"})) > 0
        for: 2m
        labels:
          severity: ticket
        annotations:
          summary: "Services of {{ $labels.job }} keep failing, or have stopped reporting"
          action: "'sudo kvctl services' shows their last reports. Check their hosts and their journals."

      - alert: KvdServiceStalled
        expr: max by (job) (kvd_services_stalled) > 0
        labels:
          severity: ticket
        annotations:
          summary: "Services of {{ $labels.job }} whose command has held back a change for a minute: {{ $value }}"
          action: "'sudo kvctl services' names them. If the command of a watch hangs, end it, and limit its time with 'timeout'."

      - alert: KvdServiceUnsaved
        expr: max by (job) (kvd_services_unsaved) > 0
        for: 2m
        labels:
          severity: ticket
        annotations:
          summary: "Services of {{ $labels.job }} that cannot write their fallback files: {{ $value }}"
          action: "They would start with old values in an outage, or not at all. 'sudo kvctl services' names them, and their logs say why."
