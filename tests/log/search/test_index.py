# search: `trilha log index` on a plain and a partitioned log: it serves searches, lets publishers pass, and recovers.
import contextlib
import json
import subprocess

from payloads import FILLER, find, insert, page
from support import program, tap, wait_until
from support.archive import Scene
from support.stores import parsed


def steps(log, *words, **more):
    return [" ".join(row.values()) for row in parsed(log.run("log", "index", "--json", *words, **more).out)]


def indexes(log):
    return log.sql("SELECT c.relname, i.indisvalid FROM pg_index i JOIN pg_class c ON c.oid = i.indexrelid WHERE c.relname LIKE '%payload%' ORDER BY 1")


def assert_the_index_serves(log, wanted):
    def scans():
        return log.number("SELECT sum(idx_scan) FROM pg_stat_user_indexes WHERE indexrelname LIKE '%payload%'")
    before = scans()
    assert find(log, "--where", "id=7") == wanted
    wait_until(lambda: scans() > before, "the index was read")


@contextlib.contextmanager
def open_transaction(log, statement):
    with subprocess.Popen(["psql", "-XAtq", "-v", "ON_ERROR_STOP=1", log.url], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as session:
        print(f"BEGIN ISOLATION LEVEL REPEATABLE READ; {statement}; SELECT 'open';", file=session.stdin, flush=True)
        assert session.stdout.readline() == "open\n"
        yield


def test_publishers_pass_a_build_and_a_killed_build_is_repaired():
    with Scene(()) as s:
        wanted = insert(s.log, [*FILLER, '{"id": 7}'])[-1:]
        assert "`trilha log index`" in s.log.run("events", "list", "--where", "id=7").err
        building = "SELECT count(*) FROM pg_stat_progress_create_index WHERE datname = current_database() AND phase = 'waiting for old snapshots'"
        with open_transaction(s.log, "SELECT 1 WHERE false"):
            with s.log.start("log", "index") as build:
                try:
                    wait_until(lambda: s.log.number(building) == 1, "the build waits for the old snapshot")
                    s.log.publish(2)
                    found = page(s.log, "--where", "id=7")
                    assert (found["index"], len(found["linhas"])) == ("unfinished", 1)
                finally:
                    build.kill()
            wait_until(lambda: s.log.number(building) == 0, "the server noticed that its client is gone")
        assert steps(s.log, "--dry-run") == ["unfinished"]
        assert [step for step in steps(s.log) if step != "wait event_log"] == ["discard event_log", "build event_log", "ready"]
        assert steps(s.log)[-1:] == ["ready"] and indexes(s.log) == [("event_log_payload_idx", "t")]
        assert_the_index_serves(s.log, wanted)
        assert s.log.run("events", "list", "--where", "id=7").err == ""

        s.log.run("log", "partition", "--yes")
        assert_the_index_serves(s.log, wanted)
        assert steps(s.log, "--drop")[-2:] == ["drop event_log", "missing"] and indexes(s.log) == []


def test_a_partitioned_log_is_indexed_step_by_step_and_new_months_inherit_the_index():
    with Scene(()) as s:
        def next_month():
            s.log.sql("UPDATE core.event_log_partition SET month = month - interval '1 month'")
            s.log.run("log", "maintain")
            return insert(s.log, ['{"id": 7}'])
        wanted = insert(s.log, [*FILLER, '{"id": 7}'])[-1:]
        s.log.run("log", "partition", "--yes")
        wanted += next_month()
        with open_transaction(s.log, "LOCK TABLE ONLY core.event_log IN ROW EXCLUSIVE MODE"), s.log.start("log", "index", "--json") as build:
            try:
                assert [json.loads(line)["step"] for line in program.read_lines(build, 2)[:2]] == ["prepare", "wait"]
                s.log.publish(2)
            finally:
                build.kill()
        for _ in range(2):
            s.log.run("log", "index", status=4, TRILHA_FAULT="postgres.index.after_step=fail")
            assert find(s.log, "--where", "id=7") == wanted
        wanted += next_month()
        assert steps(s.log)[-1] == "ready"
        wanted += next_month()
        assert [valid for _, valid in indexes(s.log)] == ["t"] * 6
        assert_the_index_serves(s.log, wanted)
        assert find(s.log, "--where", "id=7", "--newest-first") == wanted[::-1]


tap.run(globals())
