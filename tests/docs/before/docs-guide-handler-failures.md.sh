# An outbox whose destination has been down for five orders.
export TRILHA_STORE="${TRILHA_STORE:-sqlite:app.db}"
{
  trilha outbox install --schema shop
  trilha outbox route 'order.*' erp --schema shop
  for order in 42 43 44 45 46; do
    values="'acme', 'order', '$order', 'order.placed', '1.0.0', '{}', 'shop', 'a8767a61-82e6-4978-b826-563ee88b6727'"
    if [ "$TRILHA_STORE" = sqlite:app.db ]; then
      sqlite3 app.db "INSERT INTO shop_outbox_enqueue (tenant_id, aggregate_type, aggregate_key, message_type, version, payload, origin, correlation_id)
        VALUES ($values)"
    else
      psql -X -q -v ON_ERROR_STOP=1 "$TRILHA_STORE" -c "SELECT * FROM shop.outbox_enqueue($values)"
    fi
  done
  printf '#!/bin/sh\nexit 75\n' > erp-is-down
  chmod +x erp-is-down
  trilha worker run --schema shop --destination erp --once --exec ./erp-is-down
} >/dev/null 2>&1
