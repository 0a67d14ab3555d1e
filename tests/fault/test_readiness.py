# fault: a served store that goes away and comes back (reliability 5).
"""The database server is killed with every process it has, or the SQLite file is taken away, under a running service. It
says that it is alive and not ready, refuses without telling why, and is ready again without a restart. The control asks
a service whose store is there: it must not be found unready. Then the disk is full under an outbox: for a service, and for a worker."""
import json
import os
import pathlib
import shutil
import subprocess
import tempfile

ROOT = pathlib.Path(__file__).resolve().parent.parent.parent
TOOL = ROOT / "tools/private-postgres"
KIND = os.environ.get("TRILHA_TEST_STORE", "sqlite")


class PrivateServer:
    """A PostgreSQL server of our own to kill; there before the helpers look for one."""

    def __init__(self):
        self.parent = tempfile.mkdtemp(prefix="trilha-readiness-")
        os.chmod(self.parent, 0o755)
        self.folder = os.path.join(self.parent, "server")
        done = subprocess.run([TOOL, "start", self.folder, "--owner", str(os.getpid())], stdin=subprocess.DEVNULL,
                              stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True, check=False)
        os.environ["TRILHA_TEST_POSTGRES_URL"] = done.stdout.split()[0] if done.returncode == 0 else ""

    def tell(self, verb):
        subprocess.run([TOOL, verb, self.folder], stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, check=True, timeout=120)

    def close(self):
        self.tell("stop")
        shutil.rmtree(self.parent, ignore_errors=True)


PRIVATE = PrivateServer() if KIND == "postgresql" else None
from support import program, tap  # pylint: disable=wrong-import-position
from support.outboxes import CALLBACK, Outbox, callback_of, signed  # pylint: disable=wrong-import-position
from support.server import Server  # pylint: disable=wrong-import-position
from support.stores import Producer, order  # pylint: disable=wrong-import-position
from support.unaudited import Patient, Scene, full_disk  # pylint: disable=wrong-import-position


def take_away(server):
    if PRIVATE:
        PRIVATE.tell("crash")
        return
    for path in sorted(server.store.path.glob("trilha.db*")):
        path.rename(path.with_name("away-" + path.name))


def bring_back(server):
    if PRIVATE:
        PRIVATE.tell("resume")
        return
    for path in sorted(server.store.path.glob("away-*")):
        path.rename(path.with_name(path.name[len("away-"):]))


def test_a_service_whose_store_goes_away_is_alive_and_not_ready_and_ready_again_by_itself():
    with Server() as server:
        assert server.store.ndjson([order(1)]).status == 0
        server.until(lambda: server.status("/readyz").status == 200)
        for _ in range(2 * int(os.environ.get("TRILHA_FAULT_TIMES", "1"))):
            take_away(server)
            server.until(lambda: server.status("/readyz").status == 503)
            assert server.status("/livez").status == 200
            assert server.status("/readyz").body == b"not ready\n"
            statusz = server.status("/statusz").json()
            assert statusz["ready"] is False and statusz["store_error"].startswith("STORE_"), statusz
            answer = server.get("/api/events")
            assert answer.status == 503 and answer.headers["content-type"] == "application/problem+json", answer
            for secret in (b"127.0.0.1", b"trilha.db", b"trilha_test"):
                assert secret not in answer.body, answer
            bring_back(server)
            server.until(lambda: server.status("/readyz").status == 200)
            assert server.get("/api/events").json()["total"] == 1
        assert server.stop() == 0


NO_ROOM = ("STORE_FULL", "STORE_IO", "STORE_COMMIT_UNKNOWN")  # SQLite takes a limit on the size of files for a failed write


def reveal(server, message):
    return server.call("POST", f"/api/v1/outbox/billing/messages/{message}/reveal", body={"reason": "ticket 7"})


def call_back(server, message):
    body = json.dumps({"message_id": message, "fact": "Applied"})
    return server.call("POST", CALLBACK, body=body, token=None, **signed(body))


def test_a_service_that_finds_the_disk_full_under_an_outbox_is_not_ready_until_there_is_room():
    with Patient() as server:
        scene, outbox = Scene(server), Outbox(server, more=callback_of(server))
        message = outbox.say("acme", "1")
        server.until(lambda: server.status("/readyz").status == 200)
        act = reveal if PRIVATE else call_back  # on PostgreSQL only the trails are full
        with full_disk(scene, server.process.pid):
            answer = act(server, message)
            assert answer.status == 503 and answer.json()["code"] in NO_ROOM, answer
            assert (server.status("/readyz").status, server.status("/livez").status) == (503, 200)
            assert server.status("/statusz").json()["audit_error"] in NO_ROOM
            assert server.get(f"/api/v1/outbox/billing/messages/{message}").status == 200, "what is there can be read"
        server.until(lambda: server.status("/readyz").status == 200)
        assert act(server, message).status == 200
        with full_disk(scene, server.process.pid):
            assert (reveal(server, message).status, server.status("/readyz").status) == (503, 503), "and the next time"
        server.until(lambda: server.status("/readyz").status == 200)
        with full_disk(scene, server.process.pid):
            assert (server.get("/api/v1/outbox/billing/lanes").status, server.status("/readyz").status) == (503, 503), "a look at all tenants"


if PRIVATE:
    def test_a_full_disk_of_a_source_alone_leaves_the_service_ready():
        with Server() as server:
            scene, message = Scene(server), Outbox(server).say("acme", "1")
            server.until(lambda: server.status("/readyz").status == 200)
            with scene.full():
                scene.sql("DROP TRIGGER no_room ON core.audit_log")
                for _ in range(3):
                    assert reveal(server, message).json()["code"] == "STORE_FULL"
                    assert server.status("/readyz").status == 200
            row, = server.get("/api/v1/audit-logs?action=trilha.audit-log.probed").json()["linhas"]
            assert row["metadata"] == {"error": "STORE_FULL"}, row
else:  # on PostgreSQL: test_server.c
    def test_a_worker_on_a_full_disk_says_so_and_goes_on_in_order_when_there_is_room():
        with Producer() as producer:
            words = [program.PROGRAM, "worker", "run", "--store", "sqlite:billing.db", "--schema", "billing", "--destination", "log", "--stdout"]
            producer.say("billing")
            with subprocess.Popen(words, cwd=producer.path, env=program.environment(), stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                                  restore_signals=False) as worker:  # SIGXFSZ stays ignored
                try:
                    assert sequences_until(worker, '"aggregate_sequence"')[0] == [1]
                    Server().until(lambda: producer.sql("billing", "SELECT * FROM billing_outbox_lane") == [])
                    with full_disk(None, worker.pid):
                        producer.say("billing")
                        producer.say("billing")
                        sent, said = sequences_until(worker, "relay.store_away")
                        assert sent == [] and any(code in said for code in NO_ROOM), (sent, said)
                    assert [sequences_until(worker, '"aggregate_sequence"')[0] for _ in range(2)] == [[2], [3]]
                finally:
                    worker.terminate()
                    worker.communicate(timeout=program.TIMEOUT_S)
            assert worker.returncode == 0
            assert producer.sql("billing", "SELECT status FROM billing_producer_outbox") == [("Dispatched",)] * 3


def sequences_until(worker, word):
    """What the worker delivers up to a line with that word, and that line."""
    sent, line = [], ""
    while word not in line:
        line = program.read_lines(worker, 1)[0].decode()
        if '"aggregate_sequence"' in line:
            sent.append(int(json.loads(line)["aggregate_sequence"]))
    return sent, line


def test_control_a_service_whose_store_stays_is_never_found_unready():
    with Server() as server:
        server.until(lambda: server.status("/readyz").status == 200)
        assert {server.status("/readyz").status for _ in range(200)} == {200}


try:
    tap.run(globals())
finally:
    if PRIVATE:
        PRIVATE.close()
