# failover: the npm package with a synchronous standby that is away, and after an asynchronous failover.
"""Arguments: the program, and the addon."""
import functools
import json
import os
import pathlib
import subprocess
import sys
import uuid

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent / "cli"))
import program
from pair import CLEANUP, Application, Pair, Primary, wait_until
from program import tap
from stores import CORRELATION
from test_postgres import PostgresStore

PACKAGE = program.ROOT / "bindings/node"
MODULES = program.ROOT / "tests/orm/node_modules"
APPLICATION = """
const { PACKAGE, STORE, CORRELATION } = process.env;
const { openBus } = require(PACKAGE), { Inbox, transaction } = require(`${PACKAGE}/dist/src/outbox`);
const pool = new (require('pg').Pool)({ connectionString: STORE });
const insert = (key) => `INSERT INTO effect VALUES ('${key}') ON CONFLICT DO NOTHING`;
let bus, typeorm;
const commands = {
  publish: async (event_id) => void await (bus ??= await openBus({ store: STORE }))
    .publicar({ event_id, tipo: 'pedido.criado', origem: 'loja', correlacao_id: CORRELATION, payload: { pedido: 'P' } }),
  health: async () => JSON.stringify(await bus.health(60000)),
  pg: async (key) => void await transaction(pool, (tx) => tx.query(insert(key))),
  drizzle: async (key) => void await transaction(require('drizzle-orm/node-postgres').drizzle(pool), (tx) => tx.execute(insert(key))),
  typeorm: async (key) => void await transaction(typeorm ??= await new (require('typeorm').DataSource)({ type: 'postgres', url: STORE }).initialize(),
    (tx) => tx.query(insert(key))),
  inbox: async (message_id) => void await new Inbox(pool, { schema: 'billing', consumer: 'c' }).process({ message_id, body: '{}' }, () => 1),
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


with CLEANUP:
    tap.run(globals())
