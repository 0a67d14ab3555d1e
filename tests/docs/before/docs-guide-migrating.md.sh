# The producer's own database is the store of every command. It has the old dispatcher's table.
rows="INSERT INTO old_outbox VALUES (1, '42', 'invoice.issued', '{\"total\": \"10.50\"}', 'sent', '2026-11-01T10:00:00Z'),
  (2, '42', 'invoice.paid', '{\"total\": \"10.50\"}', 'pending', '2026-11-02T10:00:00Z'),
  (3, '43', 'invoice.issued', '{\"total\": \"7.00\"}', 'pending', '2026-11-02T11:00:00Z')"
if [ -n "${TRILHA_STORE:-}" ]; then
  psql -X -q -v ON_ERROR_STOP=1 "$TRILHA_STORE" \
    -c 'CREATE TABLE old_outbox (id bigint PRIMARY KEY, entity text, kind text, body text, status text, created_at timestamptz)' -c "$rows"
else
  sqlite3 app.db "CREATE TABLE old_outbox (id INTEGER PRIMARY KEY, entity TEXT, kind TEXT, body TEXT, status TEXT, created_at TEXT); $rows"
fi
export TRILHA_STORE="${TRILHA_STORE:-sqlite:app.db}"
