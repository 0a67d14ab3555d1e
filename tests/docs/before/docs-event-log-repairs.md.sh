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
