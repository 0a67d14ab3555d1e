# A refused message, and a destination whose circuit breaker is open.
# shellcheck source=tests/docs/before/failures.sh
. "$SOURCE/tests/docs/before/failures.sh"
{
  for n in 1 2 3 4 5 6; do enqueue sales customer.changed "$n" "8$n"; done
  trilha worker run --schema sales --destination crm --once --exec sh -c 'echo connection refused >&2; exit 75'
} >/dev/null 2>&1
