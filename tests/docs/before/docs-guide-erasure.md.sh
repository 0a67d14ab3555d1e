# An outbox with an order of the customer c-17, and a note that only mentions that customer.
{
  trilha outbox install --store sqlite:app.db --schema shop
  trilha outbox route '*' erp --store sqlite:app.db --schema shop
  sqlite3 app.db <<'SQL'
INSERT INTO shop_outbox_enqueue (tenant_id, aggregate_type, aggregate_key, message_type, version, payload, origin, correlation_id)
VALUES ('acme', 'order', '42', 'order.placed', '1.0.0', '{"customer": "c-17", "address": "Rua Azul 5", "total": 12}', 'shop', 'a8767a61-82e6-4978-b826-563ee88b6727'),
       ('acme', 'note', '7', 'note.added', '1.0.0', '{"about": "c-17", "text": "Call after six"}', 'shop', 'a8767a61-82e6-4978-b826-563ee88b6727');
SQL
} >/dev/null
