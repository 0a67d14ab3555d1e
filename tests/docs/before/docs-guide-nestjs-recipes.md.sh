# The outbox of a NestJS application, with one message for another service.
export TRILHA_STORE="${TRILHA_STORE:-sqlite:shop.db}"
{
  trilha outbox install --schema outbox
  trilha outbox route user.signed-up crm --schema outbox
  values="'default', 'user', 'ana', 'user.signed-up', '1.0.0', '{\"email\": \"ana@example.com\"}', 'app', 'a8767a61-82e6-4978-b826-563ee88b6727'"
  if [ "$TRILHA_STORE" = sqlite:shop.db ]; then
    sqlite3 shop.db "INSERT INTO outbox_outbox_enqueue (tenant_id, aggregate_type, aggregate_key, message_type, version, payload, origin, correlation_id)
      VALUES ($values)"
  else
    psql -X -q -v ON_ERROR_STOP=1 "$TRILHA_STORE" -c "SELECT * FROM outbox.outbox_enqueue($values)"
  fi
} >/dev/null 2>&1
