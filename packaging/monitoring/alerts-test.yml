# A story for each alert: promtool test rules alerts-test.yml
rule_files: [alerts.yml]
evaluation_interval: 1m

tests:
  - name: an election is no alert, a lost majority is one
    interval: 1m
    input_series:
      - series: kvd_cluster_health{job="kvd", instance="a"}
        values: 0 2 0 0 0 2x5
      - series: kvd_cluster_health{job="kvd", instance="b"}
        values: 0x10
    alert_rule_test:
      - eval_time: 2m
        alertname: KvdCritical
      - eval_time: 5m
        alertname: KvdCritical
      - eval_time: 7m
        alertname: KvdCritical
        exp_alerts:
          - exp_labels: { severity: page, job: kvd }
            exp_annotations:
              summary: kvd refuses some requests
              action: "Run 'sudo kvctl cluster status' on a node: it says what is refused, why, and what to do."

  - name: the nodes go down one after the other; in another cluster all are quarantined
    interval: 1m
    input_series:
      - series: up{job="kvd", instance="a"}
        values: 0x20
      - series: up{job="kvd", instance="b"}
        values: 1x10 0x10
      - series: up{job="kvd-shop", instance="c"}
        values: 1x20
      - series: kvd_partitions{job="kvd-shop", instance="c"}
        values: 16x10 0x10
    alert_rule_test:
      - eval_time: 10m
        alertname: KvdDown
      - eval_time: 15m
        alertname: KvdDown
        exp_alerts:
          - exp_labels: { severity: page, job: kvd }
            exp_annotations:
              summary: No node of kvd serves clients
              action: &down "On each host, 'systemctl status kvd' and 'journalctl -u kvd' show the cause. Start the nodes that are stopped."
          - exp_labels: { severity: page, job: kvd-shop }
            exp_annotations:
              summary: No node of kvd-shop serves clients
              action: *down

  - name: a planned restart is no alert, a node that stays away is one
    interval: 1m
    input_series:
      - series: kvd_cluster_health{job="kvd", instance="a"}
        values: 0 1x5 0x10 1x30
    alert_rule_test:
      - eval_time: 15m
        alertname: KvdDegraded
      - eval_time: 40m
        alertname: KvdDegraded
        exp_alerts:
          - exp_labels: { severity: ticket, job: kvd }
            exp_annotations:
              summary: kvd has not been healthy for 15 minutes
              action: "'sudo kvctl cluster status' on a node says what to do. Stop no other node, unless it says that the cluster survives that."

  - name: a cluster that flaps between degraded and critical is an alert
    interval: 1m
    input_series:
      - series: kvd_cluster_health{job="kvd", instance="a"}
        values: 1x8 2 1x8 2 1x8 2
    alert_rule_test:
      - eval_time: 20m
        alertname: KvdCritical
      - eval_time: 20m
        alertname: KvdDegraded
        exp_alerts:
          - exp_labels: { severity: ticket, job: kvd }
            exp_annotations:
              summary: kvd has not been healthy for 15 minutes
              action: "'sudo kvctl cluster status' on a node says what to do. Stop no other node, unless it says that the cluster survives that."

  - name: one node is down, and one runs without a cluster
    interval: 1m
    input_series:
      - series: up{job="kvd-shop", instance="a"}
        values: 1x20
      - series: up{job="kvd-shop", instance="b"}
        values: 1 0x20
      - series: up{job="other", instance="d"}
        values: 0x20
      - series: kvd_partitions{job="kvd-shop", instance="a"}
        values: 256x20
      - series: kvd_partitions{job="kvd-shop", instance="c"}
        values: 0x20
    alert_rule_test:
      - eval_time: 5m
        alertname: KvdNodeAway
      - eval_time: 15m
        alertname: KvdNodeAway
        exp_alerts:
          - exp_labels: { severity: ticket, job: kvd-shop, instance: b }
            exp_annotations:
              summary: b does not answer, or takes no part in kvd-shop
              action: &away "Check 'systemctl status kvd' on its host, and start it if it is stopped. If it is running, 'journalctl -u kvd' says why it does not take part."
          - exp_labels: { severity: ticket, job: kvd-shop, instance: c }
            exp_annotations:
              summary: c does not answer, or takes no part in kvd-shop
              action: *away

  - name: first 1 of 200 requests fails, then 1 of 20
    interval: 1m
    input_series:
      - series: kvd_request_duration_seconds_count{job="kvd", instance="a", op="put", mode="strong", result="ok"}
        values: 0+6000x60
      - series: kvd_request_duration_seconds_count{job="kvd", instance="b", op="put", mode="strong", result="refused"}
        values: 0+30x30 900+300x30
    alert_rule_test:
      - eval_time: 30m
        alertname: KvdRequestsFail
      - eval_time: 50m
        alertname: KvdRequestsFail
        exp_alerts:
          - exp_labels: { severity: page, job: kvd }
            exp_annotations:
              summary: 5 requests per second to kvd fail, more than 1 in 100
              action: "'sudo kvctl cluster status' says if the cluster is the reason. If it is healthy, look for 'refused a request as overloaded' in the logs of the nodes: the message names the limit."

  - name: 400 GB are free, and 10 GB go each hour; the other disk loses 1 GB
    interval: 10m
    input_series:
      - series: kvd_free_space_bytes{job="kvd", instance="a"}
        values: 400e9-1.6667e9x60
      - series: kvd_free_space_bytes{job="kvd", instance="b"}
        values: 400e9-0.16667e9x60
    alert_rule_test:
      - eval_time: 9h
        alertname: KvdDiskFillsUp
        exp_alerts:
          - exp_labels: { severity: ticket, job: kvd, instance: a }
            exp_annotations:
              summary: The disk of a will be full within two days
              action: "Free some disk space or add a node ('sudo kvctl cluster invite'). On a full disk, kvd accepts only deletes."

  - name: a corrupt block
    interval: 1m
    input_series:
      - series: kvd_corruptions_total{job="kvd", instance="a"}
        values: 0x10 1x200
      - series: kvd_different_replicas_total{job="kvd", instance="a"}
        values: 0x210
    alert_rule_test:
      - eval_time: 9m
        alertname: KvdDataDamaged
      - eval_time: 20m
        alertname: KvdDataDamaged
        exp_alerts:
          - exp_labels: { severity: ticket, job: kvd, instance: a }
            exp_annotations:
              summary: a has found corrupt data
              action: "The node repairs it from other replicas. See docs/runbooks/corruption.md: if it happens again, replace the disk."
      - eval_time: 2h
        alertname: KvdDataDamaged

  - name: a node ran on an old image, and an operator acknowledges it
    interval: 1m
    input_series:
      - series: kvd_rolled_back_nodes{job="kvd", instance="a"}
        values: 0x9 1x20 0x20
    alert_rule_test:
      - eval_time: 20m
        alertname: KvdOldCopy
        exp_alerts:
          - exp_labels: { severity: ticket, job: kvd }
            exp_annotations:
              summary: A node of kvd ran on an old copy of its data
              action: "Acknowledged writes may be missing. See docs/runbooks/old-copy.md#diverged-logs."
      - eval_time: 40m
        alertname: KvdOldCopy

  - name: most clocks were an hour ahead for a while
    interval: 1m
    input_series:
      - series: kvd_expiry_delay_seconds{job="kvd", instance="a"}
        values: 0x9 3600x20 0x20
      - series: kvd_expiry_delay_seconds{job="kvd", instance="b"}
        values: 0x50
    alert_rule_test:
      - eval_time: 12m
        alertname: KvdExpiresLate
      - eval_time: 20m
        alertname: KvdExpiresLate
        exp_alerts:
          - exp_labels: { severity: ticket, job: kvd }
            exp_annotations:
              summary: Records of kvd expire 1h 0m 0s too late
              action: "Locks and sessions stay that long. See docs/runbooks/clocks.md#records-expire-late."
      - eval_time: 40m
        alertname: KvdExpiresLate

  - name: a partition with many leases changes its primary
    interval: 1m
    input_series:
      - series: kvd_limit_warnings{job="kvd", instance="a"}
        values: 1x9 0x20
      - series: kvd_limit_warnings{job="kvd", instance="b"}
        values: 0x9 1x20
    alert_rule_test:
      - eval_time: 10m
        alertname: KvdNearLimit
      - eval_time: 20m
        alertname: KvdNearLimit
        exp_alerts:
          - exp_labels: { severity: ticket, job: kvd }
            exp_annotations:
              summary: A partition of kvd is near its limit of leases, history, conflicts or ids
              action: "'sudo kvctl cluster status' names the limit, and says what to do."

  - name: the host with the nightly snapshots goes away on the second day
    interval: 1h
    input_series:
      - series: kvd_snapshot_newest_timestamp_seconds{job="kvd", instance="a"}
        values: 10800x24 97200x6
    alert_rule_test:
      - eval_time: 2d
        alertname: KvdSnapshotOld
      - eval_time: 4d
        alertname: KvdSnapshotOld
        exp_alerts:
          - exp_labels: { severity: ticket, job: kvd }
            exp_annotations:
              summary: The newest snapshot of kvd is 2d 21h 0m 0s old
              action: "On the host with the backups, 'journalctl -u kvd-snapshot*' says why there is no newer one."

  - name: increments stop after twenty minutes
    interval: 1m
    input_series:
      - series: kvd_restore_point_newest_timestamp_seconds{job="kvd", instance="a"}
        values: 0+60x20
    alert_rule_test:
      - eval_time: 29m
        alertname: KvdRestorePointOld
      - eval_time: 35m
        alertname: KvdRestorePointOld
        exp_alerts:
          - exp_labels: { severity: ticket, job: kvd }
            exp_annotations:
              summary: The newest restore point of kvd is 15m 0s old
              action: "On the host with the backups, 'journalctl -u kvd-snapshot*' says why there is no newer one."

  - name: copies stop on a host with increments, pause on one without, and never succeed on a third
    interval: 1m
    input_series:
      - series: kvd_backup_copy_timestamp_seconds{job="kvd", instance="a"}
        values: 0x90
      - series: kvd_restore_point_newest_timestamp_seconds{job="kvd", instance="a"}
        values: 0+60x90
      - series: kvd_backup_copy_timestamp_seconds{job="kvd", instance="b"}
        values: 0x90
      - series: kvd_backup_copy_timestamp_seconds{job="kvd", instance="c"}
        values: -1800000000x90
    alert_rule_test:
      - eval_time: 10m
        alertname: KvdBackupCopyOld
      - eval_time: 80m
        alertname: KvdBackupCopyOld
        exp_alerts:
          - exp_labels: { severity: ticket, job: kvd, instance: a }
            exp_annotations:
              summary: The copy of the backups of a is 1h 20m 0s old
              action: "On that host, 'journalctl -u kvd-snapshot-copy' says why."
          - exp_labels: { severity: ticket, job: kvd, instance: c }
            exp_annotations:
              summary: The backups of c have no successful copy
              action: "On that host, 'journalctl -u kvd-snapshot-copy' says why."

  - name: no increment ever succeeds
    interval: 1m
    input_series:
      # The test begins at the Unix epoch, so this stands for 0.
      - series: kvd_restore_point_newest_timestamp_seconds{job="kvd", instance="a"}
        values: -1800000000x20
      - series: kvd_backup_problem{job="kvd", instance="a"}
        values: 1x20
      - series: kvd_backup_problem{job="kvd", instance="b"}
        values: 1x2 0x18
    alert_rule_test:
      - eval_time: 2m
        alertname: KvdBackupUnusable
      - eval_time: 15m
        alertname: KvdBackupUnusable
        exp_alerts:
          - exp_labels: { severity: ticket, job: kvd, instance: a }
            exp_annotations:
              summary: Restore points on a are missing or cannot be used
              action: "'sudo kvctl cluster status' names the problem, and says what to do."
      - eval_time: 15m
        alertname: KvdRestorePointOld
        exp_alerts:
          - exp_labels: { severity: ticket, job: kvd }
            exp_annotations:
              summary: kvd has no restore point
              action: "On the host with the backups, 'journalctl -u kvd-snapshot*' says why there is no newer one."

  - name: a forgotten pause keeps the only node of a zone from returning
    interval: 1m
    input_series:
      - series: kvd_zone_missing_replicas{job="kvd", instance="a"}
        values: 16x130
      - series: kvd_absent_nodes{job="kvd", instance="a"}
        values: 1x130
      - series: kvd_moves_paused{job="kvd", instance="a"}
        values: 1x130
    alert_rule_test:
      - eval_time: 10m
        alertname: KvdZoneLacksReplicas
      - eval_time: 20m
        alertname: KvdZoneLacksReplicas
        exp_alerts:
          - exp_labels: { severity: ticket, job: kvd }
            exp_annotations:
              summary: A zone of kvd lacks 16 replicas
              action: "The loss of another zone may now lose writes. 'sudo kvctl cluster status' says why the zone's nodes do not return."
      - eval_time: 70m
        alertname: KvdNodeAbsent
      - eval_time: 95m
        alertname: KvdNodeAbsent
        exp_alerts:
          - exp_labels: { severity: ticket, job: kvd }
            exp_annotations:
              summary: A member of kvd has not taken its share back
              action: "'sudo kvctl cluster status' says why. Start the node, free some disk space there, or remove it."
      - eval_time: 100m
        alertname: KvdMovesPaused
      - eval_time: 125m
        alertname: KvdMovesPaused
        exp_alerts:
          - exp_labels: { severity: ticket, job: kvd }
            exp_annotations:
              summary: kvd does not re-replicate the data of dead nodes
              action: "When the maintenance has ended, run 'sudo kvctl op resume'."

  - interval: 1m
    input_series:
      - series: kvd_credential_expiring{job="kvd", instance="a", kind="token", name="shop"}
        values: 0x10 1x10
    alert_rule_test:
      - eval_time: 10m
        alertname: KvdCredentialExpires
      - eval_time: 15m
        alertname: KvdCredentialExpires
        exp_alerts:
          - exp_labels: { severity: ticket, job: kvd, kind: token, name: shop }
            exp_annotations:
              summary: The token shop of kvd expires soon, or has expired
              action: "'sudo kvctl doctor' names the date, and says what to do."

  # Two nodes give one alert, which outlasts the restart of one. A change that is undone at once gives none.
  - interval: 1m
    input_series:
      - series: kvd_services{job="kvd", instance="a", state="current"}
        values: 5x20
      - series: kvd_services{job="kvd", instance="a", state="rejected"}
        values: 0 0 0 2 0 2 2 2 2 0
      - series: kvd_services{job="kvd", instance="b", state="rejected"}
        values: 0 0 0 2 0 2 2 0 2 0
      - series: kvd_services{job="kvd", instance="a", state="exited"}
        values: 0 0 1 0 0 9 9 0 0 0
      - series: kvd_services{job="kvd", instance="a", state="silent"}
        values: 0 0 0 0 0 0 1 1 1 0
      - series: kvd_services_stalled{job="kvd", instance="a"}
        values: 0 0 1 0
      - series: kvd_services_unsaved{job="kvd", instance="a"}
        values: 0x4 1x10
      - series: kvd_services_unsaved{job="kvd", instance="b"}
        values: 0x4 1x10
    alert_rule_test:
      - eval_time: 3m
        alertname: KvdServiceRejected
      - eval_time: 8m
        alertname: KvdServiceRejected
        exp_alerts:
          - exp_labels: { severity: ticket, job: kvd }
            exp_annotations:
              summary: "Services of kvd that reject their values, or fail their check: 2"
              action: "'sudo kvctl services' names them and the reason. If a change is the cause, revert it with 'kvctl undo'."
      - eval_time: 9m
        alertname: KvdServiceRejected
      - eval_time: 4m
        alertname: KvdServiceLost
      - eval_time: 7m
        alertname: KvdServiceLost
        exp_alerts:
          - exp_labels: { severity: ticket, job: kvd }
            exp_annotations:
              summary: "Services of kvd keep failing, or have stopped reporting"
              action: "'sudo kvctl services' shows their last reports. Check their hosts and their journals."
      - eval_time: 1m
        alertname: KvdServiceStalled
      - eval_time: 2m
        alertname: KvdServiceStalled
        exp_alerts:
          - exp_labels: { severity: ticket, job: kvd }
            exp_annotations:
              summary: "Services of kvd whose command has held back a change for a minute: 1"
              action: "'sudo kvctl services' names them. If the command of a watch hangs, end it, and limit its time with 'timeout'."
      - eval_time: 5m
        alertname: KvdServiceUnsaved
      - eval_time: 8m
        alertname: KvdServiceUnsaved
        exp_alerts:
          - exp_labels: { severity: ticket, job: kvd }
            exp_annotations:
              summary: "Services of kvd that cannot write their fallback files: 1"
              action: "They would start with old values in an outage, or not at all. 'sudo kvctl services' names them, and their logs say why."
