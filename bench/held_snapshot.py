#!/usr/bin/env python3
"""A default consumer's cost for the server while another session holds an old snapshot.

    tools/private-postgres run DIR -- bench/held_snapshot.py PROGRAM [EVENTS]

Prints buffers and server CPU time for each event, for the first 1,000 events and for the 1,000 after EVENTS (default 100,000).
The CPU time is that of the server's ended processes, so the server must be local and otherwise idle."""
import json
import os
import pathlib
import subprocess
import sys
import tempfile
import time
import urllib.parse

SAMPLE = 1000
HANDLER = "import sys\nfor line in sys.stdin: print('ok', line.split('\"sequence_number\":\"')[1].split('\"')[0], flush=True)"
TYPE = {"tipo": "order.placed", "versao": "1.0.0", "schema": {"type": "object", "properties": {"n": {"type": "integer", "x-redacao": "manter"}}}}
EVENT = json.dumps({"tipo": "order.placed", "origem": "shop", "payload": {"n": 1}}) + "\n"


def ask(session: subprocess.Popen[str], sql: str) -> str:
    assert session.stdin is not None and session.stdout is not None
    print(sql + ";", file=session.stdin, flush=True)
    return str(session.stdout.readline()).strip()


def connect(url: str) -> subprocess.Popen[str]:
    return subprocess.Popen(["psql", "-XAtq", url], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)


def process_fields(pid: str) -> list[str]:
    """The fields of /proc/PID/stat, from the state on."""
    return pathlib.Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()


def costs(admin: subprocess.Popen[str], database: str) -> tuple[int, float]:
    """Buffers and CPU seconds so far, once only the snapshot's session is left."""
    while ask(admin, f"SELECT count(*) FROM pg_stat_activity WHERE datname = '{database}'") != "1":
        time.sleep(0.05)
    time.sleep(0.2)  # for the postmaster to collect them
    postmaster = process_fields(process_fields(ask(admin, "SELECT pg_backend_pid()"))[1])
    buffers = ask(admin, f"SELECT blks_hit + blks_read FROM pg_stat_database WHERE datname = '{database}'")
    return int(buffers), (int(postmaster[13]) + int(postmaster[14])) / os.sysconf("SC_CLK_TCK")


def main(program: str, events: str = "100000") -> None:
    server, database = os.environ["TRILHA_TEST_POSTGRES_URL"], f"held_snapshot_{os.getpid()}"
    url = urllib.parse.urlparse(server)._replace(path="/" + database).geturl()

    def run(*words: str, stdin: str = "") -> None:
        subprocess.run([program, *words], input=stdin, text=True, check=True, stdout=subprocess.DEVNULL, env={**os.environ, "TRILHA_STORE": url})

    with connect(server) as admin, tempfile.NamedTemporaryFile("w", suffix=".json") as file:
        ask(admin, f"CREATE DATABASE {database}; SELECT 1")
        print(json.dumps(TYPE), file=file, flush=True)
        run("init")
        run("registry", "apply", file.name)
        with connect(url) as snapshot:
            ask(snapshot, "BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1")
            done = 0
            for count in (SAMPLE, int(events) - SAMPLE, SAMPLE):
                run("publish", "--ndjson", stdin=EVENT * count)
                before = costs(admin, database)
                run("consume", "--colony", "stock", "--type", "order.placed", "--from", "start", "--once", "--exec", sys.executable, "-c", HANDLER)
                after = costs(admin, database)
                print(f"events {done + 1} to {done + count}: {(after[0] - before[0]) / count:.0f} buffers, {(after[1] - before[1]) / count * 1e6:.0f} µs")
                done += count
        ask(admin, f"DROP DATABASE {database} WITH (FORCE); SELECT 1")


if __name__ == "__main__":
    main(*sys.argv[1:])
