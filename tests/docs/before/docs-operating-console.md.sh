# An order whose first message was refused.
# shellcheck source=tests/docs/before/failures.sh
. "$SOURCE/tests/docs/before/failures.sh"
