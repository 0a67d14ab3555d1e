# An event log, a key for the API, and an outbox with one waiting message.
{
  trilha init
  trilha token issue dev.pem
  trilha outbox install --store "${TRILHA_STORE:-sqlite:app.db}" --schema billing
  trilha outbox route '*' erp --store "${TRILHA_STORE:-sqlite:app.db}" --schema billing
  values="'acme', 'invoice', '42', 'invoice.issued', '1.0.0', '{}', 'billing', 'a8767a61-82e6-4978-b826-563ee88b6727'"
  if [ -n "${TRILHA_STORE:-}" ]; then
    psql -X -q -v ON_ERROR_STOP=1 "$TRILHA_STORE" -c "SELECT * FROM billing.outbox_enqueue($values)"
  else
    sqlite3 app.db "INSERT INTO billing_outbox_enqueue (tenant_id, aggregate_type, aggregate_key, message_type, version, payload, origin, correlation_id)
      VALUES ($values)"
  fi
} >/dev/null
