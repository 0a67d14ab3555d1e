# cli: consumers in a rolling deploy, and the options and answers for retries in place.
import json
import signal

from consumers import CONSUME, PYTHON, fill, letters, sequences, stores
from support import tap, wait_until
from support.stores import ORDER_TYPE, Store, order, parsed

BILLED = "pedido.faturado"


def states(store):
    return {row["tipo"]: row["state"] for row in parsed(store.run("consumers", "list", "--json").out)}


def start(store, log, *words):
    return store.start(*CONSUME, *words, "--lease", "3", "--exec", PYTHON, "handler.py", stderr=log)


def stand_by(store, running, log, *words):
    running.append(start(store, log, *words))
    wait_until(lambda: (store.path / log).exists() and "holds this colony's lease" in (store.path / log).read_text(), "it stands by")


def stop(process):
    process.send_signal(signal.SIGTERM)
    assert process.wait(60) == 0


def bill(store):
    assert store.ndjson([{**order(0), "tipo": BILLED}]).status == 0


def register_billed(store):
    store.write("billed.json", json.dumps({**ORDER_TYPE, "tipo": BILLED}))
    assert store.run("registry", "apply", "billed.json").status == 0


def test_a_release_that_adds_a_type_and_its_rollback_lose_no_event():
    for store in stores():
        register_billed(store)
        running = [start(store, "1.log")]
        try:
            wait_until(lambda store=store: "live" in states(store).values(), "the first release runs")
            stand_by(store, running, "2.log", "--type", BILLED)
            bill(store)
            stop(running[0])
            wait_until(lambda store=store: sequences(store) == [1], "the new type's event arrives after the handover")
            stand_by(store, running, "3.log")
            stop(running[1])
            bill(store)
            fill(store, "a")
            wait_until(lambda store=store: sequences(store) == [1, 3], "the old release runs again")
            stand_by(store, running, "4.log", "--type", BILLED)
            stop(running[2])
            wait_until(lambda store=store: sequences(store) == [1, 3, 2], "the new release catches up")
            assert not letters(store)
        finally:
            for process in running:
                process.kill()
                process.wait()


def test_a_paused_colony_gets_the_cursor_of_a_new_type():
    for store in stores():
        register_billed(store)
        assert store.run(*CONSUME, "--once", "--exec", PYTHON, "handler.py").status == 0
        assert store.run("consumers", "pause", "--colony", "D-4", "--reason", "test").status == 0
        process = start(store, "log", "--type", BILLED)
        try:
            wait_until(lambda store=store: states(store).get(BILLED) == "paused", "the cursor exists")
            bill(store)
            assert store.run("consumers", "resume", "--colony", "D-4", "--reason", "test").status == 0
            wait_until(lambda store=store: sequences(store) == [1], "the event arrives")
        finally:
            process.kill()
            process.wait()


def test_a_program_is_retried_unless_it_rejects_the_event():
    scripts = {(): 'while read -r e; do echo >>calls; case "$e" in *bad*) echo "reject 1 no such order";; *) echo "error 2 down";; esac; done',
               ("--each",): 'echo >>calls; grep -q bad && { echo "no such order" >&2; exit 65; }; echo down >&2; exit 1'}
    for words, script in scripts.items():
        with Store() as store:
            fill(store, "bad", "good")
            retrying = (*CONSUME, "--once", "--from", "start", "--retry-attempts", "4", "--retry-delay-ms", "1", *words, "--shell", script)
            assert store.run(*retrying).status == 0
            assert [(row["mensagem_erro"], row["tentativas"]) for row in letters(store)] == [("no such order", 1), ("down", 1)]
            assert (store.path / "calls").read_text() == "\n" * 5
            assert store.run(*retrying).status == 0  # dead letters beyond the cursor come once more, without retries
            assert (store.path / "calls").read_text() == "\n" * 7


def test_a_delay_without_attempts_is_refused():
    with Store() as store:
        outcome = store.run(*CONSUME, "--once", "--retry-delay-ms", "5", "--exec", "true")
        assert outcome.status == 2 and "--retry-attempts" in outcome.err, outcome


tap.run(globals())
