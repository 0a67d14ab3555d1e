# archive: rows leave only for this log's archive, from the database that owns it; an archive that is ahead gives its events back.
import json
import os
import pathlib
import shutil
import signal
import subprocess
import tempfile
import uuid

from mock_bucket import KEY, SECRET, Bucket
from support import lossy_server, postgres, program, tap
from support.archive import KIND, MARKER, TYPES, Log, Scene, on_postgresql
from support.stores import parsed

ALL = ("--before", "2999-01-01")
ALL_TYPES = [word for name in TYPES for word in ("--type", name)]


def contents(folder):
    return {path: path.read_bytes() for path in folder.rglob("*") if path.is_file()}


def refused(log, code, *words, to="cold", status=1):
    """The dry run and the run both refuse, and change neither the log nor a file."""
    before = log.rows(), log.parts(), contents(log.folder.path / to)
    said = [log.run("archive", "run", f"--to={to}", *ALL, *words, *more, status=status).err for more in ((), ("--yes",))]
    assert said[0] == said[1] and code in said[0], said
    assert (log.rows(), log.parts(), contents(log.folder.path / to)) == before
    return said[0]


def finding(log):
    [found] = [f for f in parsed(log.folder.run("doctor", "--json", TRILHA_STORE=log.url).out) if f["check"] == "archive"]
    return found


def forget_identity(log, *folders):
    """Leaves the archive as release 0.2.0 makes it."""
    log.sql("DELETE FROM {core}archive_claim")
    for folder in folders:
        (folder / MARKER).unlink()


def ids(log):
    return [event["event_id"] for event in parsed(log.replay())]


def test_a_volume_that_is_away_gets_no_events():
    with Scene((4, 4)) as s:
        before, cold, away = s.log.replay(), s.folder.path / "mnt/cold", s.folder.path / "away"
        assert f"new archive: {cold}\n" in s.log.run("archive", "run", "--to", "mnt/cold").out and not cold.parent.exists()
        assert f"new archive: {cold}\n" in s.log.archive("--before", "2024-02-01", to="mnt/cold").out
        shutil.copytree(cold, s.folder.path / "outdated")
        assert s.log.archive(to="mnt/cold").out.startswith(f"archive: {cold}\n")
        cold.rename(away)
        assert "mount its volume" in refused(s.log, "ARCHIVE_NOT_PROVEN", to="mnt/cold") and not cold.exists()
        (s.folder.path / "outdated").rename(cold)
        refused(s.log, "ARCHIVE_NOT_PROVEN", to="mnt/cold")
        assert str(cold) in refused(s.log, "ARCHIVE_NOT_PROVEN", to="other")
        shutil.rmtree(cold)
        away.rename(cold)

        process = s.log.start("archive", "run", "--to", "mnt/cold", "--yes", *ALL, TRILHA_FAULT="archive.move.compared=pause")
        assert os.WIFSTOPPED(os.waitpid(process.pid, os.WUNTRACED)[1])
        cold.rename(away)
        process.send_signal(signal.SIGCONT)
        assert b"ARCHIVE_NOT_PROVEN" in process.communicate(timeout=program.TIMEOUT_S)[1] and len(s.log.rows()) == 3
        away.rename(cold)
        s.log.archive(*ALL, to="mnt/cold")
        assert s.log.replay() == before and len(s.log.rows()) == 1


def test_a_first_run_without_due_events_protects_the_later_ones():
    with Scene((4,)) as s:
        before, mount, away = s.log.replay(), s.folder.path / "mnt", s.folder.path / "away"
        mount.mkdir()
        s.log.archive("--before", "2000-01-01", to="mnt/cold")
        mount.rename(away)
        mount.mkdir()
        assert "mount its volume" in refused(s.log, "ARCHIVE_NOT_PROVEN", to="mnt/cold")
        away.replace(mount)
        assert "events archived: 4" in s.log.archive(to="mnt/cold").out and s.log.replay() == before


def test_a_provisional_marker_beneath_a_mount_point_proves_nothing_once_the_volume_is_adopted():
    with Scene((4,)) as s:
        cold, beneath, volume = (s.folder.path / name for name in ("cold", "beneath", "volume"))
        s.log.archive("--before", "2000-01-01")
        cold.rename(beneath)
        s.log.run("archive", "adopt", "--allow-missing", "--yes")
        cold.rename(volume)
        beneath.rename(cold)
        refused(s.log, "ARCHIVE_NOT_PROVEN")
        cold.rename(beneath)
        volume.rename(cold)
        assert "events archived: 4" in s.log.archive().out


def test_a_provisional_marker_is_written_once_and_never_overwritten():
    with Scene((4,)) as s:
        s.log.archive("--before", "2000-01-01")
        marked = contents(s.folder.path / "cold")
        s.log.archive("--before", "2000-01-01")
        assert len(marked) == 1 and contents(s.folder.path / "cold") == marked
        s.log.archive()
        assert marked.items() < contents(s.folder.path / "cold").items()


def test_an_idle_run_by_another_user_leaves_the_folder_usable_for_the_service():
    with Scene((4,)) as s:
        home, service = s.folder.path / "home", os.geteuid() or 65534
        home.mkdir()
        os.chown(home, service, -1)
        assert ("not marked" in s.log.archive("--before", "2000-01-01", to="home/cold").err) == (os.geteuid() == 0)
        assert {path.stat().st_uid for path in (home, *home.iterdir())} == {service}
        assert "not marked" not in s.log.archive(to="home/cold").err
        for path in contents(home):
            assert bool(path.stat().st_mode & 0o004) == path.name.startswith(MARKER), path


def test_a_folder_without_events_belongs_to_the_first_log_that_archives_some():
    with Scene((4,)) as s:
        other = s.database("other")
        other.install_log()
        other.publish(3)
        for log in (other, s.log, other):
            log.archive("--before", "2000-01-01")
        assert "events archived: 4" in s.log.archive().out
        refused(other, "ARCHIVE_FOREIGN")


def test_recovering_before_the_first_events_says_that_there_may_be_nothing_to_recover():
    with Scene((4,)) as s:
        s.log.archive("--before", "2000-01-01")
        said = s.log.run("archive", "recover", "--yes", status=1).err
        assert "ARCHIVE_NOT_PROVEN" in said and "nothing to recover" in said, said


def test_a_move_verifies_the_files_that_only_an_older_backup_needs():
    with Scene((4, 4)) as s:
        s.log.archive()
        s.log.run("archive", "restore", "--month", "2024-02", "--yes")
        copy = max(shutil.copytree(s.folder.path / "cold", s.folder.path / "vault").rglob("*.parquet"))
        good, adopt = copy.read_bytes(), ("archive", "adopt", "--to", "vault")
        for bad in (good[:-100], good[:50] + bytes([good[50] ^ 1]) + good[51:]):
            copy.write_bytes(bad)
            for more in ((), ("--yes",)):
                said = s.log.run(*adopt, *more, status=1).err
                assert "ARCHIVE_DAMAGED" in said and str(copy) in said and "--allow-missing" in said, said
            refused(s.log, "ARCHIVE_DAMAGED", to="vault")
        copy.unlink()
        assert "ARCHIVE_MISSING" in s.log.run(*adopt, "--yes", status=1).err
        s.log.run(*adopt, "--allow-missing")
        s.log.run("archive", "run", "--to", "vault")  # as release 0.2.0 does
        copy.write_bytes(good)
        assert "archive.unchecked" not in s.log.run(*adopt).err
        (s.folder.path / "cold").rename(s.folder.path / "away")
        assert "archive.unchecked" in s.log.run(*adopt).err
        (s.folder.path / "away").rename(s.folder.path / "cold")
        for each in (copy, s.folder.path / "cold/2024-02" / copy.name):  # no copy can be better than its original
            each.write_bytes(good[:-100])
        s.log.run(*adopt, "--yes")


def test_a_damaged_copy_is_refused_after_a_move_in_two_steps_and_with_an_empty_catalogue():
    for in_two_steps in (True, False):
        with Scene((4, 4)) as s:
            s.log.archive()
            s.log.run("archive", "restore", "--month=2024-02" if in_two_steps else "--all", "--yes")
            if in_two_steps:
                s.log.run("archive", "adopt", "--to", "vault", "--allow-missing", "--yes")
            vault = shutil.copytree(s.folder.path / "cold", s.folder.path / "vault", dirs_exist_ok=True)
            os.truncate(max(vault.rglob("*.parquet")), 100)
            assert "ARCHIVE_DAMAGED" in s.log.run("archive", "adopt" if in_two_steps else "run", "--to", "vault", "--yes", status=1).err


def test_a_location_that_is_probably_a_slip_is_refused():
    with Scene((2,)) as s:
        for slip in ("s3:/events/trilha", "s3:events", "S3:/events", "s3//events", "arn:aws:s3:::events", "events.s3.amazonaws.com/x", "gs:/x", "file:/x",
                     "backup@host:cold", "C:\\cold", "~", "~/cold", "$COLD", "a/${COLD}/b", "%COLD%", "{{ cold }}",
                     "undefined/cold", "'cold'", "cold ", "--yes"):
            assert "ARCHIVE_SETTING_INVALID" in s.log.run("archive", "run", f"--to={slip}", "--yes", status=2).err, slip
            assert not (s.folder.path / slip.split("/")[0]).exists()
        assert str(s.folder.path / "s3:events") in s.log.run("archive", "adopt", "--to", "s3:events", "--yes", status=2).err
        assert "topmost" in s.log.run("archive", "run", "--to", f"/{uuid.uuid4()}/cold", status=1).err
        s.log.archive(to="./s3:events")


@tap.only_if(KIND == "sqlite")
def test_a_first_archive_in_memory_is_created_only_on_purpose():
    with Scene((2,)) as s, tempfile.TemporaryDirectory(dir="/dev/shm") as memory:
        if os.stat(memory).st_dev != s.folder.path.stat().st_dev:  # otherwise the database would be lost with it
            assert "in memory" in refused(s.log, "ARCHIVE_NOT_PROVEN", to=memory)
        s.log.run("archive", "adopt", "--to", memory, "--yes")
        assert "events archived: 2" in s.log.archive(to=memory).out


def test_a_copy_of_the_database_cannot_write_to_the_archive():
    with Scene((4, 4)) as s:
        before = s.log.replay()
        s.log.archive("--before", "2024-02-01")
        copy, heir = s.copy(), s.copy("heir")
        refused(copy, "ARCHIVE_NOT_OWNER")
        if s.log.is_sqlite:
            s.log.sql("PRAGMA wal_checkpoint(TRUNCATE)")
            refused(Log(s.folder, f"sqlite:{shutil.copy(s.log.path, s.folder.path / 'plain.db')}"), "ARCHIVE_NOT_OWNER")
        (s.folder.path / "alias").symlink_to("cold")
        refused(copy, "ARCHIVE_NOT_OWNER", to="alias")
        assert "ARCHIVE_NOT_OWNER" in copy.run("archive", "adopt", "--to", "alias", "--yes", status=1).err
        if s.log.is_sqlite:
            assert "--take-over" in finding(copy)["fix"] and "--yes" not in finding(copy)["fix"]
        else:
            assert copy.run("doctor", status=1).out.count("production or a copy") == 1
        untouched = contents(s.folder.path / "cold")
        assert "stays in" in copy.run("archive", "adopt", "--to", "own", "--allow-missing", "--yes").out
        copy.archive(to="own")
        assert copy.replay() == before and contents(s.folder.path / "cold") == untouched

        s.log.archive()
        heir.run("archive", "adopt", "--take-over", "--yes")
        heir.archive(*ALL)
        refused(s.log, "ARCHIVE_NOT_OWNER")
        assert heir.replay() == s.log.replay() == before


def test_a_detached_copy_neither_takes_the_archive_over_nor_takes_its_newer_events():
    with Scene((4,)) as s:
        s.log.archive()
        copy = s.copy()
        name = copy.run("restore", "detach").out.splitlines()[0].removeprefix("dry run on ")
        copy.run("restore", "detach", "--confirm", name, "--reason", "test")
        s.log.publish(2)
        s.log.archive(*ALL)
        refused(copy, "detached copy")
        (s.folder.path / "alias").symlink_to("cold")
        for words in (("adopt", "--take-over"), ("adopt", "--take-over", "--to", "alias"), ("recover",)):
            assert "detached copy" in copy.run("archive", *words, "--yes", status=1).err
        assert finding(copy)["level"] == "ok" and "archive" not in copy.run("restore", "status").out
        copy.run("archive", "adopt", "--to", "own", "--allow-missing", "--yes")
        assert "events archived: 2" in copy.archive(*ALL, to="own").out


def test_a_backup_of_the_empty_log_recovers_its_archive_after_it_has_published():
    with Scene((), today=0) as s:
        restored, clone, stranger = s.copy("restored"), s.copy("clone"), s.database("stranger")
        stranger.run("init")  # install_log() would clone a template
        stranger.run("registry", "apply", "order.json")
        clone.publish(1)
        s.log.publish(5)
        s.log.archive(*ALL)
        stranger.publish(1)
        for other in (clone, stranger):
            assert "ARCHIVE_FOREIGN" in other.run("archive", "recover", "--from", "cold", "--yes", status=1).err

        restored.publish(2)
        expected = ids(restored) + ids(s.log)[:4]
        assert "If this one is its restored backup" in refused(restored, "ARCHIVE_FOREIGN")
        assert "ARCHIVE_AHEAD" in restored.run("archive", "adopt", "--to", "cold", "--take-over", "--yes", status=1).err
        original, s.log = s.log, restored
        before_recovery = s.copy("before_recovery")
        for _ in range(2):
            assert "not recovered" not in restored.run("archive", "recover", "--from", "cold", "--yes").err
        restored.run("archive", "adopt", "--to", "cold", "--take-over", "--yes")
        assert "events archived: 5" in restored.archive(*ALL).out
        assert ids(restored) == expected and finding(restored)["level"] == "ok"
        refused(original, "ARCHIVE_FOREIGN")
        assert "not recovered" in before_recovery.run("archive", "recover", "--from", "cold").err


def test_another_log_is_refused_unless_it_has_always_shared_the_location():
    with Scene((4, 4)) as s:
        other, cold = s.database("other"), s.folder.path / "cold"
        other.install_log()
        other.publish(3)
        s.log.archive("--before", "2024-02-01")
        refused(other, "ARCHIVE_FOREIGN")
        forget_identity(s.log, cold)
        refused(other, "ARCHIVE_FOREIGN")
        assert "ARCHIVE_FOREIGN" in other.run("archive", "recover", "--from", "cold", "--yes", status=1).err
        other.archive(*ALL, to="second")
        forget_identity(other, s.folder.path / "second")
        shutil.copytree(s.folder.path / "second", cold, dirs_exist_ok=True)
        other.sql(f"UPDATE {{core}}archive_part SET location = '{cold}'")
        for log in (s.log, other, s.log, other):
            log.publish(1)
            assert "events archived" in log.archive(*ALL).out and "no event" in log.run("archive", "recover", "--yes").out


def test_an_archive_without_a_marker_is_adopted_by_its_newest_file():
    with Scene((4, 4, 4)) as s:
        before, cold = s.log.replay(), s.folder.path / "cold"
        s.log.archive("--before", "2024-02-01")
        forget_identity(s.log, cold)
        copy = s.copy()
        cold.rename(s.folder.path / "moved")
        refused(s.log, "ARCHIVE_NOT_PROVEN")
        refused(copy, "ARCHIVE_NOT_OWNER", to="moved")
        s.log.archive("--before", "2024-02-01", to="moved", status=-signal.SIGKILL, TRILHA_FAULT="archive.claim.written=kill")
        s.log.archive(to="moved")
        assert {part["location"] for part in s.log.parts()} == {str(s.folder.path / "moved")} and s.log.replay() == before
        refused(copy, "ARCHIVE_NOT_OWNER", to="moved")


def test_a_move_verifies_the_copy_alone_and_records_it():
    with Scene((4, 4)) as s:
        before, cold, new = s.log.replay(), s.folder.path / "cold", s.folder.path / "new"
        s.log.archive()
        shutil.copytree(cold, new)
        damaged = new / s.files()[0].relative_to(cold)
        damaged.write_bytes(damaged.read_bytes()[:-1])
        assert str(damaged) in s.log.run("archive", "verify", "--from", "new", status=1).out
        s.log.run("archive", "verify", "--from", "absent", status=1)
        s.folder.write("trilha.yaml", "archive: {to: new}\n")
        assert str(damaged) in s.log.run("archive", "verify", status=1).out and str(damaged) in finding(s.log)["text"]
        assert str(damaged) in s.log.run("archive", "adopt", "--allow-missing", "--yes", status=1).err
        refused(s.log, "ARCHIVE_DAMAGED", to="new")
        cold.rename(s.folder.path / "away")
        said = s.log.run("events", "replay", status=1).err
        assert "ARCHIVE_DAMAGED" in said and str(damaged) in said and str(cold) in said
        (s.folder.path / "away").rename(cold)

        shutil.copy(s.files()[0], damaged)
        next(new.rglob("_*.json")).unlink()
        assert "archive adopt" in s.log.run("archive", "verify", status=1).out and "archive adopt" in finding(s.log)["fix"]
        s.log.run("archive", "adopt")
        assert {part["location"] for part in s.log.parts()} == {str(cold)}
        s.log.run("archive", "adopt", "--yes")
        assert str(new) in refused(s.log, "ARCHIVE_NOT_PROVEN"), "a job that still names the old location"
        shutil.rmtree(cold)
        (s.folder.path / "trilha.yaml").unlink()
        s.log.run("archive", "verify")
        assert s.log.replay() == before and finding(s.log)["level"] == "ok"


def test_a_move_that_was_killed_is_repeated_after_a_run_at_the_old_location():
    with Scene((2,)) as s:
        s.log.archive()
        shutil.copytree(s.folder.path / "cold", s.folder.path / "vault")
        adopt = ("archive", "adopt", "--to", "vault", "--yes")
        s.log.run(*adopt, status=-signal.SIGKILL, TRILHA_FAULT="archive.claim.written=kill")
        s.log.archive()
        s.log.archive(status=-signal.SIGKILL, TRILHA_FAULT="archive.claim.written=kill")
        s.log.run(*adopt)
        s.log.archive(*ALL, status=1)
        assert "events archived: 2" in s.log.archive(*ALL, to="vault").out


def test_no_change_of_the_archive_is_recorded_without_its_audit_row():
    def audited(log, action, *words):
        state = "SELECT count(*) FROM {core}archive_claim WHERE confirmed IS NOT NULL"
        before = log.rows(), log.sql(state)
        log.sql(f"CREATE TRIGGER unaudited BEFORE INSERT ON core_audit_log WHEN NEW.action = '{action}' BEGIN SELECT RAISE(ABORT, 'unaudited'); END"
                if log.is_sqlite else f"ALTER TABLE core.audit_log ADD CONSTRAINT unaudited CHECK (action <> '{action}')")
        assert log.folder.run("archive", *words, "--yes", TRILHA_STORE=log.url).status != 0 and (log.rows(), log.sql(state)) == before, action
        log.sql("DROP TRIGGER unaudited" if log.is_sqlite else "ALTER TABLE core.audit_log DROP CONSTRAINT unaudited")
        log.run("archive", *words, "--yes")
        assert log.number(f"SELECT count(*) FROM {{core}}audit_log WHERE action = '{action}'") == 1

    with Scene((2,)) as s:
        backup = s.copy()
        s.log.publish(2)
        audited(s.log, "trilha.archive.created", "adopt", "--to", "cold")
        s.log.archive(*ALL)
        audited(s.log, "trilha.archive.adopted", "adopt")
        shutil.copytree(s.folder.path / "cold", s.folder.path / "vault")
        audited(s.log, "trilha.archive.relocated", "adopt", "--to", "vault")
        audited(backup, "trilha.archive.recovered", "recover", "--from", "vault")
        audited(backup, "trilha.archive.taken-over", "adopt", "--take-over", "--to", "vault")


def test_a_restored_backup_takes_back_newer_events_with_their_numbers():
    with Scene((4,)) as s:
        backup = s.copy()
        if KIND != "sqlite":
            s.log.run("log", "partition", "--yes")
            backup.run("log", "partition", "--yes")
            for _ in range(3):
                s.log.sql("UPDATE core.event_log_partition SET month = month - interval '1 month'")
                s.log.run("log", "maintain")
        s.log.publish(251)
        rows = s.log.rows()[:-1]
        s.log.archive(*ALL)
        assert "archive recover --from" in backup.run("restore", "begin", "--reason", "test").out
        assert "250 events" in backup.run("archive", "restore", "--all", "--from", "cold").out
        s.folder.write("trilha.yaml", "archive: {to: cold}\n")
        assert s.files()[-1].name in backup.run("restore", "begin", "--reason", "test").out
        assert [part["events"] for part in backup.restore("status")["log"]["newer_archive_files"]] == [250]
        assert finding(backup)["level"] == "problem" and "archive recover" in finding(backup)["fix"]
        refused(backup, "ARCHIVE_NOT_OWNER")
        assert "ARCHIVE_AHEAD" in backup.run("archive", "adopt", "--take-over", "--yes", status=1).err
        assert "events to take back: 250" in backup.run("archive", "recover").out and len(backup.rows()) == 7
        if KIND != "sqlite":
            backup.run("log", "maintain")

        backup.run("archive", "recover", "--yes", status=-signal.SIGKILL, TRILHA_FAULT="archive.recover.inserted_some=kill")
        assert "--take-over" in backup.run("archive", "recover", "--yes").out and backup.rows() == rows
        backup.run("archive", "adopt", "--take-over", "--yes")
        backup.restore("finish")
        assert backup.publish(2)[0] > 10 ** 15
        before = backup.replay()
        backup.archive(*ALL)
        assert backup.replay() == before and finding(backup)["level"] == "ok" and "no event" in backup.run("archive", "recover").out


def test_newer_events_are_appended_when_the_restored_log_has_gone_on():
    with Scene((3,)) as s:
        s.log.archive()
        backups = s.copy("jumped"), s.copy("reused")
        kept = ids(s.log)
        s.log.publish(6)
        lost = ids(s.log)[len(kept):-1]
        s.log.archive(*ALL)
        backups[0].restore("begin")
        backups[0].restore("finish")
        for backup in backups:
            backup.publish(2)
            backup.sql(f"INSERT INTO {{core}}event_log (event_id, tipo, origem, payload) VALUES ('{lost[1]}', '{TYPES[0]}', 'sent again', '{{}}')")
            known = ids(backup)
            backup.run("consume", "--colony", "billing", "--once", *ALL_TYPES, "--exec", "cat")  # its cursors start at the end
            assert "4 events" in backup.run("restore", "status").out
            assert "new sequence numbers" in backup.run("archive", "recover", "--yes").out
            assert ids(backup) == [*known, lost[0], *lost[2:]]
            assert backup.consume("billing", *ALL_TYPES) == [int(row[0]) for row in backup.rows()[-4:]], "no cursor skips them"
            assert backup.publish(1) and "no event" in backup.run("archive", "recover", "--yes").out


@tap.only_if(KIND == "sqlite")
def test_a_bucket_has_one_owner_and_needs_listing_only_after_a_restore():
    with Scene((3, 3)) as s, Bucket() as bucket:
        s.folder.write("trilha.yaml", bucket.section(to="s3://events/env=prod"))
        marker, backup, bucket.may_list = f"/events/env=prod/{MARKER}", s.copy(), False
        assert "new archive: s3://events/env=prod" in s.log.archive("--before", "2024-02-01", to=None).out
        del bucket.objects[marker]
        s.log.sql("DELETE FROM {core}archive_claim")
        s.log.archive("--before", "2024-02-01", to=None)
        assert marker in bucket.objects

        bucket.before = lambda request, key: request.command == "PUT" and key in bucket.objects and (403, "AccessDenied")
        assert "events archived: 3" in s.log.archive(to=None).out, "storage that never overwrites"
        s.log.publish(3)
        bucket.before = lambda request, key: request.command == "PUT" and key.endswith(".json") and (200, "Dropped")
        assert ".json" in s.log.archive(*ALL, to=None, status=1).err and len(s.log.rows()) == 6
        bucket.before = lambda *_: None
        s.log.archive(*ALL, to=None)
        s.log.run("archive", "verify")

        objects = dict(bucket.objects)
        assert "ARCHIVE_NOT_OWNER" in backup.archive(to=None, status=1).err
        bucket.before = lambda request, _: request.command == "GET" and (403, "AccessDenied")
        backup.archive(to=None, status=4)
        bucket.before = lambda *_: None
        assert "s3:ListBucket" in backup.run("restore", "begin", "--reason", "test").err
        assert "s3:ListBucket" in backup.run("archive", "adopt", "--take-over", "--yes", status=1).err
        bucket.may_list = True
        assert "events taken back: 2" in backup.run("archive", "recover", "--yes").out
        assert ids(backup) == ids(s.log)[:-1] and bucket.objects == objects


def use_credentials_file(s, bucket):
    s.folder.write("credentials", json.dumps({"Version": 1, "AccessKeyId": KEY, "SecretAccessKey": SECRET}))
    (s.folder.path / "credentials").chmod(0o600)
    s.folder.write("trilha.yaml", bucket.section(credentials_file="credentials"))


@tap.only_if(KIND == "sqlite")
def test_a_first_run_goes_on_without_a_listing_unless_its_failure_may_pass():
    lasting = (403, "AccessDenied"), (404, "NoSuchKey"), (501, "NotImplemented")
    for answer in (*lasting, (200, "NoListing"), (400, "ExpiredToken"), (403, "RequestTimeTooSkewed"), (403, "InvalidAccessKeyId"), (407, "")):
        status = 0 if answer in lasting else 4
        with Scene((3,)) as s, Bucket() as bucket:
            use_credentials_file(s, bucket)
            bucket.before = lambda request, _, answer=answer: "list-type" in request.path and answer
            s.log.archive(to=None, status=status)
            assert bool(bucket.files()) == (status == 0), answer


@tap.only_if(KIND == "sqlite")
def test_an_older_backup_is_refused_where_the_marker_cannot_be_renewed():
    with Scene((3, 3)) as s, Bucket() as bucket:
        use_credentials_file(s, bucket)
        no_overwrites = bucket.before = lambda request, key: request.command == "PUT" and key in bucket.objects and (403, "AccessDenied")
        s.log.archive("--before", "2024-02-01", to=None)
        backup = s.copy()
        s.log.publish(3)
        s.log.archive(*ALL, to=None)
        archived = ids(s.log)[:-1]
        # As if a snapshot of the disk had replaced the file.
        backup.sql("UPDATE {core}archive_claim SET file = (SELECT file FROM pragma_database_list), restore_step = 1000")
        assert "ARCHIVE_AHEAD" in backup.archive(*ALL, to=None, status=1).err
        bucket.before = lambda request, key: (503, "SlowDown") if "list-type" in request.path else no_overwrites(request, key)
        assert "SlowDown" in backup.archive(*ALL, to=None, status=4).err
        bucket.before = no_overwrites
        backup.run("archive", "recover", "--yes")
        assert ids(backup) == archived
        backup.archive(*ALL, to=None)
        backup.run("archive", "verify")
        assert ids(backup) == archived
        bucket.before = lambda request, key: (403, "SignatureDoesNotMatch") if "list-type" in request.path else no_overwrites(request, key)
        backup.publish(3)
        assert "may go unnoticed" in backup.archive(*ALL, to=None).err


def test_a_publisher_that_cannot_read_the_archive_is_told_that_the_id_is_stored():
    with Scene((3,)) as s:
        s.log.archive()
        shutil.rmtree(s.folder.path / "cold")
        event = {"event_id": str(uuid.UUID(int=2)), "tipo": TYPES[0], "origem": "loja", "payload": {"pedido": "A", "total": 1}}
        done = s.log.run("publish", "--ndjson", stdin=json.dumps(event) + "\n", status=1)
        assert "already stored as event 2" in done.out + done.err, done


@on_postgresql
def test_a_promoted_standby_goes_on_unless_it_is_reached_at_a_new_address():
    def tool(name, *words):
        return subprocess.run([program.ROOT / "tools" / name, *words], check=True, stdout=subprocess.PIPE, text=True).stdout.strip()

    with program.Folder() as folder, tempfile.TemporaryDirectory() as scratch:
        os.chmod(scratch, 0o755)
        pair = pathlib.Path(scratch) / "pair"
        tool("private-replica", "start", pair, "--owner", str(os.getpid()))
        try:
            a, b = (Log(folder, (pair / node / "url").read_text().strip()) for node in "ab")
            a.install_log()
            a.fill((3, 3))
            a.publish(2)
            a.archive("--before", "2024-02-01")
            tool("private-replica", "kill", pair, "a")
            tool("private-replica", "promote", pair, "b")
            untouched = contents(folder.path / "cold")
            b.archive("--before", "2024-02-01")
            assert contents(folder.path / "cold") == untouched, "a promoted copy for tests may look the same, so an idle run claims nothing"
            assert "events archived: 3" in b.archive().out
            b.sql("UPDATE core.known_address SET server_started_at = '2020-01-01'",
                  "UPDATE core.archive_claim SET host = host || '{\"started\": 1}'")
            moved = Log(folder, lossy_server.under_name(b.url, "new.example"))
            refused(moved, "ARCHIVE_NOT_OWNER")
            moved.restore("acknowledge")
            assert "events archived: 1" in moved.archive(*ALL).out
            postgres.disconnect(b.url)
        finally:
            tool("private-replica", "stop", pair)


tap.run(globals())
