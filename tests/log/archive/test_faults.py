# archive: every event is in the database, in a verified file, or in both, whatever happens.
import os
import resource
import signal
import subprocess
import uuid

from support import program, tap
from support.archive import Scene, armed, paused, resumed

STEPS = ("archive.move.planned", "archive.claim.written", "archive.folder.half_written", "archive.move.written", "archive.folder.half_written:2",
         "archive.move.compared", "archive.move.confirmed", "archive.move.removed_some")


def flip(path, at):
    data = bytearray(path.read_bytes())
    data[at] ^= 1
    path.write_bytes(data)


def test_a_kill_at_any_step_loses_nothing_and_the_next_run_finishes():
    with Scene((620, 10)) as s:
        before, rows = s.log.replay(), s.log.rows()
        for step in STEPS:
            s.log.archive(status=-signal.SIGKILL, TRILHA_FAULT=armed(step, "kill"))
            assert s.log.replay() == before, step
            assert s.log.rows() == (rows[500:] if step == STEPS[-1] else rows), step
        s.log.archive()
        assert s.log.rows() == rows[630:] and len(s.files("*")) == 4
        s.log.run("archive", "restore", "--all", "--yes", status=-signal.SIGKILL, TRILHA_FAULT="archive.restore.inserted_some=kill:3")
        assert s.log.replay() == before and "ARCHIVE_RESTORING" in s.log.archive(status=1).err
        s.log.run("archive", "restore", "--all", "--yes")
        assert s.log.rows() == rows


def test_a_full_disk_or_a_bad_write_removes_no_row():
    with Scene((40,)) as s:
        rows = s.log.rows()
        refused = s.log.archive(status=4, TRILHA_FAULT="archive.folder.half_written=fail").err
        assert "No space left" in refused and "cold/2024-01/" in refused and not s.files("*")
        process = paused(s, "archive.move.written", "archive", "run", "--to", "cold", "--yes")
        flip(s.files()[0], 100)
        status, said = resumed(process)
        assert status == 1 and "ARCHIVE_DAMAGED" in said and s.log.rows() == rows
        s.log.archive(status=-signal.SIGKILL, TRILHA_FAULT="archive.move.confirmed=kill")
        s.files()[0].unlink()
        assert "ARCHIVE_MISSING" in s.log.archive(status=1).err and s.log.rows() == rows
        s.log.run("archive", "restore", "--all", "--yes")
        s.log.archive()
        s.log.run("archive", "verify")


def archive_within(scene, limit, *words):
    """Runs the archiver while the kernel lets no file grow beyond `limit` bytes."""
    done = subprocess.run([program.PROGRAM, "archive", "run", "--to", "cold", "--yes", *words], cwd=scene.folder.path,
                          env=program.environment(TRILHA_STORE=scene.log.url),
                          preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_FSIZE, (limit, limit)), capture_output=True, text=True,
                          timeout=program.TIMEOUT_S, check=False)
    assert done.returncode >= 0, done
    return done


def test_writes_that_the_kernel_refuses_at_any_size_lose_nothing():
    with Scene((2,)) as s:
        s.log.sql("INSERT INTO {core}event_log (event_id, tipo, origem, payload, criado_em) VALUES "
                  + ", ".join(f"('{uuid.uuid4()}', 'pedido.pago', 'sql', '{{\"n\": \"{os.urandom(500).hex()}\"}}', '2024-05-01T00:00:00.00Z')"
                              for _ in range(600)))
        s.log.publish(1)
        before, errors, limit = s.log.replay(), [], 4096
        while (done := archive_within(s, limit, "--before", "2999-01-01")).returncode != 0:
            errors.append(done.stderr)
            assert s.log.replay() == before and not s.files("*.partial"), done
            limit *= 2
        assert any("File too large" in error and ".parquet" in error for error in errors), errors
        assert not s.log.is_sqlite or any("[STORE_" in error for error in errors), errors
        assert s.log.replay() == before and len(s.log.rows()) == 1
        s.log.run("archive", "verify")


def test_a_damaged_or_missing_file_is_an_error_that_names_it():
    with Scene((10, 10)) as s:
        before = s.log.replay()
        s.log.archive()
        file = s.files()[1]
        good = file.read_bytes()
        for damage, code in ((lambda: flip(file, 40), "DAMAGED"), (lambda: flip(file, -20), "DAMAGED"), (lambda: file.write_bytes(good[:-1]), "DAMAGED"),
                             (file.unlink, "MISSING")):
            damage()
            for words in (("events", "replay"), ("events", "list"), ("archive", "verify"), ("archive", "restore", "--all", "--yes")):
                done = s.log.run(*words, status=1)
                assert str(file) in done.out + done.err and f"ARCHIVE_{code}" in done.out + done.err, done
            file.write_bytes(good)
        assert s.log.replay() == before
        s.files("_*.json")[0].write_text("{}")
        assert ".json" in s.log.run("archive", "verify", status=1).out
        (s.folder.path / "cold").rename(s.folder.path / "moved")
        consumer = s.log.run("consume", "--colony", "c", "--type", "pedido.criado", "--from", "start", "--once", "--each", "--shell", "cat >>seen", status=1)
        assert "ARCHIVE_MISSING" in consumer.err and not (s.folder.path / "seen").exists()
        s.folder.write("trilha.yaml", "archive: {to: moved}\n")
        assert s.log.replay() == before


def test_a_second_archiver_may_overtake_the_first_at_any_step():
    with Scene((520, 10)) as s:
        before, rows = s.log.replay(), s.log.rows()
        for step in STEPS:
            slow = paused(s, step, "archive", "run", "--to", "cold", "--yes")
            s.log.archive()
            assert resumed(slow) == (0, ""), step
            assert s.log.replay() == before and s.log.rows() == rows[530:] and len(s.files("*")) == 4, step
            s.log.run("archive", "verify")
            s.log.run("archive", "restore", "--all", "--yes")
        racers = [s.log.start("archive", "run", "--to", "cold", "--yes", "--before", end) for end in ("2024-01-15T10:00:00.50Z", "2024-02-01", "2025-01-01")]
        assert [(racer.communicate(timeout=program.TIMEOUT_S)[1], racer.returncode) for racer in racers] == [(b"", 0)] * 3
        assert s.log.replay() == before and s.log.rows() == rows[530:]


def test_a_step_whose_audit_row_cannot_be_written_does_not_happen():
    with Scene((5,)) as s:
        rows = s.log.rows()
        if s.log.is_sqlite:
            refuse, allow = "CREATE TRIGGER no BEFORE INSERT ON core_audit_log BEGIN SELECT RAISE(ABORT, 'no'); END", "DROP TRIGGER no"
        else:
            refuse, allow = "ALTER TABLE core.audit_log ADD CONSTRAINT no CHECK (false) NOT VALID", "ALTER TABLE core.audit_log DROP CONSTRAINT no"
        for words, state in ((("run", "--to", "cold"), "planned"), (("restore", "--all"), "restoring")):
            s.log.sql(refuse)
            s.log.run("archive", *words, "--yes", status=3)
            assert [part["state"] for part in s.log.parts()] == [state] and s.log.rows() == rows
            s.log.sql(allow)
            s.log.run("archive", *words, "--yes")
        assert s.log.sql("SELECT action FROM {core}audit_log WHERE entity = 'archive' ORDER BY id") == [("trilha.archive.moved",), ("trilha.archive.restored",)]


tap.run(globals())
