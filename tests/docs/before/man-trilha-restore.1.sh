# An outbox with one destination, and that destination's list of what it received.
{
  trilha outbox install --schema billing
  trilha outbox route --schema billing '*' erp
  echo 019b5469-0000-7000-8000-000000000001 >erp-ids.txt
} >/dev/null 2>&1
