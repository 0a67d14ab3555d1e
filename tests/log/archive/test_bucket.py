# archive: a real MinIO, and other programs that read the files.
import contextlib
import json
import secrets
import socket
import threading

from minio_server import KEY, SECRET, configure, minio, servers
from support import pinned_python, program, tap
from support.archive import Scene
from support.stores import parsed

if __name__ == "__main__":
    pinned_python.activate()


class Cutter(contextlib.ExitStack):
    """A proxy to MinIO that drops each connection after `limit` bytes from the client."""

    def __init__(self, limit):
        super().__init__()
        self.limit, self.cuts, self.listener = limit, 0, self.enter_context(socket.create_server(("127.0.0.1", 0)))
        self.port = self.listener.getsockname()[1]
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self):
        with contextlib.suppress(OSError):
            while True:
                client, server = self.listener.accept()[0], socket.create_connection(("127.0.0.1", minio()))
                threading.Thread(target=self.copy, args=(client, server, self.limit), daemon=True).start()
                threading.Thread(target=self.copy, args=(server, client, 1 << 30), daemon=True).start()

    def copy(self, source, target, left):
        with contextlib.suppress(OSError):
            while left > 0 and (data := source.recv(min(left, 4096))):
                target.sendall(data)
                left -= len(data)
        self.cuts += left == 0
        for end in (source, target):
            with contextlib.suppress(OSError):
                end.shutdown(socket.SHUT_RDWR)


def test_a_bucket_holds_the_archive_and_its_faults_lose_nothing():
    port, prefix = minio(), f"s3://events/{secrets.token_hex(4)}/env=Log_1+@"
    with Scene((300, 20)) as s, Cutter(6000) as cutter:
        before, rows = s.log.replay(), s.log.rows()
        for settings, status, text in (((port, prefix, "wrong-secret"), 1, "SignatureDoesNotMatch"), ((port, "s3://absent"), 4, "NoSuchBucket"),
                                       ((cutter.port, prefix), 4, "ARCHIVE_UNAVAILABLE")):
            configure(s, *settings)
            said = s.log.archive(to=None, status=status).err
            assert text in said and settings[1] + "/" in said and SECRET not in said and "wrong-secret" not in said, said
            assert s.log.rows() == rows
        assert cutter.cuts > 0
        configure(s, port, prefix)
        s.log.archive(to=None)
        assert s.log.rows() == rows[320:] and s.log.replay() == before
        s.log.run("archive", "verify")
        assert s.log.consume("new", "--type", "pedido.raro") == [int(row[0]) for row in rows if row[2] == "pedido.raro"] != []

        cutter.limit = 10
        configure(s, cutter.port, prefix)
        failed = s.log.run("events", "replay", "--json", status=4)
        assert prefix + "/2024-01/" in failed.err and not failed.out
        (s.folder.path / "trilha.yaml").unlink()
        assert "no credentials" in s.log.run("events", "replay", status=1, AWS_ACCESS_KEY_ID=KEY, AWS_SECRET_ACCESS_KEY=SECRET).err
        configure(s, port, prefix)
        s.log.run("archive", "restore", "--all", "--yes")
        assert s.log.rows() == rows


def test_a_restored_backup_takes_back_the_events_of_a_bucket():
    with Scene((3,)) as s:
        configure(s, minio(), f"s3://events/{secrets.token_hex(4)}/env=prod")
        backup = s.copy()
        s.log.publish(4)
        before = s.log.replay().splitlines()
        s.log.archive("--before", "2999-01-01", to=None)
        assert "3 events" in backup.run("restore", "begin", "--reason", "test").out
        backup.run("archive", "recover", "--yes")
        backup.run("archive", "adopt", "--take-over", "--yes")
        backup.archive(to=None)
        assert backup.replay().splitlines() == before[:-1] and "ARCHIVE_NOT_OWNER" in s.log.archive(to=None, status=1).err


def test_doctor_and_reconcile_use_the_credentials_of_the_bucket():
    with Scene((3,)) as s:
        configure(s, minio(), f"s3://events/{secrets.token_hex(4)}")
        s.log.archive(to=None)
        s.log.run("keyring", "add", "keys", "--kid", "k1")
        s.log.run("doctor", TRILHA_KEYRING="file:keys")
        s.log.run("outbox", "install", "--schema", "billing")
        s.log.run("outbox", "route", "*", "log", "--schema", "billing")
        s.log.run("restore", "reconcile", "--schema", "billing", "--destination", "log", "--log", s.log.url, "--origin", "loja", "--since", "2020-01-01")


def plain(value):
    """A cell as Trilha's JSON has it."""
    return value.strftime("%Y-%m-%dT%H:%M:%S.%f").rstrip("0").rstrip(".") + "Z" if hasattr(value, "strftime") else str(value)


def test_pyarrow_and_duckdb_read_the_files():
    try:
        import duckdb
        import pyarrow.parquet
    except ImportError:
        tap.skip("pyarrow and DuckDB are not installed: run tools/install-tools test")
    with Scene((8300, 20)) as s:
        events = parsed(s.log.replay())[:8320]
        s.log.archive()
        cells = pyarrow.parquet.read_table(s.folder.path / "cold", partitioning=None).to_pylist()
        assert len(cells) == len(events) and all(isinstance(row["event_id"], str) for row in cells)
        for event, row in zip(events, cells, strict=True):
            assert json.loads(row.pop("payload")) == event["payload"] and row.pop("digest") is None and row.pop("sealed") is None
            assert {name: plain(value) for name, value in row.items() if value is not None} == \
                   {name: str(event[name]) for name in row if event.get(name) is not None}
        metadata = pyarrow.parquet.read_metadata(s.files()[0])
        statistics = metadata.row_group(1).column(0).statistics
        assert (metadata.row_group(0).column(7).compression, statistics.min, statistics.max) == ("ZSTD", 8193, 8300)
        database = duckdb.connect(config={"autoinstall_known_extensions": False, "threads": 1})
        found = database.execute("SELECT event_id::text, (payload ->> 'total')::int FROM read_parquet(?) WHERE tipo = 'pedido.raro' AND tenant_id = 'acme' "
                                 "AND timestamp >= '2024-01-10 00:00:00+00' ORDER BY sequence_number", [f"{s.folder.path}/cold/*/*.parquet"]).fetchall()
        assert found == [(event["event_id"], event["payload"]["total"]) for event in events
                         if (event["tipo"], event.get("tenant_id")) == ("pedido.raro", "acme") and event["timestamp"] >= "2024-01-10"] != []
        # A file of format 1, whose ids have the type UUID, as the first and as the last file of the folder.
        [old] = (program.ROOT / "tests/release/0.2.0/sqlite.files").rglob("*.parquet")
        ids = "SELECT event_id::text, correlacao_id::text FROM read_parquet(?)"
        pattern = f"{s.folder.path}/cold/*/*.parquet"
        expected = set(database.execute(ids, [str(old)]).fetchall()) | {(event["event_id"], event.get("correlacao_id")) for event in events}
        for month in ("2000-01", "2999-01"):
            copy = s.folder.write(f"cold/{month}/{old.name}", old.read_bytes())
            assert set(database.execute(ids, [pattern]).fetchall()) == expected
            (s.folder.path / copy).unlink()


def test_the_query_of_the_manual_counts_an_event_in_two_files_once():
    try:
        import duckdb
    except ImportError:
        tap.skip("DuckDB is not installed: run tools/install-tools test")
    query = (program.ROOT / "docs/event-log/archive.md").read_text().split("```duckdb")[1].split("```")[0]
    with Scene((10,)) as s:
        s.log.archive("--before", "2024-01-15T10:00:00.05Z")
        s.log.run("archive", "restore", "--all", "--yes")
        s.log.archive()
        query = query.replace("cold/", f"{s.folder.path}/cold/").replace("'canal' = 'web'", "'total' IS NOT NULL")
        counts = duckdb.connect(config={"autoinstall_known_extensions": False, "threads": 1}).execute(query).fetchall()
        assert len(s.files()) == 2 and sum(count for _, count in counts) == 10


if __name__ == "__main__":
    with servers:
        tap.run(globals())
