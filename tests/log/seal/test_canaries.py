# seal: no sealed value reaches a table file, the WAL, a dump, a log line, a metric or a span.
"""TRILHA_CANARIES is the number of sealed values. Each place has a control: a value that the same search must find there."""
import json
import os
import pathlib
import re
import signal
import subprocess
import sys
import urllib.request
import uuid

from support import program, tap, wait_until
from support.collector import Collector
from support.restores import Scene
from support.sealed_log import Log, schema, sealed
from support.server import KIND

CANARIES = int(os.environ.get("TRILHA_CANARIES", "300"))
CHUNK = 20000  # events of one publisher
CONSUMED = 50  # these go to a handler program; the others have the type `bulk`, and a replay opens them
SERVE = """serve: {status: {port: 0}}
keyring: file:keys
erasure_ledger: keys.erasures
consumers:
  - {colony: COLONY, types: [demand], from: start, batch: 1000, command: [PYTHON, handler.py]}
"""
# Writes a byte for each canary that it receives.
HANDLER = """import json, sys
with open("served", "ab", buffering=0) as served:
    for line in sys.stdin:
        served.write(b"." * line.count("CANARY"))
        print("ok", json.loads(line)["sequence_number"], flush=True)
"""


class Search:
    def __init__(self):
        self.canary, self.control = (f"{name}{uuid.uuid4().hex[:8]}" for name in ("canary", "control"))
        self.found = {}

    def add(self, place, content):
        data = content if isinstance(content, bytes) else content.encode()
        self.found.setdefault(place, set()).update(word for word in (self.canary, self.control) if word.encode() in data)

    def add_files(self, place, paths):
        for path in paths:
            try:
                self.add(place, path.read_bytes())
            except (FileNotFoundError, IsADirectoryError):  # a WAL segment was recycled
                continue

    def add_exports(self, collector):
        while collector.requests:
            path, _, body = collector.requests.pop()
            self.add({"/v1/traces": "spans", "/v1/metrics": "exported metrics"}[path], json.dumps(body))


def add_database(search, log):
    if KIND == "sqlite":
        search.add_files("table files", log.folder.path.glob("app.db*"))
        log.run("backup", "copy.db")
        search.add_files("dump", [log.folder.path / "copy.db"])
        return
    log.db.sql("CHECKPOINT")
    [(data, oid)] = log.db.sql("SELECT current_setting('data_directory'), oid FROM pg_database WHERE datname = current_database()")
    search.add_files("table files", pathlib.Path(data, "base", oid).iterdir())
    search.add("dump", subprocess.run(["pg_dump", log.db.url], stdout=subprocess.PIPE, timeout=program.TIMEOUT_S, check=True).stdout)


def add_wal(search, log):
    if KIND == "sqlite":
        search.add_files("WAL", log.folder.path.glob("app.db-wal"))
    else:
        [(data,)] = log.db.sql("SELECT current_setting('data_directory')")
        search.add_files("WAL", pathlib.Path(data, "pg_wal").iterdir())


def test_no_canary_reaches_a_file_a_dump_a_log_line_a_metric_or_a_span():
    search, count = Search(), CANARIES // 3
    canary, control = search.canary, search.control
    with Scene() as scene, Collector() as collector:
        log = Log(scene, schema(text={"type": "string", **sealed()}))
        log.grant(control)
        bulk = {**json.loads((scene.folder.path / "demand.json").read_text()), "tipo": "bulk"}
        log.run("registry", "apply", scene.folder.write("bulk.json", json.dumps(bulk)))
        log.run("subject", "grant", "open", "--type", "bulk", "--reason", "test")
        exporting = {"OTEL_EXPORTER_OTLP_ENDPOINT": collector.endpoint, "TRILHA_TELEMETRY_OTLP_QUEUE_MAX": "65536",
                     "TRILHA_TELEMETRY_OTLP_TIMEOUT_MS": "120000", "TRILHA_TELEMETRY_OTLP_FLUSH_MS": "120000"}
        scene.folder.write("serve.yaml", SERVE.replace("COLONY", control).replace("PYTHON", json.dumps(sys.executable)))
        scene.folder.write("handler.py", HANDLER.replace("CANARY", canary))
        served = scene.folder.path / "served"
        served.touch()
        server = log.db.start("serve", "--config", "serve.yaml", "--verbose", stderr="serve.log", **exporting)
        try:
            [port] = re.findall(r"port (\d+)", program.read_lines(server, 1)[0].decode())

            def publish(numbers, status=0, **more):
                lines = "".join(json.dumps({"tipo": "demand" if n < CONSUMED else "bulk", "origem": control, "payload": {
                    "who": f"{canary}-{n // 2}", "text": f"{canary} {n}", "address": {"at": canary}, "kind": control, **more}}) + "\n" for n in numbers)
                done = log.run("publish", "--ndjson", "--verbose", stdin=lines, status=status, **exporting)
                search.add("log lines", done.err)

            for start in range(0, count, CHUNK):
                publish(range(start, min(start + CHUNK, count)))
                add_wal(search, log)
                search.add_exports(collector)
            publish([0], status=1, text=[canary])
            wait_until(lambda: server.poll() is not None or served.stat().st_size >= 3 * CONSUMED, "the consumer has its events")
            assert served.stat().st_size == 3 * CONSUMED
            with urllib.request.urlopen(f"http://127.0.0.1:{port}/metrics", timeout=program.TIMEOUT_S) as answer:
                search.add("scraped metrics", answer.read())
        finally:
            server.send_signal(signal.SIGTERM)
            server.communicate(timeout=program.TIMEOUT_S)
        search.add_files("log lines", [scene.folder.path / "serve.log"])

        # A handler that quotes its event when it fails. The masked text goes to the dead letter, a diagnostic and a span.
        failed = log.run("consume", "--colony", "open", "--type", "demand", "--from", str(CONSUMED - 1), "--once", "--verbose", "--each",
                         "--shell", "cat >&2; exit 1", **exporting)
        # The handler's own standard error is passed through, so its lines are left out.
        search.add("log lines", re.sub(r'(?m)^\{"sequence_number".*$', "", failed.err))
        assert "event.handler_failed" in failed.err
        assert log.letters() and canary not in str(log.letters()), log.letters()
        search.add("log lines", log.erase(f"{canary}-0", "--verbose", **exporting).err)
        replayed = log.run("events", "replay", "--colony", "open", "--verbose", **exporting)
        assert replayed.out.count(canary) == 3 * (count - 2)
        search.add("log lines", replayed.err)
        search.add_exports(collector)
        add_database(search, log)
        assert canary not in (scene.folder.path / "keys.erasures").read_text()
    places = ("table files", "WAL", "dump", "log lines", "spans", "exported metrics", "scraped metrics")
    assert search.found == {place: {control} for place in places}, search.found


if __name__ == "__main__":
    tap.run(globals())
