# archive: ids that expire, and resolved dead letters that are purged.
"""test_expiry.py PROGRAM TWIN"""
import json
import signal
import subprocess
import sys
import uuid

from support import program, tap, wait_until
from support.archive import KIND, TYPES, Scene, on_postgresql, paused
from support.stores import order, parsed

ALL_TYPES = [word for name in TYPES for word in ("--type", name)]
EXPIRE = ("--ids", "30d")
FAILS_ON_THIRD = """read -r e; printf '%s\\n' "$e" >>handled; case $e in *'"sequence_number":"3"'*) exit 1; esac"""
OLD = "2024-05-01T10:00:00.00Z"


def keys(log):
    """The archived events that the database still knows."""
    numbers = [int(n) for n, in log.sql("SELECT sequence_number FROM {core}archived_event ORDER BY 1")]
    if KIND == "partitioned":
        assert log.sql("SELECT event_id FROM core.event_key ORDER BY 1") == log.sql("SELECT event_id FROM core.event_position ORDER BY 1")
    return numbers


def ends(log):
    parts = log.parts()
    return sorted({int(parts[0]["first_sequence"]), *(int(part["last_sequence"]) for part in parts)})


def publish(log, *events, status=0):
    return parsed(log.run("publish", "--ndjson", "--json", stdin="".join(json.dumps(event) + "\n" for event in events), status=status).out)


def store_long_ago(log, **columns):
    values = {"tipo": "pedido.criado", "origem": "loja", "payload": "{}", "criado_em": OLD, "timestamp": OLD, **columns}
    log.sql(f"INSERT INTO {{core}}event_log ({', '.join(values)}) VALUES {tuple(values.values())}")


def count(log):
    return len(log.replay().splitlines())


def test_every_read_equals_that_of_an_untouched_twin():
    with Scene((300, 8400, 200, 100)) as s:
        twin = s.copy()
        done = subprocess.run([sys.argv[2], s.log.url, twin.url, str(s.folder.path / "cold"), "30", "expire"], env=program.environment(),
                              capture_output=True, text=True, timeout=program.TIMEOUT_S * 3, check=False)
        assert done.returncode == 0, done.stdout + done.stderr
        assert keys(s.log) == ends(s.log)


def test_ids_expire_only_on_request_and_come_back_with_a_restore():
    with Scene() as s:
        before, rows = s.log.replay(), s.log.rows()
        s.log.archive()
        assert "at least 7 days" in s.log.archive("--ids", "6d", status=2).err
        assert "archived ids to expire: 75" in s.log.run("archive", "run", "--to", "cold", *EXPIRE).out and len(keys(s.log)) == 75
        assert "expired" not in s.log.archive("--ids", "36500d").out and len(keys(s.log)) == 75
        for step in ("archive.expire.fingerprinted=fail:2", "archive.expire.swept_some=fail"):
            s.log.archive(*EXPIRE, status=1, TRILHA_FAULT=step)
            assert s.log.replay() == before
        s.folder.write("trilha.yaml", "archive: {to: cold, ids_days: 30}\n")
        assert "recognised if its event was stored after 2024-03-15T10:00:00.75" in s.log.archive(to=None).out
        assert keys(s.log) == ends(s.log) and s.log.replay() == before
        assert json.loads(s.log.run("log", "status", "--json").out)["archive"]["ids_expired_to"] == rows[74][0]
        assert json.loads(s.log.run("events", "show", str(uuid.UUID(int=40)), "--json").out)["sequence_number"] == rows[39][0]
        assert "give the whole id" in s.log.run("events", "show", "00000000…00000028", status=1).err
        s.log.run("archive", "verify")
        s.log.run("archive", "restore", "--all", "--yes")
        assert s.log.rows() == rows and s.log.number("SELECT count(*) FROM {core}archive_fingerprint") == 0

        s.log.publish(1)
        s.log.archive("--before", "2024-03-01", to=None)
        [file] = s.files("0*31-*.parquet") + s.files("0*36-*.parquet")
        whole = file.read_bytes()
        file.unlink()
        assert "ARCHIVE_MISSING" in s.log.run("events", "show", str(uuid.UUID(int=40)), status=1).err
        assert "ARCHIVE" not in s.log.run("events", "show", str(uuid.UUID(int=999)), status=1).err, "an unknown id reads no file"
        file.write_bytes(whole)


def test_recovering_takes_no_expired_event_for_lacking():
    with Scene((6, 6)) as s:
        s.log.archive("--before", "2024-01-15T10:00:00.04Z")
        s.log.run("archive", "restore", "--all", "--yes")
        s.log.archive(*EXPIRE)
        assert len(s.files()) == 3 and "no event that the log lacks" in s.log.run("archive", "recover", "--yes").out and count(s.log) == 15


def test_consumers_get_every_event_once_and_dead_letters_keep_theirs():
    with Scene((8, 4)) as s:
        everything = [int(row[0]) for row in s.log.rows()]
        assert s.log.consume("early", *ALL_TYPES, handler=FAILS_ON_THIRD) == everything
        s.log.consume("behind", *ALL_TYPES)
        for name in TYPES:
            s.log.run("consumers", "repair", "--colony", "behind", "--type", name, "--after", "5", "--reason", "test")
        letters = s.log.run("dlq", "list", "--json").out
        assert "until the colony behind has handled" in s.log.archive(*EXPIRE).err and len(keys(s.log)) == 12
        assert s.log.consume("behind", *ALL_TYPES) == everything[5:]
        s.log.archive(*EXPIRE)
        assert keys(s.log) == sorted([3, *ends(s.log)]) and s.log.run("dlq", "list", "--json").out == letters
        assert s.log.consume("early", *ALL_TYPES) == []

        moved = ("consumers", "move", "--colony", "behind", "--type", TYPES[0], "--after", "2", "--reason", "test")
        again = [int(event["sequence_number"]) for event in parsed(s.log.replay()) if event["tipo"] == TYPES[0] and int(event["sequence_number"]) > 2]
        assert f'"repeated":{len(again)}' in s.log.run(*moved, "--json", "--dry-run").out
        s.log.run(*moved)
        assert "behind has yet to handle archived events" in s.log.run("doctor", status=1).out
        assert s.log.consume("new", *ALL_TYPES, handler=FAILS_ON_THIRD.replace('"3"', '"4"')) == everything
        assert sorted(s.log.consume("parallel", *ALL_TYPES, "--concurrency", "3")) == everything
        assert s.log.consume("behind", *ALL_TYPES) == again
        s.log.archive(*EXPIRE)
        assert keys(s.log) == sorted([3, 4, *ends(s.log)])
        s.log.run("dlq", "reprocess", "--colony", "early", "--each", "--shell", "cat >retried")
        assert '"sequence_number":"3"' in (s.folder.path / "retried").read_text()

        s.log.run("consumers", "move", "--colony", "new", "--type", TYPES[1], "--after", "6", "--reason", "test")
        s.log.run("archive", "restore", "--all", "--yes")
        assert "diverged" not in s.log.run("consumers", "list", "--json").out and s.log.consume("new", "--type", TYPES[1])


def test_a_type_that_later_files_lack_is_still_found():
    with Scene((), today=0) as s:
        for month, types in (("01", (0, 2, 0)), ("02", (0, 1, 0)), ("03", (0, 0, 0))):
            for each in types:
                store_long_ago(s.log, event_id=str(uuid.uuid4()), tipo=TYPES[each], criado_em=OLD.replace("-05-", f"-{month}-"))
        s.log.publish(1)
        s.log.archive(*EXPIRE)
        rare = ("--type", TYPES[1], "--type", TYPES[2])
        assert keys(s.log) == [1, 3, 6, 9] and s.log.consume("rare", *rare) == [2, 5]
        s.log.archive(*EXPIRE)
        assert "yet to handle" not in s.log.folder.run("doctor", TRILHA_STORE=s.log.url).out
        s.log.run("consumers", "move", "--colony", "rare", "--type", TYPES[2], "--after", "1", "--reason", "test")
        assert "rare has yet to handle archived events" in s.log.folder.run("doctor", TRILHA_STORE=s.log.url).out
        s.log.run("archive", "restore", "--month", "2024-03", "--yes")
        assert s.log.consume("rare", *rare) == [2]


def test_a_repeated_id_is_recognised_by_its_age_and_otherwise_stops_a_consumer():
    with Scene((), today=0) as s:
        random, timed, last = str(uuid.uuid4()), "018f3400-0000-7000-8000-000000000001", str(uuid.uuid4())
        for each in (str(uuid.uuid4()), random, timed, last):
            store_long_ago(s.log, event_id=each)
        s.log.publish(1)
        s.log.archive(*EXPIRE)
        assert keys(s.log) == [1, 4]
        answers = publish(s.log, {**order(1), "timestamp": OLD}, {**order(2), "event_id": random, "timestamp": OLD}, {**order(3), "event_id": timed},
                          status=1)
        answers += publish(s.log, {**order(3), "event_id": timed, "timestamp": "2024-06-01T10:00:00Z"}, status=1)
        assert all(f"with other content, as sequence {n}," in answer["text"] for n, answer in zip((2, 3, 3), answers[1:], strict=True)), answers
        assert count(s.log) == 6

        [answer] = publish(s.log, {**order(4), "event_id": random})
        assert count(s.log) == 7 and json.loads(s.log.run("events", "show", random, "--json").out)["sequence_number"] == answer["sequence_number"]
        assert "ARCHIVE_ID_REUSED" in s.log.run("archive", "restore", "--all", "--yes", status=1).err
        consume = ("consume", "--colony", "new", "--type", TYPES[0], "--from", "start", "--once", "--each", "--shell", "cat >>handled")
        assert "ARCHIVE_ID_REUSED" in s.log.run(*consume, status=1).err and len((s.folder.path / "handled").read_text().splitlines()) == 1
        s.log.run("consumers", "move", "--colony", "new", "--type", TYPES[0], "--after", "2", "--reason", "test")
        assert len(s.log.consume("new", "--type", TYPES[0])) == 5


def test_an_outbox_cannot_reuse_an_expired_aggregate_sequence():
    with Scene((), today=0) as s:
        s.log.install("log")
        relay = ("worker", "run", "--schema", "billing", "--destination", "log", "--bus", "--once")
        store_long_ago(s.log, event_id=str(uuid.uuid4()))
        store_long_ago(s.log, event_id=str(uuid.uuid4()), origem="billing", tenant_id="acme", aggregate_type="order", aggregate_key="42", aggregate_sequence=2)
        store_long_ago(s.log, event_id=str(uuid.uuid4()))
        s.log.publish(1)
        s.log.archive(*EXPIRE)
        s.log.enqueue("first")
        s.log.run(*relay)
        s.log.sql("UPDATE {core}outbox_progress SET aggregate_sequence = 9")
        s.log.enqueue("reuses 2")
        s.log.folder.run(*relay, TRILHA_STORE=s.log.url)
        assert count(s.log) == 5 and "AGGREGATE_SEQUENCE_REUSED" in str(s.log.sql("SELECT * FROM {p}outbox_lane"))
        s.log.enqueue("first", "second", key="43")
        s.log.folder.run(*relay, TRILHA_STORE=s.log.url)
        assert count(s.log) == 7


def test_the_log_forgets_the_sequences_of_idle_aggregates_only_on_request():
    def age(days):
        column = "relayed_day" if s.log.is_sqlite else "relayed_on"
        s.log.sql(f"UPDATE {{core}}outbox_progress SET {column} = {column} - {days}")

    def kept(settings):
        s.folder.write("trilha.yaml", settings + "\n")
        s.log.archive(to=None)
        return sorted(int(n) for n, in s.log.sql("SELECT aggregate_sequence FROM {core}outbox_progress"))

    with Scene((2,), today=0) as s:
        s.log.install("log")
        relay = ("worker", "run", "--schema", "billing", "--destination", "log", "--bus", "--once")
        s.log.enqueue("a1", key="idle")
        s.log.enqueue("b1", key="42")
        s.log.run(*relay)
        age(100)
        s.log.enqueue("b2", key="42")
        s.log.run(*relay)
        assert kept("archive: {to: cold, ids_days: 30}") == [1, 2]
        source = "\nsources: [{name: billing, store: '%s', schema: billing, restore_days: 31, messages_days: 31, inbox_days: 90}]"
        s.folder.write("trilha.yaml", "archive: {to: cold, sequences_days: 30}" + source % s.log.url)
        assert "restore_days of the source billing" in s.log.archive(to=None, status=2).err
        checked = s.folder.run("config", "check", TRILHA_STORE=s.log.url)
        assert checked.status != 0 and "restore_days of the source billing" in checked.out + checked.err, checked
        assert kept("archive: {to: cold, sequences_days: 101}") == [1, 2]
        assert kept("archive: {to: cold, sequences_days: 31}" + source % "${UNSET_HERE}") == [2]

        s.log.enqueue("a2", key="idle")
        s.log.run(*relay)
        s.log.sql("UPDATE {p}outbox_aggregate SET last_sequence = 1", "DELETE FROM {p}outbox_message WHERE aggregate_sequence = 2",
                  "DELETE FROM {p}outbox_delivery")  # as in a backup that is younger than the period
        s.log.enqueue("reuses 2", key="idle")
        s.log.enqueue("reuses 2 too", key="42")
        s.log.folder.run(*relay, TRILHA_STORE=s.log.url)
        assert s.log.sql("SELECT error_code FROM {p}outbox_lane") == [("AGGREGATE_SEQUENCE_REUSED",)] * 2
        age(100)
        assert kept("archive: {to: cold, sequences_days: 30}") == [2], "one row shows that an outbox has relayed to this log"
        s.folder.write("trilha.yaml", "archive: {to: cold, sequences_days: 6}\n")
        assert "7 to 36500 days" in s.log.archive(to=None, status=2).err


def test_a_tombstone_keeps_its_key():
    with Scene((), today=0) as s:
        for tipo in (TYPES[0], TYPES[0], "trilha.titular_apagado", TYPES[0]):
            store_long_ago(s.log, event_id=str(uuid.uuid4()), tipo=tipo)
        s.log.publish(1)
        s.log.archive(*EXPIRE)
        assert keys(s.log) == [1, 3, 4]


def test_a_foreign_key_to_the_keys_is_an_obstacle():
    with Scene((4,)) as s:
        s.log.archive()
        target = "core.event_key" if KIND == "partitioned" else "{core}archived_event"
        s.log.sql(f"CREATE TABLE note (event_id {'TEXT' if KIND == 'sqlite' else 'uuid'} REFERENCES {target} (event_id) ON DELETE CASCADE)",
                  f"INSERT INTO note VALUES ('{uuid.UUID(int=2)}')")
        assert "ARCHIVE_OBSTACLE" in s.log.archive(*EXPIRE, status=1).err and len(keys(s.log)) == 4 and s.log.number("SELECT count(*) FROM note") == 1
        assert "archiving is refused" not in s.log.folder.run("doctor", TRILHA_STORE=s.log.url).out
        s.folder.write("trilha.yaml", "archive: {to: cold, ids_days: 30}\n")
        assert "archiving is refused" in s.log.run("doctor", status=1).out


@on_postgresql
def test_a_file_without_fingerprints_is_read():
    with Scene((4,)) as s:
        s.log.archive(*EXPIRE)
        s.log.sql("DELETE FROM core.archive_fingerprint")
        s.log.run("events", "show", str(uuid.UUID(int=2)))


@tap.only_if(KIND == "postgresql")
def test_a_sweep_keeps_the_key_of_a_dead_letter_that_is_being_stored():
    with Scene((4, 4)) as s:
        sweep = paused(s, "archive.expire.swept_some", "archive", "run", "--to", "cold", "--yes", *EXPIRE)
        [(number,)] = s.log.sql(f"SELECT sequence_number FROM core.archived_event WHERE event_id = '{uuid.UUID(int=6)}'")
        s.log.sql("BEGIN", f"SELECT core.dead_letter_fail('{uuid.UUID(int=6)}', {number}, 'billing', 'h', 'failed', NULL, 5, NULL, NULL)")
        sweep.send_signal(signal.SIGCONT)
        waits = "SELECT 1 FROM pg_locks WHERE NOT granted AND pg_backend_pid() = ANY (pg_blocking_pids(pid))"
        wait_until(lambda: sweep.poll() is not None or s.log.sql(waits), "the sweep waits or ends")
        s.log.sql("COMMIT")
        sweep.wait(program.TIMEOUT_S)
        s.log.archive(*EXPIRE)
        assert keys(s.log) == sorted([int(number), *ends(s.log)])


def test_only_old_resolved_dead_letters_that_the_cursor_has_passed_are_purged():
    with Scene((8,)) as s:
        s.log.consume("billing", *ALL_TYPES, handler="false")
        s.log.archive(*EXPIRE)
        ids = {int(sequence): number for number, sequence in s.log.sql("SELECT id, sequence_number FROM {core}dead_letter_queue")}
        s.log.run("dlq", "dismiss", *(ids[n] for n in range(2, 8)), "--reason", "test")
        s.log.sql(f"UPDATE {{core}}dead_letter_queue SET resolvido_em = '{OLD}', ultima_tentativa = '{OLD}' WHERE sequence_number <> 4")
        for name in TYPES:
            s.log.run("consumers", "repair", "--colony", "billing", "--type", name, "--after", "5", "--reason", "test")
        assert "to delete: 3" in s.log.run("dlq", "purge", "--resolved", "30d").out
        assert json.loads(s.log.run("dlq", "purge", "--resolved", "30d", "--yes", "--json").out) == {"purged": 3, "dry_run": False}
        left = [int(n) for n, in s.log.sql("SELECT sequence_number FROM {core}dead_letter_queue WHERE sequence_number <= 8 ORDER BY 1")]
        assert left == [1, 4, 6, 7, 8] and s.log.number("SELECT count(*) FROM {core}dead_letter_dismissal") == 3
        assert {6, 7} <= set(s.log.consume("billing", *ALL_TYPES))  # a rewind also delivers dismissed dead letters
        s.log.archive(*EXPIRE)
        assert keys(s.log) == left
        assert s.log.number("SELECT count(*) FROM {core}audit_log WHERE action = 'trilha.dead-letter-queue.purged'") == 1
        for wrong in ((), ("--resolved", "soon"), ("--resolved", "0s")):
            s.log.run("dlq", "purge", "--yes", *wrong, status=2)


tap.run(globals())
