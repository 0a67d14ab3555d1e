# The colony D-4 has consumed, so it has a cursor.
. "$SOURCE/tests/docs/before/man.sh"
trilha consume --colony D-4 --type demanda.recebida --from start --once --exec ./handler >/dev/null 2>&1
