# release: the tables and views that cannot gain a column, because something uses their columns by position.
"""Keep a new fact about one of them in a new table."""
from release.deployment import Deployment

# Programs of 0.4.0 and earlier insert into these without a column list, or read them with SELECT * where the width matters. PostgreSQL accepts such an INSERT.
USED_BY_PROGRAMS = {"postgresql": ["core.kafka_unread"], "sqlite": """
    billing_outbox_answer billing_outbox_breaker billing_outbox_breaker_hold billing_outbox_delayed_promote billing_outbox_lost billing_outbox_pause
    billing_outbox_purge_page billing_outbox_purge_queue billing_outbox_purge_schedule billing_outbox_subject_erase billing_outbox_subject_erasure
    core_archive_clearance core_archive_fingerprint core_archive_horizon core_archived_event core_consumer_retirement core_expiry_clearance
    core_kafka_colony core_kafka_feed core_kafka_handover core_kafka_partition core_kafka_pending core_kafka_source core_kafka_topic core_kafka_type
    core_kafka_unread core_kafka_window""".split()}


def columns(site: Deployment) -> dict[str, list[str]]:
    query = ("SELECT attname AS name FROM pg_attribute WHERE attrelid = '%s'::regclass AND attnum > 0 AND NOT attisdropped ORDER BY attnum" if site.postgres
             else "SELECT name FROM pragma_table_info('%s') ORDER BY cid")
    return {table: [row["name"] for row in site.query(query % table)] for table in USED_BY_PROGRAMS[site.store]}


def changed(site: Deployment, released: dict[str, list[str]]) -> list[str]:
    return [table for table, names in columns(site).items() if names != released[table]]
