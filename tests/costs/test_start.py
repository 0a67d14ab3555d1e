# costs: with ten times the history, a start of the service or of a Node application costs the store at most 1.5 times as much.
"""test_start.py PROGRAM VM_STEPS ADDON

A start lasts until one event and one message have been delivered. The history has events, resolved dead letters, audit rows, type versions, messages,
aggregates and receipts. Counted are the rows that PostgreSQL reads, and the steps of SQLite's virtual machine."""
import json
import os
import subprocess
import sys
import time

from outbox_history import add_history
from support import postgres, postgres_store, program, tap, wait_until
from support.lifecycle import Database
from support.server import KIND
from support.service import Site
from support.stores import CORRELATION, ORDER_TYPE

FEW = 1200  # the metrics read the latest 1,000 events and receipts
ATTEMPTS = 5
POLLS_A_SECOND = 3000 if KIND == "sqlite" else 100  # on a slow machine a start lasts for more polls and heartbeats
PACKAGE = program.ROOT / "bindings" / "node"
APPLICATION = """
const { PACKAGE, STORE, TYPE, CORRELATION } = process.env;
(async () => {
  const bus = await require(PACKAGE).openBus({ store: STORE, migrate: true, types: [JSON.parse(TYPE)] });
  await bus.installOutbox({ schema: 'billing', routes: { '*': 'erp' } });
  let handler;
  const consumed = new Promise((resolve) => (handler = () => resolve()));
  await bus.consume({ colonia: 'billing', tipos: ['pedido.criado'], handler });
  await bus.publicar({ tipo: 'pedido.criado', origem: 'loja', correlacao_id: CORRELATION, payload: { pedido: 'a' } });
  await consumed;
  await new Promise((resolve) => bus.startRelay({ schema: 'billing', handlers: { erp: () => resolve() } }));
  await bus.close();
})();
"""


def fill(database, size):
    database.install_log()
    database.install()
    add_history(database, 1, size)
    numbers = f"WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < {size}) "
    uuid = "printf('02000000-0000-7000-8000-%012d', i)" if database.is_sqlite else "('02000000-0000-7000-8000-' || lpad(i::text, 12, '0'))::uuid"
    at = "'2024-01-15T10:00:00.00Z'"
    database.sql(f"{numbers} INSERT INTO {{core}}event_log (event_id, tipo, origem, payload, criado_em, timestamp) "
                 f"SELECT {uuid}, 'pedido.criado', 'loja', '{{}}', {at}, {at} FROM n",
                 f"{numbers} INSERT INTO {{core}}event_type_version (tipo, versao, schema, criado_em) "
                 f"SELECT 'pedido.criado', '0.' || i || '.0', '{json.dumps(ORDER_TYPE['schema'])}', {at} FROM n",
                 "INSERT INTO {core}audit_log (entity, entity_id, change_type, user_name) SELECT 'order', tipo, 'Created', 'ana' FROM {core}event_log",
                 "INSERT INTO {core}dead_letter_queue (event_id, sequence_number, colonia, mensagem_erro, status) "
                 "SELECT event_id, sequence_number, 'billing', 'failed', 'resolved' FROM {core}event_log")
    database.run("consume", "--colony", "billing", "--type", "pedido.criado", "--from", "end", "--once", "--shell", "cat >/dev/null")
    database.run("registry", "apply", "order.json")
    if not database.is_sqlite:
        for table, in database.sql("SELECT relid::regclass FROM pg_stat_user_tables"):
            database.sql(f"ALTER TABLE {table} SET (autovacuum_enabled = off)")
        database.sql("VACUUM ANALYZE")


def start_service(site, database, counting):
    delivered, handled = len(site.receiver.got), len(site.lines("handled"))
    instance = site.start(**counting)
    instance.until(lambda: len(site.receiver.got) > delivered and len(site.lines("handled")) > handled)
    instance.until(lambda: instance.status("/readyz").status == 200 and instance.states()["setup/billing"] == "ended")
    assert instance.status("/metrics").status == 200 and instance.stop() == 0


def start_application(site, database, counting):
    env = program.environment(PACKAGE=str(PACKAGE), STORE=database.url, TYPE=json.dumps(ORDER_TYPE), CORRELATION=CORRELATION,
                              TRILHA_NODE_ADDON=os.path.abspath(sys.argv[3]), **counting)
    subprocess.run(["node", "-e", APPLICATION], cwd=site.folder.path, env=env, check=True, timeout=program.TIMEOUT_S)


def rows_read(database):
    """A server process reports its counts before it leaves pg_stat_activity."""
    name = database.url.partition("?")[0].rsplit("/", 1)[1]
    postgres.disconnect(database.url)
    wait_until(lambda: not postgres.query(postgres_store.SERVER, f"SELECT 1 FROM pg_stat_activity WHERE datname = '{name}'"), "the sessions have ended")
    return {table: int(rows) for table, rows in database.sql(
        "SELECT relname, seq_tup_read + (SELECT coalesce(sum(idx_tup_read), 0) FROM pg_stat_user_indexes i WHERE i.relid = t.relid) "
        "FROM pg_stat_user_tables t")}


def cost(site, database, start):
    """The count, the seconds, and the tables that were read most."""
    site.send(1, 1)
    if start is start_service:
        database.publish(1)
    before, began = None if database.is_sqlite else rows_read(database), time.monotonic()
    start(site, database, {"LD_PRELOAD": os.path.abspath(sys.argv[2]), "TRILHA_VM_STEPS": "steps"} if database.is_sqlite else {})
    seconds = time.monotonic() - began
    if database.is_sqlite:
        return int((site.folder.path / "steps").read_text()), seconds, []
    tables = sorted(((rows - before[table], table) for table, rows in rows_read(database).items()), reverse=True)
    return sum(rows for rows, _ in tables), seconds, tables[:4]


def costs(size):
    with Site() as site:
        database = Database(site.folder, site.url)
        fill(database, size)
        site.configure(site.erp(types="'*'"), "{colony: billing, types: [pedido.criado], each: true, command: [sh, -c, 'cat >>handled']}")
        return {start.__name__: cost(site, database, start) for start in (start_service, start_application)}


def test_a_start_does_not_read_the_history():
    """The service repeats its health checks if they began before its set-up ended. That race only adds to a count, and reading the history would add to
    every count, so the lowest of several fresh databases decides."""
    subprocess.run([PACKAGE / "scripts" / "compile"], check=True)
    few = costs(FEW)
    too_high = set(few)
    for _ in range(ATTEMPTS):
        for name, (count, seconds, tables) in costs(10 * FEW).items():
            print(f"# {KIND}, {name}: {few[name]} and {count, seconds, tables}")
            if 0 < count <= 1.5 * few[name][0] + POLLS_A_SECOND * seconds:
                too_high.discard(name)
        if not too_high:
            break
    assert not too_high


if __name__ == "__main__":
    tap.run(globals())
