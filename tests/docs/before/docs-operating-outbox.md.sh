# The same producer and consumer as in the outbox guide.
# shellcheck source=tests/docs/before/docs-guide-outbox.md.sh
. "$SOURCE/tests/docs/before/docs-guide-outbox.md.sh"
