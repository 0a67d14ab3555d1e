# costs: with ten times the history, routine work on the log costs at most one and a half times as much.
"""test_history.py PROGRAM VM_STEPS

SQLite: steps of its virtual machine. PostgreSQL: buffers of the log's tables and indexes, and their scans. The history has events, archive files, resolved
dead letters, erasures and audit rows. A start of the service or of an application opens the log, publishes, starts consumers and runs the idle jobs."""
import json
import os
import sys
import uuid

from support import postgres, postgres_store, tap, wait_until
from support.archive import KIND, Scene
from support.stores import order

FILES, EVENTS_A_FILE, ERASURES = 2, 100, 10
SEALED = {"tipo": "pessoa.vista", "versao": "1.0.0", "descricao": "Seen.",
          "schema": {"type": "object", "properties": {"id": {"type": "string", "x-redacao": {"selar": {"titular": "/id"}}}}}}
CONFIG = "keyring: file:keys\nerasure_ledger: keys.erasures\narchive: {to: cold, ids_days: 30}\n"
WORK = {"doctor": ("doctor",), "status": ("status",), "idle archive": ("archive", "run", "--yes"),
        "idle purge": ("dlq", "purge", "--resolved", "30d", "--yes"), "publish": ("publish", "--ndjson"),
        "consumer": ("consume", "--colony", "billing", "--type", "pedido.criado", "--type", "pedido.raro", "--once", "--shell", "cat >/dev/null")}


def fill(log, scale):
    """The type pedido.raro has only the first event, so its cursor stays below every later file."""
    months = [f"{2010 + n // 12}-{n % 12 + 1:02}-15T10:00:00.00Z" for n in range(FILES * scale)]
    rows = [(str(uuid.UUID(int=1 + i * EVENTS_A_FILE + n)), "pedido.criado" if i + n else "pedido.raro", "loja", "{}", at, at)
            for i, at in enumerate(months) for n in range(EVENTS_A_FILE)]
    log.sql("INSERT INTO {core}event_log (event_id, tipo, origem, payload, criado_em, timestamp) VALUES " + ", ".join(map(str, rows)),
            "INSERT INTO {core}audit_log (entity, entity_id, change_type, user_name) SELECT 'order', tipo, 'Created', 'ana' FROM {core}event_log",
            "INSERT INTO {core}dead_letter_queue (event_id, sequence_number, colonia, mensagem_erro, status) "
            "SELECT event_id, sequence_number, 'billing', 'failed', 'resolved' FROM {core}event_log WHERE sequence_number % 2 = 0")
    log.folder.write("trilha.yaml", CONFIG)
    log.run("keyring", "add", "keys")
    log.run("registry", "apply", log.folder.write("sealed.json", json.dumps(SEALED)))
    people = [f"p{n}" for n in range(ERASURES * scale)]
    log.run("publish", "--ndjson", stdin="".join(json.dumps({"tipo": SEALED["tipo"], "origem": "loja", "payload": {"id": p}}) + "\n" for p in people))
    log.install()
    log.run("subject", "erase", "--list", log.folder.write("people", "\n".join(people)), "--reason", "test", "--yes")
    log.publish(1)
    log.run(*WORK["consumer"])
    log.run("consumers", "move", "--colony", "billing", "--type", "pedido.raro", "--after", "1", "--reason", "test")
    log.run(*WORK["idle archive"], "--before", "now")
    if not log.is_sqlite:
        for table, in log.sql("SELECT oid::regclass FROM pg_class WHERE relnamespace = 'core'::regnamespace AND relkind = 'r'"):
            log.sql(f"ALTER TABLE {table} SET (autovacuum_enabled = off)")
        log.sql("VACUUM ANALYZE")


def counters(log):
    """A server process reports its counts before it leaves pg_stat_activity."""
    name = log.url.partition("?")[0].rsplit("/", 1)[1]
    postgres.disconnect(log.url)
    wait_until(lambda: not postgres.query(postgres_store.SERVER, f"SELECT 1 FROM pg_stat_activity WHERE datname = '{name}'"), "the sessions have ended")
    [row] = log.sql("SELECT sum(heap_blks_hit + heap_blks_read + coalesce(idx_blks_hit + idx_blks_read, 0)), "
                    "(SELECT sum(seq_scan + coalesce(idx_scan, 0)) FROM pg_stat_user_tables) FROM pg_statio_user_tables")
    return {"buffers": int(row[0]), "scans": int(row[1])}


def cost(log, words):
    def run(**more):
        outcome = log.folder.run(*words, stdin=json.dumps(order(1)) + "\n", TRILHA_STORE=log.url, **more)
        assert outcome.status == 0 or (words[0] in ("doctor", "status") and outcome.status == 1), outcome
    if log.is_sqlite:
        run(LD_PRELOAD=os.path.abspath(sys.argv[2]), TRILHA_VM_STEPS="steps")
        return {"steps": int((log.folder.path / "steps").read_text())}
    before = counters(log)
    run()
    return {unit: count - before[unit] for unit, count in counters(log).items()}


def costs(scale):
    with Scene((), today=0) as s:
        fill(s.log, scale)
        return {(name, unit): count for name, words in WORK.items() for unit, count in cost(s.log, words).items()}


def test_routine_work_costs_what_is_due():
    small, large = costs(1), costs(10)
    for name, unit in small:
        print(f"# {KIND}, {name}: {small[name, unit]} and {large[name, unit]} {unit}")
    assert all(small.values()) and not [key for key in small if large[key] > 1.5 * small[key]]
    # Only doctor examines every file. Elsewhere the fixed cost would hide a few dozen steps for each file.
    assert not [(name, unit) for name, unit in small if name != "doctor" and unit == "steps" and large[name, unit] > 1.05 * small[name, unit]]


tap.run(globals())
