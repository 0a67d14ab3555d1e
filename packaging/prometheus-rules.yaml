# Alerts on the metrics of trilha serve, and of .NET and Node applications. A rule whose metric nobody exports stays silent.
#
# Every replica reports the whole log or outbox. So each rule about those drops the labels that tell replicas apart, and
# fires once if any replica sees the fault. If your replicas differ in further labels, add them to each `without`.
#
# One slow scrape reports a store or an outbox as down, and `for` alone would count it until the next scrape. So their rules
# need two failures in a row of one replica: idelta() compares its last two samples.
groups:
  - name: trilha
    rules:
      - alert: TrilhaServeDown
        expr: up{job="trilha"} == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: trilha serve cannot be scraped
      - alert: TrilhaStoreUnreachable
        expr: max without (instance, pod, node, pod_template_hash, otel_scope_version) (trilha_store_up == 0 and idelta(trilha_store_up[5m]) == 0)
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The event store does not answer
          description: Nothing can be published or delivered. The process's log has the error code.
      - alert: TrilhaPartFailing
        expr: avg_over_time(trilha_part_up[5m]) < 0.5
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The part {{ $labels.part }} of the service keeps failing
          description: trilha doctor and the console show the cause.
      - alert: TrilhaProblem
        # The kinds that are left out have rules of their own.
        expr: max without (instance, pod, node, pod_template_hash, otel_scope_version) (trilha_health_findings{level="problem",kind!~"unreachable|audit_unwritable|part_failed|dead_letters|cursor_invalid|handler_stuck|consumer_retrying|lanes_dead|lanes_held|lanes_failing|breaker_open|tenant_failing"} > 0)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The check {{ $labels.check }} of {{ $labels.subject }} found a problem
          description: trilha doctor and the console show its cause and its remedy.
      - alert: TrilhaHealthUnknown
        expr: max without (instance, pod, node, pod_template_hash, otel_scope_version) (trilha_health_findings{level="skipped"} > 0)
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: The check {{ $labels.check }} of {{ $labels.subject }} cannot run
          description: A fault there would go unnoticed. /statusz shows why; usually the service's login lacks a duty.
      - alert: TrilhaAuditUnwritable
        expr: trilha_audit_writable == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The audit trail cannot be written
          description: Operator actions are refused meanwhile. /statusz shows the error code; free some disk space.
      - alert: TrilhaDeadLetters
        expr: max without (instance, pod, node, pod_template_hash, otel_scope_version) (trilha_dead_letters_alert == 1)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Open dead letters reached dead_letters.alert_at
          description: trilha dlq stats shows the colonies; trilha dlq list --status pendente shows the errors.
      - alert: TrilhaColonyHasDeadLetters
        expr: max without (instance, pod, node, pod_template_hash, otel_scope_version) (dead_letter_queue_pending > 0)
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: Colony {{ $labels.colonia }} has had dead letters for an hour
      - alert: TrilhaConsumerBehind
        expr: max without (instance, pod, node, pod_template_hash, otel_scope_version) (trilha_consumer_lag_seconds > 600)
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Consumer {{ $labels.colonia }} is behind on {{ $labels.tipo }}
          description: Its oldest unhandled event is {{ $value }} s old.
      - alert: TrilhaCursorInvalid
        expr: max without (instance, pod, node, pod_template_hash, otel_scope_version) (trilha_consumer_cursor_valid == 0)
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The cursor of {{ $labels.colonia }} for {{ $labels.tipo }} was lost or does not fit the log
          description: Its consumer has stopped. Run trilha consumers repair.
      - alert: TrilhaKafkaPartitionNotRead
        expr: max without (instance, pod, node, pod_template_hash, otel_scope_version) (trilha_kafka_partition_readable == 0)
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: Colony {{ $labels.colonia }} does not read {{ $labels.tipo }}
          description: Records were lost, or the partition was never read. trilha doctor shows the count and the fix.
      - alert: TrilhaKafkaRecordsExpiring
        expr: max without (instance, pod, node, pod_template_hash, otel_scope_version) (trilha_kafka_expiring_records > 0)
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: Retention will soon delete records of {{ $labels.tipo }} that {{ $labels.colonia }} has not handled
          description: Let the consumer catch up, or raise the topic's retention.
      - alert: TrilhaKafkaRecordsWaiting
        expr: max without (instance, pod, node, pod_template_hash, otel_scope_version) (trilha_kafka_waiting_records > 0)
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Records of {{ $labels.tipo }} wait for a version that {{ $labels.colonia }} has not registered
          description: trilha doctor names the version.
      - alert: TrilhaKafkaUnchecked
        expr: max without (instance, pod, node, pod_template_hash, otel_scope_version) (trilha_kafka_partition_checked == 0)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The lag and losses of {{ $labels.colonia }} in {{ $labels.tipo }} are unknown
          description: The brokers do not answer, or trilha serve has no Kafka settings.
      - alert: TrilhaHandlerStuck
        expr: max without (instance, pod, node, pod_template_hash, otel_scope_version) (trilha_consumer_handler_running_seconds > 300)
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: A handler of {{ $labels.colonia }} has been running for {{ $value }} s
      - alert: TrilhaHandlerRetrying
        expr: max without (instance, pod, node, pod_template_hash, otel_scope_version) (trilha_consumer_retry_seconds > 300)
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: A handler of {{ $labels.colonia }} has been retrying one event for {{ $value }} s
      - alert: TrilhaOutboxUnreachable
        expr: max without (instance, pod, node, pod_template_hash, otel_scope_version) (trilha_outbox_up == 0 and idelta(trilha_outbox_up[5m]) == 0)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The outbox {{ $labels.source }} is unreachable
          description: At least one process cannot read it. Its log has the error code; trilha doctor says how to fix it.
      - alert: TrilhaOutboxBehind
        expr: max without (instance, pod, node, pod_template_hash, otel_scope_version) (trilha_outbox_head_age_seconds > 600)
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The oldest message of {{ $labels.source }} for {{ $labels.destination }} is {{ $value }} s old
          description: trilha status shows the workers and their limits; trilha outbox lanes shows the blocked lanes.
      - alert: TrilhaOutboxLaneDead
        expr: max without (instance, pod, node, pod_template_hash, otel_scope_version) (trilha_outbox_lanes_dead > 0)
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: Dead letters block {{ $value }} lanes of {{ $labels.source }} to {{ $labels.destination }}
          description: trilha outbox lanes --status DeadLettered shows the errors; retry, correct or discard.
      - alert: TrilhaOutboxDelayedOverdue
        expr: max without (instance, pod, node, pod_template_hash, otel_scope_version) (trilha_outbox_delayed_overdue > 0)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Delayed messages or schedules of {{ $labels.source }} are overdue
          description: trilha outbox delayed --overdue lists the messages, and --schedules the schedules; check that a worker runs and that no restore is in progress.
      - alert: TrilhaOutboxDestinationDown
        # A probe takes its lane out of the held ones for as long as it lasts.
        expr: max without (instance, pod, node, pod_template_hash, otel_scope_version) (max_over_time(trilha_outbox_lanes_held[2m]) > 0 and trilha_outbox_breaker_open == 1)
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: The destination {{ $labels.destination }} of {{ $labels.source }} is failing; {{ $value }} lanes are held
          description: trilha doctor shows the destination's last error. An outage ends by itself; a refused credential or address does not.
      - alert: TrilhaOutboxTenantFailing
        expr: max without (instance, pod, node, pod_template_hash, otel_scope_version) (trilha_outbox_tenants_failing > 0 unless min_over_time(trilha_outbox_breaker_open[2m]) == 1)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} tenants of {{ $labels.source }} keep failing at {{ $labels.destination }}"
          description: trilha outbox breakers names them, with their errors. Other tenants are not held.
      - alert: TrilhaOutboxMessageFailing
        expr: max without (instance, pod, node, pod_template_hash, otel_scope_version) (trilha_outbox_failing_age_seconds > 900)
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: A message of {{ $labels.source }} to {{ $labels.destination }} has kept failing for {{ $value }} s
          description: It blocks its lane, and by default is retried for a day. trilha outbox lanes --status Failed shows its error.
      - alert: TrilhaOutboxLanesHeld
        expr: max without (instance, pod, node, pod_template_hash, otel_scope_version) (trilha_outbox_lanes_held > 0 unless trilha_outbox_breaker_open == 1)
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} lanes of {{ $labels.source }} to {{ $labels.destination }} are held"
          description: trilha outbox status shows the reason, such as a removed route.
      - alert: TrilhaOutboxWithoutWorker
        expr: max without (instance, pod, node, pod_template_hash, otel_scope_version) (trilha_outbox_workers == 0 and sum without (destination) (trilha_outbox_lanes_ready) > 0)
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: No worker delivers the waiting messages of the outbox {{ $labels.source }}
      - alert: TrilhaOutboxTenantAtQuota
        # Lanes come and go between two looks: whoever holds its quota is seen doing so again and again.
        expr: max without (instance, pod, node, pod_template_hash, otel_scope_version) (max_over_time(trilha_outbox_tenants_at_quota[2m]) > 0)
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} tenants of {{ $labels.source }} are at their quota for {{ $labels.destination }}"
          description: They have more lanes due. trilha outbox status names the tenants; trilha outbox lanes --tenant lists their lanes.
      - alert: TrilhaInboxConflict
        expr: max without (instance, pod, node, pod_template_hash, otel_scope_version) (delta(trilha_inbox_conflicts[1h]) > 0)
        labels: {severity: warning}
        annotations:
          summary: A message came to the inbox of {{ $labels.source }} again with other content
          description: trilha inbox conflicts lists them.
      - alert: TrilhaDatabaseChanged
        expr: max without (instance, pod, node, pod_template_hash, otel_scope_version) (trilha_database_changed == 1 or trilha_outbox_database_changed == 1)
        labels: {severity: critical}
        annotations:
          summary: The database was restored, failed over or moved
          description: If data was lost, run trilha restore begin; otherwise trilha restore acknowledge.
      - alert: TrilhaRestoreUnfinished
        expr: max without (instance, pod, node, pod_template_hash, otel_scope_version) (trilha_restore_in_progress == 1 or trilha_outbox_restore_in_progress == 1)
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: A restore has been holding delivery for an hour
          description: trilha restore status shows what remains before trilha restore finish.
      - alert: TrilhaConnectionsRefused
        expr: rate(trilha_http_connections_refused_total[5m]) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The API refuses connections above serve.limits.connections
      - alert: TrilhaCertificateEnds
        expr: trilha_certificate_expiry_timestamp_seconds - time() < 7 * 86400
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: The API's certificate expires within a week
          description: "{{ $labels.instance }}: renew it and send SIGHUP; clients will refuse the connection once it has expired"
      - alert: TrilhaAccessRefused
        expr: sum by (reason) (rate(trilha_access_refused_total[5m])) > 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: More than one request a second is refused ({{ $labels.reason }})
      - alert: TrilhaApiErrors
        expr: sum(rate(trilha_http_requests_total{code=~"500|503"}[5m])) > 0.1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The API returns server errors
