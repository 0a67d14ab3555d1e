# costs: printing a page of events needs no second copy of it in memory.
"""test_pages.py PROGRAM"""
import json
import pathlib
import re
import sqlite3
import subprocess
import sys
import tempfile
import uuid

from support import program, tap

EVENTS, PAYLOAD_BYTES = 100, 500_000


def test_a_page_of_large_events_is_printed_one_event_at_a_time():
    with tempfile.TemporaryDirectory() as folder:
        store = ["--store", f"sqlite:{folder}/log.db"]
        subprocess.run([sys.argv[1], "init", *store], env=program.environment(), capture_output=True, check=True)
        payload = json.dumps({"text": "x" * PAYLOAD_BYTES})
        with sqlite3.connect(f"{folder}/log.db") as database:
            database.executemany("INSERT INTO core_event_log (event_id, tipo, origem, payload) VALUES (?, 'a.b', 'app', ?)",
                                 [(str(uuid.uuid4()), payload) for _ in range(EVENTS)])
        database.close()
        with subprocess.Popen([sys.argv[1], "events", "list", "--json", *store], env=program.environment(), stdout=subprocess.PIPE) as process:
            start = process.stdout.read((EVENTS - 5) * PAYLOAD_BYTES)  # it then waits to write the rest
            peak_kib = int(re.search(r"VmHWM:\s*(\d+)", pathlib.Path(f"/proc/{process.pid}/status").read_text())[1])
            assert len(json.loads(start + process.stdout.read())["linhas"]) == EVENTS
        assert peak_kib * 1024 < 2 * EVENTS * PAYLOAD_BYTES, peak_kib


tap.run(globals())
