# The same producer and consumer as in the outbox guide.
# shellcheck source=tests/docs/before/docs-guide-outbox.md.sh
. "$SOURCE/tests/docs/before/docs-guide-outbox.md.sh"
# shellcheck source=tests/docs/before/failures.sh
. "$SOURCE/tests/docs/before/failures.sh"
# An outbox that has delivered two messages of one aggregate, and an outbox with three dead letters.
{
  new_outbox billing
  for n in 1 2; do enqueue billing order.billed 42 "0$n"; done
  trilha worker run --schema billing --destination erp --stdout --once
  new_outbox returns
  for n in 1 2 3; do enqueue returns order.returned "$n" "1$n"; done
  refuse returns
} >/dev/null 2>&1
