# failover: deliveries that wait for their handlers while the server restarts or fails over.
"""The cases share one pair and run in order. Arguments: the program, and the addon."""
import functools
import json
import os
import subprocess
import sys

from support import postgres, program, tap, wait_until
from support.forwarder import Forwarder
from support.pair import CLEANUP, ENQUEUE, Application, Pair
from support.postgres_store import Database, PostgresStore

PACKAGE = program.ROOT / "bindings/node"
MODULES = program.ROOT / "tests/orm/node_modules"
EFFECTS = "CREATE TABLE effect (id serial, key text, sequence bigint)"
FLUSH_LEASES = "SELECT setval('billing.outbox_wal_record', 0)"
APPLICATION = """
const { PACKAGE, STORE, INBOX } = process.env;
const { openBus } = require(PACKAGE), { Inbox, Outbox } = require(`${PACKAGE}/dist/src/outbox`);
const pool = new (require('pg').Pool)({ connectionString: INBOX, max: 2, idleTimeoutMillis: 1 }).on('error', () => {});
const seen = { offered: 0, calls: 0, late: 0, refused: 0, reported: [] }, opened = Promise.withResolvers();
const handler = new Inbox(pool, { schema: 'billing', consumer: 'c' }).handler(async (tx, message) => {
  const { rows: [{ xid }] } = await tx.query('SELECT pg_current_xact_id_if_assigned() AS xid');
  seen.calls++, seen.late += xid === null && !message.aggregate_key.startsWith('kept');
  await tx.query('INSERT INTO effect (key, sequence) VALUES ($1, $2)', [message.aggregate_key, message.aggregate_sequence]);
});
const first = Promise.withResolvers();
async function stock(message, delivery) {
  seen.offered++;
  await (message.aggregate_key === 'pair' && message.aggregate_sequence === 1n ? first : opened).promise;
  await handler(message, delivery).catch((error) => { seen.refused += error.code === 'SERVER_CHANGED'; throw error; });
}
openBus({ store: STORE, eventLog: false, onHandlerError: (error) => seen.reported.push(error.message) })
  .then((bus) => new Outbox({ schema: 'billing' }).startRelay(bus, { handlers: { stock }, timeoutMs: 120000, maxLanes: 64, maxLanesPerTenant: 64 }));
require('node:readline').createInterface({ input: process.stdin }).on('line', (line) => {
  ({ first, open: opened })[line]?.resolve();
  console.log(JSON.stringify(seen));
});
"""


class Scene:
    def __init__(self):
        if not MODULES.is_dir():
            tap.skip("the driver is missing: run tools/install-tools node orm")
        subprocess.run([PACKAGE / "scripts/compile"], check=True)
        self.pair = Pair()
        self.address = Forwarder(self.pair.port("a"))
        self.store = CLEANUP.enter_context(PostgresStore(self.pair.both()))
        for words in (("install",), ("route", "*", "stock")):
            assert self.store.run("outbox", *words, "-S", "billing").status == 0
        self.pair.sql(EFFECTS)
        self.node = None

    def start(self, inbox=None):
        if self.node is not None:
            self.node.close()
        self.pair.sql("TRUNCATE effect")
        self.node = Application("node", "-e", APPLICATION, PACKAGE=str(PACKAGE), STORE=self.pair.both(), NODE_PATH=str(MODULES),
                                INBOX=inbox or self.pair.url(f"127.0.0.1:{self.address.port}"), TRILHA_NODE_ADDON=os.path.abspath(sys.argv[2]))

    def seen(self, line="seen"):
        return json.loads(self.node.ask(line))

    def queue(self, *keys):
        """Returns when the first message of each key waits in the application."""
        offered = self.seen()["offered"] + len(set(keys))
        self.pair.sql(";".join(ENQUEUE.format(kind="pedido.criado", key=key) for key in keys))
        wait_until(lambda: self.seen()["offered"] == offered, self.seen)

    def deliver(self):
        self.seen("open")
        wait_until(lambda: not self.pair.sql("SELECT FROM billing.outbox_lane"), self.seen)
        assert not self.pair.sql("SELECT FROM billing.outbox_attempt") and not self.seen()["reported"], self.seen()


@functools.cache
def scene():
    return Scene()


def names(prefix, count):
    return [f"{prefix}{n:02}" for n in range(count)]


def keys_in(url):
    return [key for (key,) in postgres.query(url, "SELECT key FROM effect ORDER BY key")]


def test_a_restart_refuses_and_repeats_nothing():
    s = scene()
    s.start()
    s.queue(*names("restarted", 12))
    s.pair.sql(FLUSH_LEASES)
    s.pair.do("kill", "a")
    s.pair.resume("a")
    s.deliver()
    assert keys_in(s.pair.direct("a")) == names("restarted", 12)
    assert (s.seen()["calls"], s.seen()["refused"]) == (12, 0), s.seen()


def test_after_a_restart_a_long_call_holds_up_no_other_message():
    s = scene()
    s.start()
    s.queue("long")
    s.pair.sql(FLUSH_LEASES)
    s.pair.do("kill", "a")
    s.pair.resume("a")
    wait_until(lambda: s.pair.sql("SELECT FROM billing.outbox_worker WHERE seen_at > pg_postmaster_start_time()"), "a heartbeat")
    s.queue("next")
    s.deliver()
    assert keys_in(s.pair.direct("a")) == ["long", "next"]


def test_an_inbox_on_another_server_works_even_if_it_is_a_copy_of_the_outbox():
    s = scene()
    [(outbox_id,)] = s.pair.sql("SELECT outbox_id FROM billing.outbox_state")
    for is_copy in (False, True):
        with Database() as other:
            assert s.store.run("outbox", "install", "-S", "billing", "--store", other.url).status == 0
            postgres.query(other.url, EFFECTS + is_copy * f"; UPDATE billing.outbox_state SET outbox_id = {outbox_id}")
            s.start(other.url)
            s.queue(*names(f"away{is_copy}", 5))
            s.deliver()
            assert keys_in(other.url) == names(f"away{is_copy}", 5)
            assert (s.seen()["calls"], s.seen()["refused"]) == (5, 5 * is_copy), s.seen()
            s.node.close()


def test_a_failover_leaves_no_effect_of_a_lost_message_and_none_ahead_of_a_lost_effect():
    s = scene()
    s.start()
    s.queue(*names("kept", 4), "pair", "pair")
    s.pair.sql(FLUSH_LEASES)
    s.pair.cut_standby()
    s.seen("first")
    wait_until(lambda: s.seen()["offered"] == 6, "the pair's first effect is committed, and its second message waits")
    s.queue(*names("lost", 20))
    s.pair.fail_over()
    s.address.server_port = s.pair.port("b")
    s.seen("open")
    wait_until(lambda: s.seen()["refused"] == 21, s.seen)
    s.deliver()
    assert keys_in(s.pair.direct("b")) == [*names("kept", 4), "pair", "pair"]
    assert s.pair.sql("SELECT sequence FROM effect WHERE key = 'pair' ORDER BY id") == [("1",), ("2",)]
    assert s.seen()["late"] > 0, "a refused call was to write its inbox row last"


with CLEANUP:
    tap.run(globals())
