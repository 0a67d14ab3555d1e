# cli: a consumer whose handler is another program, on both stores.
import sys

from support import program
from support.postgres_store import SERVER, Database, PostgresStore
from support.stores import Store, order, parsed

TYPE = "pedido.criado"
CONSUME = ("consume", "--colony", "D-4", "--type", TYPE)

# A long-lived handler: notes every event in seen.txt and answers as its payload says.
HANDLER = r'''
import json, os, signal, sys, time
for line in sys.stdin:
    event = json.loads(line)
    sequence, order = event["sequence_number"], event["payload"]["pedido"]
    with open("seen.txt", "a") as seen:
        seen.write(f"{sequence} {os.getpid()}\n")
    if order in os.environ.get("REPAIRED", "").split(","):
        order = "good"
    if order.startswith("refuse"):
        print("error", sequence, "the order is refused", flush=True)
    elif order.startswith("hang"):
        print("about to hang", file=sys.stderr, flush=True)
        signal.signal(signal.SIGTERM, signal.SIG_IGN)
        time.sleep(600)
    elif order.startswith("die"):
        print("last words", file=sys.stderr, flush=True)
        os._exit(7)
    elif order.startswith("babble"):
        print("hello", flush=True)
    elif order.startswith("other"):
        print("ok 999999", flush=True)
    elif order.startswith("long"):
        print("x" * 300000, flush=True)
    elif order.startswith("close"):
        os.close(1)
        time.sleep(600)
    else:
        while order.startswith("slow") and not os.path.exists(f"go-{sequence}"):
            time.sleep(0.02)
        print("ok", sequence, flush=True)
'''
PYTHON = sys.executable


def stores():
    """Each test's store, once on SQLite and once on PostgreSQL where there is a test server."""
    with Store() as store:
        store.write("handler.py", HANDLER)
        yield store
    if SERVER:
        with Database(migrated=True) as database, PostgresStore(database.url) as store:
            store.write("handler.py", HANDLER)
            yield store


def fill(store, *orders):
    outcome = store.ndjson([{**order(0), "payload": {"pedido": text}} for text in orders])
    assert outcome.status == 0, outcome


def consume(store, *words, **env):
    """Drains with the handler above."""
    return store.run(*CONSUME, "--once", *words, "--exec", PYTHON, "handler.py", **env)


def seen(store):
    path = store.path / "seen.txt"
    return [tuple(map(int, line.split())) for line in path.read_text().splitlines()] if path.exists() else []


def sequences(store):
    return [sequence for sequence, _ in seen(store)]


def letters(store, *words):
    outcome = store.run("dlq", "list", "--json", *words)
    assert outcome.status == 0, outcome
    return parsed(outcome.out)


def finish(process):
    """Waits; the two streams and the status."""
    out, err = process.communicate(timeout=program.TIMEOUT_S)
    return program.Outcome(process.returncode, out.decode(), err.decode())


# --- the protocol ---------------------------------------------------------------------------------------------

# --- a process for each event ------------------------------------------------------------------------------------

# --- where it begins, and options -----------------------------------------------------------------------------------

# --- stopping, dying, taking over ---------------------------------------------------------------------------------------

# --- dead letters -----------------------------------------------------------------------------------------------------------
