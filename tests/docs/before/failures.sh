# What the operating pages start from: an outbox with failed messages, and functions that make more.

# new_outbox SCHEMA: an outbox that sends order.* to erp, and customer.* to crm.
new_outbox() {
  trilha outbox install --schema "$1"
  trilha outbox route --schema "$1" 'order.*' erp
  trilha outbox route --schema "$1" 'customer.*' crm
}

# enqueue SCHEMA TYPE KEY NN: a message of the tenant acme, whose id ends in the two digits NN.
enqueue() {
  local id="'019b5469-0000-7000-8000-0000000000$4'"
  local values="'acme', '${2%.*}', '$3', '$2', '1.0.0', '{\"currency\": \"reais\"}', '$1', $id"
  if [ -n "${TRILHA_STORE:-}" ]; then
    psql -X -q -v ON_ERROR_STOP=1 "$TRILHA_STORE" -c "SELECT * FROM $1.outbox_enqueue($values, message_id => $id)"
  else
    sqlite3 trilha.db "INSERT INTO $1_outbox_enqueue (tenant_id, aggregate_type, aggregate_key, message_type, version, payload, origin, correlation_id, message_id)
      VALUES ($values, $id)"
  fi
}

# refuse SCHEMA: erp refuses the first message of each lane.
refuse() {
  trilha worker run --schema "$1" --destination erp --once --exec sh -c 'echo unknown ISO code >&2; exit 65'
}

# The outbox sales, with a refused message of order 7 and another behind it.
{
  new_outbox sales
  enqueue sales order.placed 7 71
  enqueue sales order.placed 7 72
  refuse sales
} >/dev/null 2>&1
