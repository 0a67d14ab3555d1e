# The same producer and consumer as in the outbox guide.
# shellcheck source=tests/docs/before/docs-guide-outbox.md.sh
. "$SOURCE/tests/docs/before/docs-guide-outbox.md.sh"
# A stopped consumer with two dead letters and one waiting event.
{
  trilha init
  echo '{"tipo": "order.placed", "versao": "1.0.0", "schema": {"x-redacao": "manter"}}' > type.json
  trilha registry apply type.json
  for _ in 1 2; do echo '{}' | trilha publish --type order.placed --origin shop; done
  trilha consume --colony mailer --type order.placed --from start --once --each --shell 'printf "no address" >&2; exit 1'
  trilha consumers move --colony mailer --type order.placed --after end --reason setup
  echo '{}' | trilha publish --type order.placed --origin shop
} >/dev/null 2>&1
# An outbox that has delivered two messages of one aggregate.
{
  trilha outbox install --schema billing
  trilha outbox route --schema billing '*' erp
  for n in 1 2; do
    values="'acme', 'invoice', '42', 'invoice.issued', '1.0.0', '{}', 'billing', '019b5469-0000-7000-8000-00000000000$n'"
    if [ -n "${TRILHA_STORE:-}" ]; then
      psql -X -q -v ON_ERROR_STOP=1 "$TRILHA_STORE" -c "SELECT * FROM billing.outbox_enqueue($values)"
    else
      sqlite3 trilha.db "INSERT INTO billing_outbox_enqueue (tenant_id, aggregate_type, aggregate_key, message_type, version, payload, origin, correlation_id)
        VALUES ($values)"
    fi
  done
  trilha worker run --schema billing --destination erp --stdout --once
} >/dev/null 2>&1
# An outbox with a refused message, and another behind it.
{
  trilha outbox install --schema sales
  trilha outbox route --schema sales '*' erp
  for n in 1 2; do
    id="'019b5469-0000-7000-8000-00000000007$n'"
    values="'acme', 'order', '7', 'order.placed', '1.0.0', '{\"currency\": \"reais\"}', 'sales', $id"
    if [ -n "${TRILHA_STORE:-}" ]; then
      psql -X -q -v ON_ERROR_STOP=1 "$TRILHA_STORE" -c "SELECT * FROM sales.outbox_enqueue($values, message_id => $id)"
    else
      sqlite3 trilha.db "INSERT INTO sales_outbox_enqueue (tenant_id, aggregate_type, aggregate_key, message_type, version, payload, origin, correlation_id, message_id)
        VALUES ($values, $id)"
    fi
  done
  trilha worker run --schema sales --destination erp --once --exec sh -c 'echo unknown ISO code >&2; exit 65'
} >/dev/null 2>&1
