# Prometheus alert rules for Apus. They assume one scrape job for each cluster.
# Adapt the latency thresholds to your disks and network.
# The annotation `console` is the path of the page about an alert, on the HTTP port of any node.
groups:
  - name: apus-availability
    rules:
      - alert: ApusScrapeFailing
        expr: up == 0 and on (job, instance) max_over_time(apus_build_info[1d])
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} does not respond to scrapes."
          action: Check that the process runs and that the API key is valid.
      - alert: ApusNodeUnreachable
        expr: max by (job) (apus_cluster_nodes_unreachable) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A node of {{ $labels.job }} is unreachable."
          action: Find it with `apus ctl cluster status`. Restart it, or evict it if it is lost.
      - alert: ApusRangeWithoutLeader
        expr: apus_ranges_without_leader > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} knows no leader for some ranges."
          action: Restore a majority of the nodes. /readyz names the ranges.
      - alert: ApusNoFailureTolerated
        expr: apus_cluster_tolerated_failures == 0 and apus_cluster_nodes >= 3
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} reports that one more failure would lose a quorum."
          action: Bring back the missing node, or add one.
      - alert: ApusZoneFailureNotTolerated
        expr: apus_cluster_zones_needed > 0 and apus_cluster_zones > 1 and apus_cluster_tolerated_failures > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} reports that the failure of one zone would stop the cluster."
          action: Run storing nodes in three zones. `apus ctl cluster status` names the zone.
      - alert: ApusReplicaLagging
        # Without `instance`, so that a change of leader does not restart the alert.
        expr: max by (job, store, range) (apus_range_lag_entries) > 10000
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "A replica of {{ $labels.store }} range {{ $labels.range }} is far behind."
          action: Look for a node that is down, or has a slow disk or link.
      - alert: ApusRangesNearLimit
        expr: max by (job) (apus_ranges_used_percent) > 90
        labels: {severity: warning}
        annotations:
          summary: A store has more than 90% of cluster.balancer.rangesMax.
          action: Raise the limit. Ranges are not merged, and are not split beyond it.

  - name: apus-messages
    rules:
      - alert: ApusMessagesDropped
        # A series appears with its first drop, which `increase` does not see. The second part does.
        expr: |
          increase(apus_messages_dropped_total{reason=~"overflow|queueBudget|diskFull|storeError|memoryPressure|loopLate|mailboxFull|slowConsumer|resourceExhausted"}[5m]) > 0
          or (
            (
              apus_messages_dropped_total{reason=~"overflow|queueBudget|diskFull|storeError|memoryPressure|loopLate|mailboxFull|slowConsumer|resourceExhausted"}
              unless apus_messages_dropped_total offset 5m
            )
            and on (job, instance) apus_build_info offset 5m
          )
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} dropped messages of {{ $labels.tenant }}: {{ $labels.reason }}."
          action: The log names the clients and the setting that applies.
          console: "/#/drops?tenant={{ $labels.tenant }}"
      - alert: ApusSinkBehind
        expr: apus_sink_oldest_age_seconds > 300
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The oldest message of sink {{ $labels.name }} is more than five minutes old."
          action: Run apus ctl sinks show. A full queue refuses or stops publishers.
          console: "/#/sink?tenant={{ $labels.tenant }}&role={{ $labels.role }}&name={{ $labels.name }}"
      - alert: ApusSinkFailing
        expr: apus_sink_partitions_failing > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The {{ $labels.role }} {{ $labels.name }} is retrying or blocked."
          action: Read its last error with apus ctl sinks list or sources list.
          console: "/#/sink?tenant={{ $labels.tenant }}&role={{ $labels.role }}&name={{ $labels.name }}"
      - alert: ApusSinkDeadLetters
        expr: apus_sink_dead_letters > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The {{ $labels.role }} {{ $labels.name }} has dead letters."
          action: Read their reasons with apus ctl sinks dead-letters, then replay or purge them.
          console: "/#/sink?tenant={{ $labels.tenant }}&role={{ $labels.role }}&name={{ $labels.name }}"
      - alert: ApusGroupStuck
        expr: apus_group_stuck > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The group {{ $labels.name }} of {{ $labels.tenant }} is held up by a message or a member."
          action: apus ctl consumers names it. Disconnect the member, or skip the message.
          console: "/#/group?tenant={{ $labels.tenant }}&group={{ $labels.name }}"
      - alert: ApusGroupBehind
        expr: apus_group_oldest_age_seconds > 300
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The oldest message of the group {{ $labels.name }} of {{ $labels.tenant }} is more than five minutes old."
          action: Run apus ctl consumers. Check that its members are online, or add some.
          console: "/#/group?tenant={{ $labels.tenant }}&group={{ $labels.name }}"
      - alert: ApusGroupDeadLetters
        expr: apus_group_dead_letters > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The group {{ $labels.name }} of {{ $labels.tenant }} has dead letters."
          action: Read their reasons with apus ctl groups dead-letters, then replay or purge them.
          console: "/#/group?tenant={{ $labels.tenant }}&group={{ $labels.name }}"
      - alert: ApusStreamReaderBehind
        expr: apus_stream_reader_retention_percent >= 75
        labels: {severity: warning}
        annotations:
          summary: "The stream {{ $labels.name }} of {{ $labels.tenant }} will soon trim unread messages."
          action: Find the reader with apus ctl consumers. Let it catch up, raise the stream's keep, or remove it.
          console: "/#/consumers?tenant={{ $labels.tenant }}&kind=reader&stream={{ $labels.name }}"
      - alert: ApusStreamUnavailable
        expr: apus_stream_partitions_unavailable > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "A partition of the stream {{ $labels.name }} does not respond."
          action: Look for nodes that are down. Its publishers wait or are refused.
      - alert: ApusStreamGaps
        expr: increase(apus_stream_gaps_total[15m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "A stream has trimmed messages before a client of {{ $labels.instance }} read them."
          action: Find the client by STREAM_GAP in the log. Raise the stream's keep.
          console: "/#/consumers?kind=reader"
      - alert: ApusQueueUnread
        expr: apus_unread_queue_share_percent > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Nobody reads the {{ $labels.kind }} {{ $labels.name }} of {{ $labels.tenant }}, and its queue has used {{ $value }}% of its share of the disk."
          action: Start its client, or delete it if it is abandoned.
          console: "/#/consumers?tenant={{ $labels.tenant }}"
      - alert: ApusQueueNearlyFull
        expr: |
          increase(apus_events_total{event="QUEUE_NEARLY_FULL"}[15m]) > 0
          or (
            (apus_events_total{event="QUEUE_NEARLY_FULL"} > 0 unless apus_events_total offset 15m)
            and on (job, instance) apus_build_info offset 15m
          )
        labels: {severity: warning}
        annotations:
          summary: "A subscriber's queue in {{ $labels.tenant }} is three quarters full."
          action: The log names the subscriber. It will lose messages unless it catches up or is essential.
      - alert: ApusClientsShed
        expr: increase(apus_connects_shed_total[5m]) + increase(apus_clients_shed_total[5m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} refused or disconnected clients because of overload."
          action: Raise the node's limits, or add nodes.
      - alert: ApusSlowAcknowledgements
        expr: histogram_quantile(0.99, rate(apus_puback_duration_seconds_bucket[5m])) > 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} takes more than 1 s for 1% of its PUBACKs."
          action: Look for slow subscribers that cause backpressure, and at the fsync latency.
      - alert: ApusQuotaNearlyUsed
        expr: max by (job, tenant, quota) (apus_tenant_quota_used / apus_tenant_quota_limit) > 0.9
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.tenant }} uses more than 90% of {{ $labels.quota }}."
          action: Raise the quota with `apus ctl tenants set`, or reduce the use.
      - alert: ApusWebhookEventsDiscarded
        expr: increase(apus_webhook_events_discarded_total[5m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} discarded events for a webhook."
          action: Check the webhook's receiver.
      - alert: ApusDatabaseLoginsFailing
        expr: increase(apus_postgres_login_queries_failed_total[5m]) > 0.95 * increase(apus_postgres_login_queries_total[5m])
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "Nearly every login query of {{ $labels.instance }} to PostgreSQL fails."
          action: Read the reason in the log. Check the server, its pool and the role's rights.

  - name: apus-resources
    rules:
      - alert: ApusDiskLow
        expr: apus_disk_free_bytes / apus_disk_size_bytes < 0.1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The data disk of {{ $labels.instance }} is more than 90% full."
          action: Enlarge the disk, or delete sessions with long queues.
      - alert: ApusDiskFull
        expr: apus_disk_full == 1
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has less free space than limits.diskReserve."
          action: Free space now. The node refuses messages that it would have to store.
      - alert: ApusSlowDisk
        expr: histogram_quantile(0.99, rate(apus_fsync_duration_seconds_bucket[5m])) > 0.25
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "1% of the fsyncs of {{ $labels.instance }} take more than 250 ms."
          action: Look for other load on the disk, or use a faster one.
      - alert: ApusStorageErrors
        expr: apus_rocksdb_errors_total > 0
        labels: {severity: critical}
        annotations:
          summary: "RocksDB on {{ $labels.instance }} has reported errors."
          action: Check the disk and the kernel log, and then restart the node.
      - alert: ApusReplicaFaulty
        expr: increase(apus_replicas_diverged_total[1h]) + increase(apus_replicas_damaged_total[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: "A verification led by {{ $labels.instance }} found a replica that differs or is damaged."
          action: Its log names the node. Check that node's disk and memory, and run apus ctl cluster verify.
      - alert: ApusRangeUnresolved
        expr: increase(apus_verifications_unresolved_total[1d]) > 0
        labels: {severity: critical}
        annotations:
          summary: "A range led by {{ $labels.instance }} has a faulty replica that no majority can rebuild."
          action: Start any node that is down, and run apus ctl cluster verify.
      - alert: ApusStateDamaged
        expr: apus_damaged_state_kept > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has replaced a damaged state store."
          action: Check the disk. Delete state/damaged once apus ctl cluster verify succeeds.
      - alert: ApusClockJumped
        expr: increase(apus_clock_jumps_total[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: the system clock was set in the last hour."
          action: Check the time service. Expiry is not affected.
      - alert: ApusClockSkew
        expr: apus_clock_skew_seconds > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: the clock differs from those of the other nodes."
          action: Check the time service of this node.
      - alert: ApusDiskSlowerThanPeers
        expr: apus_disk_slow > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: the disk hangs, or is far slower than the others."
          action: The node has handed over its ranges. Check or replace the disk.
      - alert: ApusMemoryHigh
        expr: apus_memory_used_bytes / (apus_memory_limit_bytes > 0) > 0.8
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} uses more than 80% of limits.memory."
          action: apus_memory_bytes shows the owners. Raise the limit, or add nodes.
      - alert: ApusLoopsBusy
        expr: rate(apus_loop_turn_duration_seconds_sum[5m]) / apus_loops > 0.9
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The loops of {{ $labels.instance }} are busy more than 90% of the time."
          action: Add cores or nodes.
      - alert: ApusDescriptorsLow
        # Clients may use all but 1,024 descriptors, and at least half.
        expr: >-
          apus_process_open_fds / apus_process_max_fds > 0.9
          or apus_connections / (apus_process_max_fds - clamp_max(apus_process_max_fds / 2, 1024)) > 0.9
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} or its clients use more than 90% of their open files."
          action: Raise the limit, with LimitNOFILE under systemd.
      - alert: ApusCertificateExpiring
        expr: apus_certificate_expiry_timestamp_seconds{kind="certificate"} - time() < 14 * 86400
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.path }} on {{ $labels.instance }} is valid for less than 14 days."
          action: Renew the certificate and reload.
      - alert: ApusClientCertificatesExpiring
        expr: apus_tenant_expiring_certificates > 0
        labels: {severity: warning}
        annotations:
          summary: "Clients of tenant {{ $labels.tenant }} have certificates that expire within 30 days."
          action: Renew them. `apus ctl clients list --certificate-expires-within 30d` names them.
      - alert: ApusRevocationListExpiring
        expr: apus_certificate_expiry_timestamp_seconds{kind="CRL"} - time() < 12 * 3600
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.path }} on {{ $labels.instance }} is valid for less than 12 hours."
          action: Replace the CRL and reload.
