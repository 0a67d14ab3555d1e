# A producer with last night's backup, and a receiver that has accepted one message from before it and one from after it.
{
  trilha outbox install --store sqlite:app.db --schema billing
  trilha outbox route --store sqlite:app.db --schema billing '*' erp
  trilha outbox install --store sqlite:erp.db --schema erp
  for n in 1 2; do
    id=019b5469-0000-7000-8000-00000000000$n
    sqlite3 app.db "INSERT INTO billing_outbox_enqueue (tenant_id, aggregate_type, aggregate_key, message_type, version, payload, origin, correlation_id,
      message_id) VALUES ('acme', 'invoice', '42', 'invoice.issued', '1.0.0', '{}', 'billing', '$id', '$id')"
    sqlite3 erp.db "INSERT INTO erp_inbox_accept VALUES ('acme', 'erp', '$id', '$(printf '{}' | sha256sum | cut -c1-64)')"
    [ -e last-night.db ] || trilha backup --store sqlite:app.db last-night.db
  done
  # Another producer, which has delivered a message that a backup of the receiver lacks.
  trilha backup --store sqlite:erp.db erp-restored.db
  trilha outbox install --store sqlite:shop.db --schema billing
  trilha outbox route --store sqlite:shop.db --schema billing '*' erp
  sqlite3 shop.db "INSERT INTO billing_outbox_enqueue (tenant_id, aggregate_type, aggregate_key, message_type, version, payload, origin, correlation_id,
    message_id) VALUES ('acme', 'order', '7', 'order.placed', '1.0.0', '{}', 'shop', '$id', '019b5469-0000-7000-8000-000000000003')"
  trilha worker run --store sqlite:shop.db --schema billing --destination erp --stdout --once
} >/dev/null 2>&1
