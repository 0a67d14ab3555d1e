# A production database with one undelivered message.
{
  trilha outbox install --store sqlite:app.db --schema billing
  trilha outbox route --store sqlite:app.db --schema billing '*' erp
  sqlite3 app.db "INSERT INTO billing_outbox_enqueue (tenant_id, aggregate_type, aggregate_key, message_type, version, payload, origin, correlation_id)
    VALUES ('acme', 'invoice', '42', 'invoice.issued', '1.0.0', '{}', 'billing', '019b5469-0000-7000-8000-000000000001')"
} >/dev/null 2>&1
