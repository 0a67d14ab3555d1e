# failover: every kind of process follows the primary of a real streaming pair, without a restart.
"""One set of processes lives through all the failovers. Server a is reached through a forwarder, server b directly.
Arguments: the program, and the application built from service.c."""
import functools
import itertools
import os
import re
import socket
import subprocess
import sys
import time
import urllib.error
import urllib.request

from support import postgres, program, tap, wait_until
from support.forwarder import Forwarder
from support.pair import CLEANUP, Pair
from support.postgres_store import PostgresStore
from support.stores import CORRELATION

SERVICE = os.path.abspath(sys.argv[2])
PROMISE_S = 30
HTTP = urllib.request.build_opener(urllib.request.ProxyHandler({}))


class Scene:
    def __init__(self):
        self.pair = Pair()
        self.forwarder = Forwarder(self.pair.port("a"))
        self.url = self.pair.url(f"127.0.0.1:{self.forwarder.port},127.0.0.1:{self.pair.port('b')}")
        strict = self.url + "?target_session_attrs=read-write"
        self.store = CLEANUP.enter_context(PostgresStore(self.url))
        for words in (("outbox", "install", "-S", "billing"), ("outbox", "route", "*", "stdout", "-S", "billing"),
                      ("outbox", "route", "*", "reaction", "-S", "billing"), ("token", "issue", "dev.pem")):
            outcome = self.store.run(*words)
            assert outcome.status == 0, outcome
        self.pair.sql("CREATE TABLE effect (key text)")
        self.store.write("trilha.yaml", "serve: {api: {port: 0, allow: [127.0.0.0/8]}, status: {port: 0}, access: {keys: [dev.pem.pub]}}\n")
        self.processes, self.markers, self.acknowledged = {}, itertools.count(), set()
        self.start("tail", program.PROGRAM, "events", "tail", "--from-start", "--store", self.url)
        self.start("strict tail", program.PROGRAM, "events", "tail", "--from-start", "--store", strict)
        self.start("consumer", program.PROGRAM, "consume", "-c", "D-4", "-t", "pedido.criado", "--from", "start", "--store", self.url,
                   "--each", "--shell", "cat >> consumer.out")
        self.start("worker", program.PROGRAM, "worker", "run", "-S", "billing", "-d", "stdout", "--stdout", "--store", self.url)
        self.start("serve", program.PROGRAM, "serve", "--store", self.url)
        self.start("reaction", SERVICE, "react", self.url)
        self.start("publisher", SERVICE, "publish", self.url)
        self.start("strict publisher", SERVICE, "publish", strict)
        wait_until(lambda: len(re.findall(r"port (\d+)", self.output("serve"))) == 2, "serve listens")
        self.status_port = re.findall(r"port (\d+)", self.output("serve"))[1]
        self.expect_all_working(time.monotonic() + program.TIMEOUT_S)

    def start(self, name, *words):
        with open(self.store.path / f"{name}.out", "ab") as out, open(self.store.path / f"{name}.err", "ab") as err:
            process = subprocess.Popen(words, stdin=subprocess.PIPE, stdout=out, stderr=err, cwd=self.store.path,
                                       env=program.environment(), bufsize=0)
        self.processes[name] = process
        CLEANUP.callback(process.wait)
        CLEANUP.callback(process.kill)

    def output(self, name, stream="out"):
        assert self.processes[name].poll() is None, f"{name} ended: {(self.store.path / f'{name}.err').read_text()}"
        return (self.store.path / f"{name}.{stream}").read_text()

    def publish(self, name):
        """One attempt. Returns the answer and the event's marker."""
        marker, answers = f"<{next(self.markers)}>", self.output(name).count("\n")
        self.processes[name].stdin.write(marker.encode() + b"\n")
        wait_until(lambda: self.output(name).count("\n") > answers, f"{name} answers")
        answer = self.output(name).split()[-1]
        if answer == "ok":
            self.acknowledged.add(marker)
        return answer, marker

    def enqueue(self, key):
        self.pair.sql(f"SELECT billing.outbox_enqueue('acme', 'nota', '{key}', 'nota.emitida', '1.0.0', '{{}}', 'billing', '{CORRELATION}')")

    def is_ready(self):
        try:
            with HTTP.open(f"http://127.0.0.1:{self.status_port}/readyz", timeout=program.TIMEOUT_S):
                return True
        except urllib.error.HTTPError as error:
            assert error.code == 503
            return False

    def expect_all_working(self, end):
        key = f"<{next(self.markers)}>"
        self.enqueue(key)
        for name in ("publisher", "strict publisher"):
            wait_until(lambda name=name: self.publish(name)[0] == "ok", name, end - time.monotonic())
        stored = {row[0] for row in self.pair.sql("SELECT payload->>'pedido' FROM core.event_log")}
        assert self.acknowledged <= stored, "an acknowledged event is not on the primary"
        for name in ("tail", "strict tail", "consumer"):
            wait_until(lambda name=name: all(marker in self.output(name) for marker in self.acknowledged), name, end - time.monotonic())
        wait_until(lambda: key in self.output("worker"), "worker", end - time.monotonic())
        wait_until(lambda: self.pair.sql(f"SELECT count(*) FROM effect WHERE key = '{key}'") == [("1",)], "reaction", end - time.monotonic())
        wait_until(self.is_ready, "/readyz", end - time.monotonic())
        listeners = "SELECT count(*) FROM pg_locks WHERE locktype = 'advisory' AND classid = 1953655148 AND objid = 1 AND mode = 'ShareLock'"
        wait_until(lambda: int(self.pair.sql(listeners)[0][0]) >= 3, "the followers' LISTEN connections", end - time.monotonic())

    def fail_over(self):
        """Call it once the primary is out of service."""
        began = time.monotonic()
        wait_until(lambda: not self.is_ready(), "/readyz is false without a primary", began + PROMISE_S)
        unready = time.monotonic()
        postgres.disconnect(self.pair.direct(self.pair.primary))
        self.pair.do("promote", self.pair.standby)
        self.pair.primary, self.pair.standby = self.pair.standby, self.pair.primary
        promoted = time.monotonic()
        self.expect_all_working(promoted + PROMISE_S)
        print(f"# unready {unready - began:.1f} s after the fault; all moved {time.monotonic() - promoted:.1f} s after the promotion")

    def rejoin(self):
        self.pair.do("rejoin", self.pair.standby)


@functools.cache
def shared_scene():
    return Scene()


def test_a_silent_first_host_costs_only_its_own_deadline():
    scene = shared_scene()
    with socket.create_server(("127.0.0.1", 0)) as silent:
        hosts = f"127.0.0.1:{silent.getsockname()[1]},127.0.0.1:{scene.pair.port(scene.pair.primary)}"
        outcome = scene.store.run("events", "list", "--store", scene.pair.url(hosts) + "?connect_timeout=3")
        assert outcome.status == 0, outcome
        silent.settimeout(0)
        silent.accept()[0].close()  # it was tried


def test_a_silent_address_of_a_name_costs_only_its_own_deadline():
    scene = shared_scene()
    port = scene.pair.port(scene.pair.primary)
    with socket.create_server(("127.0.0.2", port)) as silent:
        done = subprocess.run([SERVICE, "publish", scene.pair.url(f"two-addresses.test:{port}")], input="P-1\n", capture_output=True,
                              text=True, env=program.environment(), timeout=program.TIMEOUT_S, check=False)
        assert (done.returncode, done.stdout) == (0, "ok\n"), done
        silent.settimeout(0)
        silent.accept()[0].close()


def test_the_primary_is_chosen_unless_the_url_asks_for_a_standby_or_names_only_standbys():
    scene = shared_scene()
    standby, primary = (f"127.0.0.1:{scene.pair.port(node)}" for node in (scene.pair.standby, scene.pair.primary))
    for hosts, query, writes in ((f"{standby},{primary}", "", True), (f"{standby},{standby}", "", False),
                                 (f"{standby},{primary}", "?target_session_attrs=any", False),
                                 (f"{primary},{standby}", "?target_session_attrs=prefer-standby", False),
                                 (f"{primary},{primary}", "?target_session_attrs=prefer-standby", True)):
        url = scene.pair.url(hosts) + query
        assert scene.store.run("events", "list", "--store", url).status == 0, url
        outcome = scene.store.run("outbox", "route", "other.*", "stdout", "-S", "billing", "--store", url)
        assert (outcome.status == 0) == writes, (url, outcome)
    outcome = scene.store.run("events", "list", "--store", scene.pair.url(f"{standby},{primary}") + "?dbname=absent")
    assert outcome.status == 4 and f"@{standby},{primary}/absent" in outcome.err, outcome


def test_all_move_when_a_proxy_in_front_of_the_primary_passes_nothing():
    scene = shared_scene()
    scene.start("idle publisher", SERVICE, "publish", scene.url)
    assert scene.publish("idle publisher")[0] == "ok"
    before, end = set(scene.forwarder.clients), time.monotonic() + 2 * PROMISE_S
    scene.forwarder.passes = False
    scene.fail_over()
    wait_until(lambda: all(client.fileno() < 0 for client in before), "every connection has left the old primary", end - time.monotonic())
    assert scene.publish("idle publisher")[0] == "ok", "an idle handle notices by itself"
    assert "postgres.primary_changed" in scene.output("serve", "err")
    scene.rejoin()
    scene.forwarder.passes = True


def test_all_move_when_the_primary_is_killed():
    scene = shared_scene()
    scene.pair.do("kill", scene.pair.primary)
    assert scene.publish("publisher")[0] != "ok"
    scene.fail_over()
    scene.rejoin()


def test_all_move_when_the_primary_stays_alive_and_read_only():
    scene = shared_scene()
    scene.pair.do("demote", scene.pair.primary)
    wait_until(lambda: scene.publish("publisher")[0] == "STORE_READ_ONLY", "a publish is refused")
    outcome = scene.store.run("outbox", "route", "late.*", "stdout", "-S", "billing")
    assert outcome.status == 4, f"a process that starts now must not write to the demoted server: {outcome}"
    scene.fail_over()
    scene.rejoin()


def test_all_move_when_the_primary_freezes_under_a_running_handler():
    scene = shared_scene()
    scene.enqueue("slow")
    wait_until(lambda: "sleeping" in scene.output("reaction"), "the handler runs")
    scene.pair.do("freeze", scene.pair.primary)
    scene.fail_over()
    scene.pair.do("thaw", scene.pair.standby)  # now two servers accept writes
    scene.pair.sql("SELECT pg_terminate_backend(pid, 60000) FROM pg_stat_activity WHERE application_name = 'trilha'")
    scene.expect_all_working(time.monotonic() + program.TIMEOUT_S)


def test_every_process_ends_cleanly_after_the_failovers():
    scene = shared_scene()
    scene.pair.do("kill", scene.pair.standby)
    for process in scene.processes.values():
        if process.args[0] == SERVICE:
            process.stdin.close()
        else:
            process.terminate()
    for name, process in scene.processes.items():
        status = process.wait(program.TIMEOUT_S)
        assert status == 0, (name, status, (scene.store.path / f"{name}.err").read_text())


if __name__ == "__main__":
    with CLEANUP:
        tap.run(globals())
