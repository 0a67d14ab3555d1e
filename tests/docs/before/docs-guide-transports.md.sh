# An outbox with one waiting message.
export TRILHA_STORE="${TRILHA_STORE:-sqlite:app.db}"
{
  trilha outbox install --schema billing
  trilha outbox route '*' erp --schema billing
  values="'acme', 'invoice', '42', 'invoice.issued', '1.0.0', '{\"total\": \"10.50\"}', 'billing', 'a8767a61-82e6-4978-b826-563ee88b6727'"
  if [ "$TRILHA_STORE" = sqlite:app.db ]; then
    sqlite3 app.db "INSERT INTO billing_outbox_enqueue (tenant_id, aggregate_type, aggregate_key, message_type, version, payload, origin, correlation_id)
      VALUES ($values)"
  else
    psql -X -q -v ON_ERROR_STOP=1 "$TRILHA_STORE" -c "SELECT * FROM billing.outbox_enqueue($values)"
  fi
} >/dev/null
