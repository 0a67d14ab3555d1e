# The shop's outbox, with the three messages of the example, and an ERP that refuses order 42.
export TRILHA_STORE="${TRILHA_STORE:-sqlite:app.db}"
enqueue() {
  values="'acme', 'order', '$1', '$2', '1.0.0', '{}', 'shop', 'a8767a61-82e6-4978-b826-563ee88b6727'"
  if [ "$TRILHA_STORE" = sqlite:app.db ]; then
    sqlite3 app.db "INSERT INTO shop_outbox_enqueue (tenant_id, aggregate_type, aggregate_key, message_type, version, payload, origin, correlation_id)
      VALUES ($values)"
  else
    psql -X -q -v ON_ERROR_STOP=1 "$TRILHA_STORE" -c "SELECT * FROM shop.outbox_enqueue($values)"
  fi
}
{
  trilha outbox install --schema shop
  trilha outbox route 'order.*' erp --schema shop
  trilha outbox route order.placed mail --schema shop
  enqueue 42 order.placed
  enqueue 42 order.paid
  enqueue 43 order.placed
  printf '#!/bin/sh\n! grep -q %s || exit 65\n' "'\"42\"'" > erp
  chmod +x erp
  trilha worker run --schema shop --destination mail --once --exec true
  trilha worker run --schema shop --destination erp --once --exec ./erp || true # it exits with a failure for the dead letter
} >/dev/null 2>&1
