# A refused message, a destination whose circuit breaker is open, and an outbox without a worker.
# shellcheck source=tests/docs/before/failures.sh
. "$SOURCE/tests/docs/before/failures.sh"
{
  for n in 1 2 3 4 5 6; do enqueue sales customer.changed "$n" "8$n"; done
  trilha worker run --schema sales --destination crm --once --exec sh -c 'echo connection refused >&2; exit 75'
  trilha worker run --schema sales --destination crm --exec sh -c 'echo connection refused >&2; exit 75' &
  until trilha worker list --schema sales | grep -q crm; do sleep 0.1; done
  new_outbox billing
} >/dev/null 2>&1
