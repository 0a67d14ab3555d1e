# failover: the npm package with a synchronous standby that is away, and after an asynchronous failover.
"""Arguments: the program, and the addon."""
import functools
import json
import os
import subprocess
import sys
import uuid

from support import postgres, program, tap, wait_until
from support.pair import CLEANUP, ENQUEUE, Application, Pair, Primary
from support.postgres_store import PostgresStore
from support.stores import CORRELATION

PACKAGE = program.ROOT / "bindings/node"
MODULES = program.ROOT / "tests/orm/node_modules"
APPLICATION = """
const { PACKAGE, STORE, CORRELATION } = process.env;
const { openBus } = require(PACKAGE), { Inbox, Outbox, transaction } = require(`${PACKAGE}/dist/src/outbox`);
const pool = new (require('pg').Pool)({ connectionString: STORE });
const insert = (key) => `INSERT INTO effect VALUES ('${key}') ON CONFLICT DO NOTHING`;
const outbox = new Outbox({ schema: 'billing', origin: 'shop' });
const order = (aggregate_key) => ({ message_type: 'placed', aggregate_type: 'order', aggregate_key, payload: {} });
let bus, typeorm, third, held;
const steps = { begun: Promise.withResolvers(), commit: Promise.withResolvers(), committed: Promise.withResolvers(), end: Promise.withResolvers() };
const commands = {
  publish: async (event_id) => void await (bus ??= await openBus({ store: STORE }))
    .publicar({ event_id, tipo: 'pedido.criado', origem: 'loja', correlacao_id: CORRELATION, payload: { pedido: 'P' } }),
  health: async () => JSON.stringify(await bus.health(60000)),
  pg: async (key) => void await transaction(pool, (tx) => tx.query(insert(key))),
  drizzle: async (key) => void await transaction(require('drizzle-orm/node-postgres').drizzle(pool), (tx) => tx.execute(insert(key))),
  typeorm: async (key) => void await transaction(typeorm ??= await new (require('typeorm').DataSource)({ type: 'postgres', url: STORE }).initialize(),
    (tx) => tx.query(insert(key))),
  inbox: async (message_id) => void await new Inbox(pool, { schema: 'billing', consumer: 'c' }).process({ message_id, body: '{}' }, () => 1),
  // The effect turns the wait off, and ends as a role that may call nothing of Trilha's.
  careless: async (message_id) => void await new Inbox(pool, { schema: 'billing', consumer: 'c' }).process({ message_id, body: '{}' },
    async (tx) => void await tx.query('SET LOCAL synchronous_commit = off; SET LOCAL ROLE pg_monitor')),
  // Returns how many calls wrote their row last, and how many statements the server's sessions have prepared.
  async backlog(count) {
    const ids = Array.from({ length: count }, () => require('node:crypto').randomUUID());
    let late = 0, prepared = 0;
    const handler = new Inbox(pool, { schema: 'billing', consumer: 'c' }).handler(async (tx, { message_id }) => {
      const { rows: [row] } = await tx.query('SELECT pg_current_xact_id_if_assigned() AS xid, (SELECT count(*) FROM pg_prepared_statements) AS n');
      late += row.xid === null, prepared += Number(row.n);
      await tx.query(insert(message_id));
    });
    await Promise.all(ids.map((id) => handler({ message_id: id, body: '{}' }, { event_id: id, mayOverlap: false })));
    return `${late} ${prepared}`;
  },
  // Its third message is the first to write its row last. The others commit while the standby is there.
  async third(step) {
    if (step === 'end') return (third.go(), void await third.done);
    const single = new (require('pg').Pool)({ connectionString: STORE, max: 1 }), ids = [1, 2, 3].map(() => require('node:crypto').randomUUID());
    const goes = new Promise((go) => { third = { go }; });
    const handler = new Inbox(single, { schema: 'billing', consumer: 'c' }).handler(async (tx, { message_id }) => {
      if (message_id === ids[2]) await goes.then(() => tx.query('SET LOCAL synchronous_commit = off'));
    });
    const calls = ids.map((id) => handler({ message_id: id, body: '{}' }, { event_id: id, mayOverlap: false }));
    third.done = calls[2];
    await calls[1];
  },
  // Its handler waits before and after its transaction. The first call writes to the first server, and later ones to the second.
  async relay(hosts) {
    const pools = hosts.split(',').map((connectionString) => new (require('pg').Pool)({ connectionString }).on('error', () => {}));
    const handlers = pools.map((each) => new Inbox(each, { schema: 'billing', consumer: 'c' })
      .handler(async (tx, { aggregate_key }) => void await tx.query(insert(aggregate_key))));
    let calls = 0;
    async function stock(message, delivery) {
      steps.begun.resolve();
      await steps.commit.promise;
      await handlers[Math.min(calls++, 1)](message, delivery);
      steps.committed.resolve();
      await steps.end.promise;
    }
    new Outbox({ schema: 'billing' }).startRelay(await openBus({ store: STORE, eventLog: false }), { handlers: { stock } });
    await steps.begun.promise;
  },
  // The only write is an enqueue, which a savepoint may undo. It ends like `careless`.
  enqueue: (kept) => transaction(pool, async (tx) => {
    await tx.query('SAVEPOINT s');
    await outbox.enqueue(tx, order('1'));
    await tx.query(`${kept === 'kept' ? '' : 'ROLLBACK TO s;'} SET LOCAL synchronous_commit = off; SET LOCAL ROLE pg_monitor`);
  }),
  // Starts a relay whose handler's transaction waits for `release`, on that URL.
  async serve(url) {
    held = Promise.withResolvers();
    const handle = new Inbox(new (require('pg').Pool)({ connectionString: url }).on('error', () => {}), { schema: 'billing', consumer: 'c' })
      .handler(async (tx, { aggregate_key }) => void await tx.query(insert(aggregate_key)));
    const stock = (message, delivery) => (steps.begun.resolve(), held.promise.then(() => handle(message, delivery))
      .catch((error) => (steps.end.resolve(error.code), Promise.reject(error))));
    outbox.startRelay(await openBus({ store: STORE, eventLog: false }), { handlers: { stock } });
  },
  called: () => steps.begun.promise,
  release: async () => held.resolve(),
  refusal: () => steps.end.promise,
  // Commits only a message that has leased its lane.
  lease: (key) => transaction(pool.on('error', () => {}), async (tx) => {
    await outbox.enqueue(tx, order(key));
    if (!(await tx.query("SELECT FROM billing.outbox_lane WHERE state = 'L' AND aggregate_key = $1", [key])).rowCount) throw new Error('not leased');
  }),
  commit: () => (steps.commit.resolve(), steps.committed.promise),
  end: async () => steps.end.resolve(),
  unwritten: (role) => transaction(pool, async (tx) => {
    await new Outbox({ schema: 'billing' }).cancelDelayed(tx, 'absent');
    await tx.query(`SET LOCAL ROLE ${role}`);
  }),
  // Without transaction(), as another binding does it.
  async sql(name) {
    const client = await pool.connect();
    let answer = 'ok';
    client.once('notice', ({ routine }) => { answer = routine; });
    await client.query(`BEGIN; SELECT ${name}(); COMMIT`).finally(() => client.release(true));
    return answer;
  },
};
require('node:readline').createInterface({ input: process.stdin }).on('line', (line) => {
  const [name, argument] = line.split(' ');
  commands[name](argument).then((answer) => console.log(answer ?? 'ok'), (error) => console.log(error.code ?? error.message));
});
"""


@functools.cache
def compile_package():
    if len(sys.argv) < 3 or not MODULES.is_dir():
        tap.skip("the addon or the ORMs are missing: run tools/install-tools node orm")
    subprocess.run([PACKAGE / "scripts/compile"], check=True)


def start(url):
    return Application("node", "-e", APPLICATION, PACKAGE=str(PACKAGE), STORE=url, CORRELATION=CORRELATION, NODE_PATH=str(MODULES),
                       TRILHA_NODE_ADDON=os.path.abspath(sys.argv[2]))


def test_nothing_resolves_that_the_standby_lacks_nor_does_its_retry():
    compile_package()
    primary = Primary()
    store = CLEANUP.enter_context(PostgresStore(primary.url))
    assert store.run("outbox", "install", "-S", "billing").status == 0
    node = start(primary.url)
    assert node.ask(f"publish {uuid.uuid4()}") == "ok"
    lines = [f"{name} {uuid.uuid4()}" for name in ("publish", "pg", "drizzle", "typeorm", "inbox")]
    with primary.standby_away():
        for line in lines + lines:
            answer = node.ask_cancelled(primary, line)
            assert answer.endswith("COMMIT_UNKNOWN"), (line, answer)
    assert {node.ask(line) for line in lines} == {"ok"}


def test_a_commit_waits_through_a_pooler_with_the_standby_function_and_without_it() -> None:
    compile_package()
    primary = Primary()
    store = CLEANUP.enter_context(PostgresStore(primary.url))
    assert store.run("outbox", "install", "-S", "billing").status == 0
    node = start(primary.pooled)
    functions = ("core.require_standby", "billing.outbox_require_standby")
    bodies = primary.sql("SELECT regexp_replace(prosrc, 'setval[^,]*_wal_record', '') FROM pg_proc WHERE proname LIKE '%require_standby'")
    assert len(bodies) == 2 and bodies[0] == bodies[1], bodies
    assert primary.sql("SELECT core.require_standby(), pg_current_xact_id_if_assigned()") == [("f", "")]

    with primary.standby_away():
        for line in 2 * [f"inbox {uuid.uuid4()}", f"careless {uuid.uuid4()}", "unwritten NONE", "unwritten pg_monitor"]:
            assert node.ask_cancelled(primary, line) == "COMMIT_UNKNOWN", line
        assert primary.sql("SET TRANSACTION READ ONLY; SELECT core.require_standby()") == [("t",)]
        assert {node.ask_cancelled(primary, f"sql {name}") for name in functions} == {"SyncRepWaitForLSN"}
    assert node.ask(f"careless {uuid.uuid4()}") == "ok"


def test_a_backlog_writes_its_rows_last_through_a_pooler_and_waits_for_the_standby() -> None:
    compile_package()
    primary = Primary()
    store = CLEANUP.enter_context(PostgresStore(primary.url))
    assert store.run("outbox", "install", "-S", "billing").status == 0
    node = start(primary.pooled)
    late, prepared = map(int, node.ask("backlog 100").split())
    assert late > 50 and prepared == 0, (late, prepared)
    assert primary.sql("SELECT count(*) FROM effect JOIN billing.inbox_message ON message_id::text = key") == [("100",)]
    assert node.ask("third begin") == "ok"
    with primary.standby_away():
        assert node.ask_cancelled(primary, "third end") == "COMMIT_UNKNOWN"


def with_outbox(url: str) -> None:
    store = CLEANUP.enter_context(PostgresStore(url))
    for words in (("outbox", "install", "-S", "billing"), ("outbox", "route", "*", "stock", "-S", "billing")):
        assert store.run(*words).status == 0


def test_an_enqueue_waits_for_the_standby_and_leases_its_lane_through_a_pooler() -> None:
    compile_package()
    primary = Primary()
    with_outbox(primary.url)
    node = start(primary.pooled)
    with primary.standby_away():
        for line in ("enqueue kept", "enqueue undone"):
            assert node.ask_cancelled(primary, line) == "COMMIT_UNKNOWN", line
    assert [node.ask(f"serve {primary.pooled}"), node.ask("release")] == ["ok", "ok"]
    for key in "abc":
        wait_until(lambda key=key: node.ask(f"lease {key}") == "ok", "an enqueue leases its lane")
    wait_until(lambda: not primary.sql("SELECT FROM billing.outbox_lane"), "the messages are settled")
    assert primary.sql("SELECT key FROM effect ORDER BY 1") == [("1",), ("a",), ("b",), ("c",)]
    assert not primary.sql("SELECT FROM billing.outbox_attempt")


def test_a_leased_message_that_a_failover_loses_has_no_effect() -> None:
    compile_package()
    pair = Pair()
    with_outbox(pair.both())
    pair.sql("CREATE TABLE effect (key text PRIMARY KEY)")
    pair.cut_standby()
    node = start(pair.direct("a"))
    assert node.ask(f"serve {pair.direct('b')}") == "ok"
    wait_until(lambda: node.ask("lease lost") == "ok", "an enqueue leases its lane")
    assert node.ask("called") == "ok"
    pair.fail_over()
    assert [node.ask("release"), node.ask("refusal")] == ["ok", "SERVER_CHANGED"]
    assert not pair.sql("SELECT FROM effect")


def test_a_role_with_a_statement_timeout_and_local_commits_loses_nothing_in_a_failover():
    compile_package()
    pair = Pair()
    store = CLEANUP.enter_context(PostgresStore(pair.both()))
    for words in (("outbox", "install", "-S", "billing"), ("outbox", "route", "*", "bus", "-S", "billing")):
        assert store.run(*words).status == 0
    store.write("order.json", '{"pedido": "P"}')
    pair.sql(ENQUEUE.format(kind="pedido.criado", key="relayed"))
    pair.sql("ALTER ROLE CURRENT_USER SET statement_timeout = '1s'; ALTER ROLE CURRENT_USER SET synchronous_commit = local")
    lsn = pair.sql("SELECT pg_current_wal_insert_lsn()")[0][0]
    pair.sql("SET statement_timeout = 0; SET synchronous_commit = remote_apply; SELECT lo_unlink(lo_create(0))")
    assert postgres.query(pair.direct("b"), f"SELECT pg_last_wal_replay_lsn() >= '{lsn}'") == [("t",)]
    postgres.query(pair.direct("b"), "ALTER SYSTEM SET primary_conninfo = ''")
    postgres.query(pair.direct("b"), "SELECT pg_reload_conf()")
    wait_until(lambda: pair.sql("SELECT count(*) FROM pg_stat_replication") == [("0",)], "the standby disconnects")

    node, event_id = start(pair.both()), uuid.uuid4()
    assert node.ask(f"publish {event_id}") == "STORE_COMMIT_UNKNOWN"
    outcome = store.run("publish", "-t", "pedido.criado", "-o", "loja", "order.json")
    assert outcome.status != 0 and "STORE_COMMIT_UNKNOWN" in outcome.err, outcome
    worker = store.start("worker", "run", "-S", "billing", "-d", "bus", "--bus", stderr="worker.log")
    CLEANUP.callback(worker.communicate)
    CLEANUP.callback(worker.kill)
    waiting = "SELECT FROM pg_stat_activity WHERE wait_event = 'SyncRep' AND query_start < now() - interval '1.5 s'"
    wait_until(lambda: pair.sql(waiting), "the worker waits beyond the time-out")

    pair.fail_over()
    wait_until(lambda: node.ask(f"publish {event_id}") == "ok", "the repeated publish succeeds")
    wait_until(lambda: not pair.sql("SELECT FROM billing.outbox_lane"), "the message is delivered")
    for condition in (f"event_id = '{event_id}'", "aggregate_key = 'relayed'"):
        assert pair.sql(f"SELECT count(*) FROM core.event_log WHERE {condition}") == [("1",)]


def test_health_shows_the_events_that_a_failover_lost():
    compile_package()
    pair = Pair()
    CLEANUP.enter_context(PostgresStore(pair.both()))
    node = start(pair.both())
    assert node.ask(f"publish {uuid.uuid4()}") == "ok"
    pair.cut_standby()
    assert {node.ask(f"publish {uuid.uuid4()}") for _ in range(2)} == {"ok"}
    assert "lostEvents" not in node.ask("health")
    pair.fail_over()
    wait_until(lambda: json.loads(node.ask("health"))["status"] == "up", "the bus reconnects")
    health = json.loads(node.ask("health"))
    assert health["lostEvents"] == {"firstSequence": "2", "lastSequence": "3"} and "2 to 3" in health["message"], health


def test_a_call_that_outlasts_a_failover_confirms_no_lost_effect():
    compile_package()
    pair = Pair()
    with_outbox(pair.both())
    pair.sql("CREATE TABLE effect (key text PRIMARY KEY)")
    pair.sql(ENQUEUE.format(kind="pedido.criado", key="lost"))
    node = start(pair.both())
    assert node.ask(f"relay {pair.direct('a')},{pair.direct('b')}") == "ok"
    pair.cut_standby()
    assert node.ask("commit") == "ok" and pair.sql("SELECT key FROM effect") == [("lost",)]
    pair.fail_over()
    assert pair.sql("SELECT state, (SELECT count(*) FROM effect) FROM billing.outbox_lane") == [("L", "0")]
    assert node.ask("end") == "ok"
    wait_until(lambda: not pair.sql("SELECT FROM billing.outbox_lane"), "the message is settled")
    assert pair.sql("SELECT key FROM effect") == [("lost",)]
    assert not pair.sql("SELECT FROM billing.outbox_attempt")


with CLEANUP:
    tap.run(globals())
