# The application's role. It belongs to the whole test server, so an earlier run may have made it.
if [ -n "${TRILHA_STORE:-}" ]; then
  psql -X -q -v ON_ERROR_STOP=1 "$TRILHA_STORE" -c "DO 'BEGIN CREATE ROLE shop; EXCEPTION WHEN duplicate_object OR unique_violation THEN END'"
fi
