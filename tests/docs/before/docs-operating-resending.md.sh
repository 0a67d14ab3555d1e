# An outbox that has delivered two messages of one aggregate.
unset TRILHA_STORE
{
  trilha outbox install --schema billing
  trilha outbox route --schema billing '*' erp
  for n in 1 2; do
    sqlite3 trilha.db "INSERT INTO billing_outbox_enqueue (tenant_id, aggregate_type, aggregate_key, message_type, version, payload, origin, correlation_id)
      VALUES ('acme', 'invoice', '42', 'invoice.issued', '1.0.0', '{}', 'billing', '019b5469-0000-7000-8000-00000000000$n')"
  done
  trilha worker run --schema billing --destination erp --stdout --once
} >/dev/null 2>&1
