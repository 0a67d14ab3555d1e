# archive: how much of the archive a read downloads, counted at the bucket.
import contextlib
import datetime
import functools
import json
import random
import uuid

from mock_bucket import Bucket
from support import pinned_python, tap
from support.archive import Log
from support.server import Server

pinned_python.activate()
resources = contextlib.ExitStack()
COLUMNS = "event_id, tipo, versao_schema, timestamp, origem, payload, criado_em, tenant_id, aggregate_type, aggregate_key, aggregate_sequence"


def rows_of(sizes, rare, every):
    """A file for each size. In every row group the values of the event `rare` lie between common ones."""
    dice, n = random.Random(1), 0
    for index, size in enumerate(sizes):
        for _ in range(size):
            n += 1
            at = datetime.datetime(2020, 1 + n % 2 * 4, 1) + datetime.timedelta(seconds=n)
            common = "az"[n % 2] + ".common", "az"[n // 2 % 2], "az"[n // 4 % 2], at.isoformat()
            kind, origin, tenant, at = ("m.rare", "shop", "m", "2020-03-03T12:00:00") if n == rare else common
            kind = "m.spread" if n % every == 1 else kind
            yield (str(uuid.UUID(int=dice.getrandbits(128))), kind, "1.0.0", at + ".00Z", origin, json.dumps({"n": n % 10, "text": dice.randbytes(40).hex()}),
                   f"{2010 + index // 12}-{index % 12 + 1:02}-15T10:00:00.00Z", tenant, "order", f"k{n // 1000}", n)


class Archive:
    def __init__(self, sizes, rare, every=1):
        self.server, self.bucket, self.rare, self.events = resources.enter_context(Server()), resources.enter_context(Bucket()), rare, sum(sizes)
        folder = self.server.store
        self.log = Log(folder, self.server.database.url if self.server.database else "sqlite:trilha.db")
        self.rows = list(rows_of(sizes, rare, every))
        self.log.sql(f"INSERT INTO {{core}}event_log ({COLUMNS}) VALUES " + ", ".join(map(str, self.rows)))
        self.log.publish(1)
        folder.write("trilha.yaml", (folder.path / "trilha.yaml").read_text() + self.bucket.section())
        self.log.archive(to=None)
        assert self.server.reload()
        self.size = sum(len(self.bucket.objects[key]) for key in self.bucket.files())

    def measure(self, read):
        """The answer to a route or a command, and the share of the archive that was downloaded for it."""
        self.bucket.reads.clear()
        answer = self.server.get(read).json() if read.startswith("/") else self.log.run(*read.split(), "--json").out
        share = sum(size for _, _, size in self.bucket.reads) / self.size
        print(f"# {share:6.2%} of {self.size} bytes in {len(self.bucket.reads)} requests: {read}")
        return answer if read.startswith("/") else [json.loads(line) for line in answer.splitlines()], share

    def found(self, read):
        answer, share = self.measure(read)
        page = answer if read.startswith("/") else answer[0] if answer and "linhas" in answer[0] else {"linhas": answer}
        return [int(event["sequence_number"]) for event in page["linhas" if "linhas" in page else "items"]], share


@functools.cache
def large_files():
    return Archive((8192 * 2 + 100, 300), rare=8192 * 2 + 50, every=5000)


def test_a_selective_read_downloads_at_most_a_tenth():
    day = "--from 2020-03-03 --to 2020-03-04"
    for archive in (Archive((3,) * 100, rare=152), large_files()):
        rare = [archive.rare]
        for read, expected in (("events list --origin shop --limit 1", rare), ("events list --origin other", []), (f"events list {day}", rare),
                               ("events list --origin shop --newest-first", rare), ("events replay --type m.rare", rare),
                               (f"events list --type m.rare --origin shop {day}", rare), (f"events list --where n={archive.rare % 10} --tenant m", rare),
                               ("events list --where n=7 --tenant absent", []), ("/api/v1/events?tenant=m", rare), ("/api/events?origem=shop", rare),
                               (f"events list --limit 1 --offset {archive.events - 1}", [archive.events])):
            found, share = archive.found(read)
            assert found == expected and share <= 0.1, (read, found, share)


def test_a_rare_type_is_read_alone_and_costs_a_full_replay_no_request():
    archive = large_files()
    for read in ("events replay --type m.spread", "events list --type m.spread", "events list --type m.spread --where n=1"):
        found, share = archive.found(read)
        assert found == [1, 5001, 10001, 15001] and share <= 0.1 and len(archive.bucket.reads) == 1 + 4, (read, found, share)
    assert archive.found("events replay")[0] == list(range(1, archive.events + 2)) and len(archive.bucket.reads) == 2 + 4, "two footers, four batches"


def test_a_changed_summary_hides_no_event():
    archive = large_files()
    [(summary,), (other,)] = archive.log.sql("SELECT summary FROM {core}archive_part ORDER BY first_sequence")
    for wrong in (other, "?" * 20 + summary[20:], summary.replace(":shop", ":shoq"), summary[:-30], summary):
        archive.log.sql(f"UPDATE {{core}}archive_part SET summary = '{wrong}' WHERE first_sequence = 1")
        assert archive.found("events list --origin shop")[0] == archive.found("/api/v1/events?tenant=m")[0] == [archive.rare], wrong


def chunks_of(archive, *columns):
    """File, offset and size of these columns' chunks, as another reader of Parquet finds them."""
    try:
        import pyarrow.parquet
    except ImportError:
        tap.skip("pyarrow is not installed: run tools/install-tools test")
    for key in archive.bucket.files():
        metadata = pyarrow.parquet.read_metadata(pyarrow.BufferReader(archive.bucket.objects[key]))
        for group in map(metadata.row_group, range(metadata.num_row_groups)):
            yield from ((key, c.data_page_offset, c.total_compressed_size) for c in map(group.column, range(group.num_columns)) if c.path_in_schema in columns)


def test_a_count_is_exact_and_reads_no_payload():
    archive = large_files()
    payloads = list(chunks_of(archive, "payload"))
    for words, matches in (("--origin a", lambda n, row: row[4] == "a"), ("--origin a --type z.common", lambda n, row: (row[1], row[4]) == ("z.common", "a")),
                           ("--origin z --from-sequence 70 --to-sequence 9000", lambda n, row: row[4] == "z" and 70 <= n <= 9000),
                           ("--from 2020-01-01T01:00:00Z --to 2020-05-01T03:00:00Z", lambda n, row: "2020-01-01T01" <= row[3] <= "2020-05-01T03:00:00.00Z")):
        expected = [n for n, row in enumerate(archive.rows, 1) if matches(n, row)]
        [page], share = archive.measure(f"events list {words} --offset 100000")
        assert page["total"] == len(expected) and share <= 0.1, (words, page)
        assert not [read for read in archive.bucket.reads for key, at, size in payloads if read[0] == key and read[1] < at + size and at < read[1] + read[2]]
        for offset in (0, len(expected) // 2, len(expected) - 2):
            [page], _ = archive.measure(f"events list {words} --offset {offset} --limit 2")
            assert ([int(event["sequence_number"]) for event in page["linhas"]], page["total"]) == (expected[offset:offset + 2], len(expected))


def test_a_column_that_is_read_alone_is_verified():
    archive = large_files()
    key, at, size = list(chunks_of(archive, "timestamp"))[1]  # the first row group is one rare event
    sound = archive.bucket.objects[key]
    archive.bucket.objects[key] = sound[:at + size - 1] + bytes([sound[at + size - 1] ^ 1]) + sound[at + size:]
    try:
        refused = archive.log.run("events", "list", "--from", "2020-01-01T01:00:00Z", "--offset", "100000", status=1).err
        assert "ARCHIVE_DAMAGED" in refused and "SHA-256" in refused and archive.bucket.reads[-1] == (key, at, size), refused
    finally:
        archive.bucket.objects[key] = sound


with resources:
    tap.run(globals())
