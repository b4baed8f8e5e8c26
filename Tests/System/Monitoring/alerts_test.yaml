# For `promtool test rules`. Each alert must fire for the instance or job `bad`, and not for `good`.
rule_files: [../../../Packaging/Monitoring/alerts.yaml]
evaluation_interval: 1m
tests:
  - interval: 1m
    input_series:
      - {series: 'up{job="bad", instance="bad"}', values: 0x20}
      - {series: 'up{job="good", instance="good"}', values: 1x20}
      - {series: 'apus_build_info{job="bad", instance="bad"}', values: 1x2 stale}
      - {series: 'apus_build_info{job="good", instance="good"}', values: 1x20}
      - {series: 'up{job="other", instance="other"}', values: 0x20}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="ApusScrapeFailing", alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{job="bad"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'apus_cluster_nodes_unreachable{job="bad", instance="bad"}', values: 1x20}
      - {series: 'apus_cluster_nodes_unreachable{job="good", instance="good"}', values: 0x20}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="ApusNodeUnreachable", alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{job="bad"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'apus_ranges_without_leader{job="bad", instance="bad"}', values: 2x20}
      - {series: 'apus_ranges_without_leader{job="good", instance="good"}', values: 0x19 2}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="ApusRangeWithoutLeader", alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{job="bad"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'apus_cluster_tolerated_failures{job="bad", instance="bad"}', values: 0x20}
      - {series: 'apus_cluster_tolerated_failures{job="good", instance="good"}', values: 0x20}
      - {series: 'apus_cluster_nodes{job="bad", instance="bad"}', values: 3x20}
      - {series: 'apus_cluster_nodes{job="good", instance="good"}', values: 1x20}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="ApusNoFailureTolerated", alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{job="bad"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'apus_cluster_tolerated_failures{job="bad", instance="bad"}', values: 1x20}
      - {series: 'apus_cluster_tolerated_failures{job="good", instance="good"}', values: 1x20}
      - {series: 'apus_cluster_zones{job="bad", instance="bad"}', values: 2x20}
      - {series: 'apus_cluster_zones{job="good", instance="good"}', values: 1x20}
      - {series: 'apus_cluster_zones_needed{job="bad", instance="bad"}', values: 2x20}
      - {series: 'apus_cluster_zones_needed{job="good", instance="good"}', values: 1x20}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="ApusZoneFailureNotTolerated", alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{job="bad"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'apus_range_lag_entries{job="bad", instance="bad", store="inbox", range="1"}', values: 20000x20}
      - {series: 'apus_range_lag_entries{job="good", instance="good", store="inbox", range="1"}', values: 5x20}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="ApusReplicaLagging", alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{job="bad"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'apus_messages_dropped_total{job="bad", instance="bad", tenant="a", reason="overflow"}', values: 0+1x20}
      - {series: 'apus_messages_dropped_total{job="good", instance="good", tenant="a", reason="overflow"}', values: 7x20}
      - {series: 'apus_messages_dropped_total{job="bad", instance="bad", tenant="a", reason="noLocal"}', values: 0+1x20}
      - {series: 'apus_messages_dropped_total{job="good", instance="good", tenant="a", reason="noLocal"}', values: 0+1x20}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="ApusMessagesDropped", alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{job="bad"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'apus_messages_dropped_total{job="bad", instance="bad", tenant="a", reason="overflow"}', values: _x18 1x2}
      - {series: 'apus_messages_dropped_total{job="good", instance="good", tenant="a", reason="overflow"}', values: _x18 1x2}
      - {series: 'apus_build_info{job="bad", instance="bad"}', values: 1x20}
      - {series: 'apus_build_info{job="good", instance="good"}', values: _x18 1x2}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="ApusMessagesDropped", alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{job="bad"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'apus_events_total{job="bad", instance="bad", tenant="a", event="QUEUE_NEARLY_FULL"}', values: _x18 1x2}
      - {series: 'apus_events_total{job="good", instance="good", tenant="a", event="QUEUE_NEARLY_FULL"}', values: 1x20}
      - {series: 'apus_build_info{job="bad", instance="bad"}', values: 1x20}
      - {series: 'apus_build_info{job="good", instance="good"}', values: 1x20}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="ApusQueueNearlyFull", alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{job="bad"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'apus_connects_shed_total{job="bad", instance="bad"}', values: 0+1x20}
      - {series: 'apus_connects_shed_total{job="good", instance="good"}', values: 4x20}
      - {series: 'apus_clients_shed_total{job="bad", instance="bad"}', values: 0x20}
      - {series: 'apus_clients_shed_total{job="good", instance="good"}', values: 0x20}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="ApusClientsShed", alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{job="bad"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'apus_puback_duration_seconds_bucket{job="bad", instance="bad", le="0.001"}', values: 0+9x20}
      - {series: 'apus_puback_duration_seconds_bucket{job="good", instance="good", le="0.001"}', values: 0+10x20}
      - {series: 'apus_puback_duration_seconds_bucket{job="bad", instance="bad", le="4.096"}', values: 0+10x20}
      - {series: 'apus_puback_duration_seconds_bucket{job="good", instance="good", le="4.096"}', values: 0+10x20}
      - {series: 'apus_puback_duration_seconds_bucket{job="bad", instance="bad", le="+Inf"}', values: 0+10x20}
      - {series: 'apus_puback_duration_seconds_bucket{job="good", instance="good", le="+Inf"}', values: 0+10x20}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="ApusSlowAcknowledgements", alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{job="bad"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'apus_tenant_quota_used{job="bad", instance="bad", tenant="a", quota="TotalConnections"}', values: 95x20}
      - {series: 'apus_tenant_quota_used{job="good", instance="good", tenant="a", quota="TotalConnections"}', values: 50x20}
      - {series: 'apus_tenant_quota_limit{job="bad", instance="bad", tenant="a", quota="TotalConnections"}', values: 100x20}
      - {series: 'apus_tenant_quota_limit{job="good", instance="good", tenant="a", quota="TotalConnections"}', values: 100x20}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="ApusQuotaNearlyUsed", alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{job="bad"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'apus_postgres_login_queries_total{job="bad", instance="bad"}', values: 0+10x20}
      - {series: 'apus_postgres_login_queries_failed_total{job="bad", instance="bad"}', values: 0+10x20}
      - {series: 'apus_postgres_login_queries_total{job="good", instance="good"}', values: 0+10x20}
      - {series: 'apus_postgres_login_queries_failed_total{job="good", instance="good"}', values: 0+1x20}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="ApusDatabaseLoginsFailing", alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{job="bad"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'apus_webhook_events_discarded_total{job="bad", instance="bad"}', values: 0+1x20}
      - {series: 'apus_webhook_events_discarded_total{job="good", instance="good"}', values: 3x20}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="ApusWebhookEventsDiscarded", alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{job="bad"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'apus_disk_free_bytes{job="bad", instance="bad"}', values: 5x20}
      - {series: 'apus_disk_free_bytes{job="good", instance="good"}', values: 0x20}
      - {series: 'apus_disk_size_bytes{job="bad", instance="bad"}', values: 100x20}
      - {series: 'apus_disk_size_bytes{job="good", instance="good"}', values: 0x20}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="ApusDiskLow", alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{job="bad"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'apus_disk_full{job="bad", instance="bad"}', values: 1x20}
      - {series: 'apus_disk_full{job="good", instance="good"}', values: 0x20}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="ApusDiskFull", alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{job="bad"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'apus_fsync_duration_seconds_bucket{job="bad", instance="bad", le="0.001"}', values: 0+9x20}
      - {series: 'apus_fsync_duration_seconds_bucket{job="good", instance="good", le="0.001"}', values: 0+10x20}
      - {series: 'apus_fsync_duration_seconds_bucket{job="bad", instance="bad", le="1.024"}', values: 0+10x20}
      - {series: 'apus_fsync_duration_seconds_bucket{job="good", instance="good", le="1.024"}', values: 0+10x20}
      - {series: 'apus_fsync_duration_seconds_bucket{job="bad", instance="bad", le="+Inf"}', values: 0+10x20}
      - {series: 'apus_fsync_duration_seconds_bucket{job="good", instance="good", le="+Inf"}', values: 0+10x20}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="ApusSlowDisk", alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{job="bad"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'apus_rocksdb_errors_total{job="bad", instance="bad"}', values: 1x20}
      - {series: 'apus_rocksdb_errors_total{job="good", instance="good"}', values: 0x20}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="ApusStorageErrors", alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{job="bad"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'apus_replicas_diverged_total{job="bad", instance="bad"}', values: 0+1x20}
      - {series: 'apus_replicas_diverged_total{job="good", instance="good"}', values: 1x20}
      - {series: 'apus_replicas_damaged_total{job="bad", instance="bad"}', values: 0x20}
      - {series: 'apus_replicas_damaged_total{job="good", instance="good"}', values: 0x20}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="ApusReplicaFaulty", alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{job="bad"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'apus_verifications_unresolved_total{job="bad", instance="bad"}', values: 0+1x20}
      - {series: 'apus_verifications_unresolved_total{job="good", instance="good"}', values: 1x20}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="ApusRangeUnresolved", alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{job="bad"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'apus_damaged_state_kept{job="bad", instance="bad"}', values: 1x20}
      - {series: 'apus_damaged_state_kept{job="good", instance="good"}', values: 0x20}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="ApusStateDamaged", alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{job="bad"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'apus_memory_used_bytes{job="bad", instance="bad"}', values: 90x20}
      - {series: 'apus_memory_used_bytes{job="good", instance="good"}', values: 90x20}
      - {series: 'apus_memory_limit_bytes{job="bad", instance="bad"}', values: 100x20}
      - {series: 'apus_memory_limit_bytes{job="good", instance="good"}', values: 0x20}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="ApusMemoryHigh", alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{job="bad"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'apus_loop_turn_duration_seconds_sum{job="bad", instance="bad"}', values: 0+118x20}
      - {series: 'apus_loop_turn_duration_seconds_sum{job="good", instance="good"}', values: 0+118x20}
      - {series: 'apus_loops{job="bad", instance="bad"}', values: 2x20}
      - {series: 'apus_loops{job="good", instance="good"}', values: 4x20}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="ApusLoopsBusy", alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{job="bad"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'apus_process_open_fds{job="bad", instance="bad"}', values: 1000x20}
      - {series: 'apus_process_open_fds{job="good", instance="good"}', values: 100x20}
      - {series: 'apus_process_max_fds{job="bad", instance="bad"}', values: 1024x20}
      - {series: 'apus_process_max_fds{job="good", instance="good"}', values: 1024x20}
      - {series: 'apus_process_open_fds{job="bad", instance="clients"}', values: 560x20}
      - {series: 'apus_process_max_fds{job="bad", instance="clients"}', values: 1024x20}
      - {series: 'apus_connections{job="bad", instance="clients"}', values: 511x20}
      - {series: 'apus_connections{job="good", instance="good"}', values: 50x20}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="ApusDescriptorsLow", alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{job="bad"}', value: 2}]
  - interval: 1m
    input_series:
      - {series: 'apus_certificate_expiry_timestamp_seconds{job="bad", instance="bad", path="a.pem", kind="certificate"}', values: 86400x20}
      - {series: 'apus_certificate_expiry_timestamp_seconds{job="good", instance="good", path="a.pem", kind="certificate"}', values: 8640000x20}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="ApusCertificateExpiring", alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{job="bad"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'apus_tenant_expiring_certificates{job="bad", instance="bad", tenant="a"}', values: 3x20}
      - {series: 'apus_tenant_expiring_certificates{job="good", instance="good", tenant="a"}', values: 0x20}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="ApusClientCertificatesExpiring", alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{job="bad"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'apus_certificate_expiry_timestamp_seconds{job="bad", instance="bad", path="a.crl", kind="CRL"}', values: 3600x20}
      - {series: 'apus_certificate_expiry_timestamp_seconds{job="good", instance="good", path="a.crl", kind="CRL"}', values: 86400x20}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="ApusRevocationListExpiring", alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{job="bad"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'apus_sink_oldest_age_seconds{job="bad", instance="bad", name="a"}', values: 0+60x20}
      - {series: 'apus_sink_oldest_age_seconds{job="good", instance="good", name="a"}', values: 3x20}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="ApusSinkBehind", alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{job="bad"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'apus_sink_partitions_failing{job="bad", instance="bad", name="a"}', values: 1x20}
      - {series: 'apus_sink_partitions_failing{job="good", instance="good", name="a"}', values: 0x18 1x1}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="ApusSinkFailing", alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{job="bad"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'apus_sink_dead_letters{job="bad", instance="bad", name="a"}', values: 2x20}
      - {series: 'apus_sink_dead_letters{job="good", instance="good", name="a"}', values: 0x20}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="ApusSinkDeadLetters", alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{job="bad"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'apus_ranges_used_percent{job="bad", instance="bad"}', values: 95x20}
      - {series: 'apus_ranges_used_percent{job="good", instance="good"}', values: 2x20}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="ApusRangesNearLimit", alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{job="bad"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'apus_clock_jumps_total{job="bad", instance="bad"}', values: 0+1x20}
      - {series: 'apus_clock_jumps_total{job="good", instance="good"}', values: 0x20}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="ApusClockJumped", alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{job="bad"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'apus_clock_skew_seconds{job="bad", instance="bad"}', values: 9x20}
      - {series: 'apus_clock_skew_seconds{job="good", instance="good"}', values: 0x20}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="ApusClockSkew", alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{job="bad"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'apus_disk_slow{job="bad", instance="bad"}', values: 1x20}
      - {series: 'apus_disk_slow{job="good", instance="good"}', values: 0x20}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="ApusDiskSlowerThanPeers", alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{job="bad"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'apus_stream_partitions_unavailable{job="bad", instance="bad"}', values: 0+1x20}
      - {series: 'apus_stream_partitions_unavailable{job="good", instance="good"}', values: 0x20}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="ApusStreamUnavailable", alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{job="bad"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'apus_stream_gaps_total{job="bad", instance="bad"}', values: 0+1x20}
      - {series: 'apus_stream_gaps_total{job="good", instance="good"}', values: 3x20}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="ApusStreamGaps", alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{job="bad"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'apus_group_stuck{job="bad", instance="bad"}', values: 1x20}
      - {series: 'apus_group_stuck{job="good", instance="good"}', values: 0x20}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="ApusGroupStuck", alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{job="bad"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'apus_group_oldest_age_seconds{job="bad", instance="bad"}', values: 0+60x20}
      - {series: 'apus_group_oldest_age_seconds{job="good", instance="good"}', values: 200x20}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="ApusGroupBehind", alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{job="bad"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'apus_unread_queue_share_percent{job="bad", instance="bad"}', values: 10+1x20}
      - {series: 'apus_unread_queue_share_percent{job="good", instance="good"}', values: 10 11 stale}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="ApusQueueUnread", alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{job="bad"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'apus_group_dead_letters{job="bad", instance="bad"}', values: 1x20}
      - {series: 'apus_group_dead_letters{job="good", instance="good"}', values: 0x20}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="ApusGroupDeadLetters", alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{job="bad"}', value: 1}]
  - interval: 1m
    input_series:
      - {series: 'apus_stream_reader_retention_percent{job="bad", instance="bad"}', values: 0+4x20}
      - {series: 'apus_stream_reader_retention_percent{job="good", instance="good"}', values: 74x20}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="ApusStreamReaderBehind", alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{job="bad"}', value: 1}]
