# lifecycle: planned maintenance. Announced moves, limited jumps, figures across a jump, and checking a backup.
import re

from support import tap, wait_until
from support.lifecycle import Database
from support.restores import BILLING, Scene, new_id, on_postgresql
from support.server import KIND, Server

CLOCK = 10**15  # a jump to the clock goes beyond it
on_sqlite = tap.only_if(KIND == "sqlite")


def installed(scene):
    scene.app.install_log()
    scene.app.install()
    assert write(scene.app) == (1, 1)
    return scene.app


def write(database, key="42"):
    """The numbers of a new event and a new message."""
    database.enqueue("x", key=key)
    return database.publish(1)[0], database.number(f"SELECT last_sequence FROM {{p}}outbox_aggregate WHERE aggregate_key = '{key}'")


def backlog(database):
    return int(re.search(r'"backlog":"?(\d+)', database.folder.run("status", "--json", TRILHA_STORE=database.url).out)[1])


def test_a_backlog_is_counted_across_a_jump():
    with Scene() as scene:
        installed(scene)
        moved = scene.backup()
        assert min(write(moved)) > CLOCK
        moved.restore("acknowledge")
        assert backlog(moved) == 2
        if not moved.is_sqlite:
            assert moved.number("SELECT backlog FROM {p}outbox_tenants(NULL, 10)") == 2
            moved.sql("UPDATE {p}outbox_lane SET state = 'X'")
            assert moved.number("SELECT value FROM {p}outbox_gauges() WHERE name = 'behind_dead'") == 1


def test_the_server_reports_no_rate_across_a_small_jump():
    with Server() as server:
        database = Database(server.store, server.database.url if server.database else "sqlite:trilha.db")

        def history():
            return [value for series in server.get("/api/v1/gauges").json()["series"] if series["name"] == "last_sequence" for value in series["values"]]
        database.install_log()
        [before] = database.publish(1)
        server.until(lambda: str(before) in map(str, history()))
        database.restore("begin", "--next-sequence", "100000")
        database.publish(1)
        server.until(lambda: "100000" in map(str, history()))
        values = list(map(str, history()))
        assert values[values.index("100000") - 1] == "None" and server.metric("trilha_event_log_jump_sequence") == 100000


@on_postgresql
def test_an_announced_move_keeps_the_numbers_only_while_it_is_announced():
    with Scene() as scene:
        app = installed(scene)
        assert all(part["announced_until"] for part in app.restore("announce", "--for", "1h").values())
        moved, restored = scene.backup("moved"), scene.backup("restored")
        assert write(moved) == (2, 2) and write(moved, "new") == (3, 1)
        assert all(part["identity_changed"] for part in moved.restore("status").values())
        moved.restore("announce", "--for", "0s")
        assert write(moved) == (4, 3)
        restored.restore("begin")
        assert min(write(restored)) > CLOCK
        app.restore("announce", "--for", "0s")
        assert min(write(scene.backup("withdrawn"))) > CLOCK
        app.restore("announce", "--for", "1s")
        wait_until(lambda: not any(part["announced_until"] for part in app.restore("jump").values()), "the announcement expires")
        assert min(write(scene.backup("late"))) > CLOCK


@on_postgresql
def test_a_limited_jump_starts_above_every_aggregate_and_also_holds_for_a_restore():
    with Scene() as scene:
        app = installed(scene)
        app.enqueue(*"abcde", key="busy")
        app.restore("jump", "--by", "1000000")
        assert [part["distance"] for part in app.restore("announce", "--for", "0s").values()] == [1000000] * 2
        moved = scene.backup("moved")
        assert write(moved) == (1000001, 1000005) and backlog(moved) == 7
        moved.restore("begin")
        moved.restore("finish")
        assert write(moved) == (2000001, 2000005)
        assert "trilha.jump-rule.changed" in app.run("audit", "list", "--entity", "restore", "--json").out
        app.restore("jump", "--to-clock", *BILLING)
        app.run("log", "partition", "--yes")
        assert "partitioned log ignores" in app.run("restore", "jump", "--by", "500000", "--log-only", "--reason", "test").err
        assert min(write(scene.backup("unlimited"))) > CLOCK


@on_postgresql
def test_a_new_outbox_inherits_the_rule_that_all_parts_have():
    with Scene() as scene:
        app = scene.app

        def rule_of_new(schema):
            app.run("outbox", "install", "--schema", schema)
            rule = app.restore("jump", "--schema", schema)["outbox"]
            return rule["distance"], rule["announced_until"]
        app.install_log()
        app.restore("jump", "--by", "1000000")
        assert rule_of_new("billing") == (1000000, None)
        app.run("outbox", "route", *BILLING, "*", "erp")
        assert write(app) == (1, 1) and write(scene.backup()) == (1000001, 1000001)
        app.restore("jump", "--to-clock", *BILLING)
        until = app.restore("announce", "--for", "1h")["log"]["announced_until"]
        assert rule_of_new("stock") == (None, until)


def test_a_rule_that_cannot_be_kept_is_refused():
    with Scene() as scene:
        app = installed(scene)
        for words, text in (("jump --by 5", "100000"), ("jump --by 3000000000", "1000000000"), ("jump --by 100000 --to-clock", "--to-clock"),
                            ("announce", "such as"), ("announce --for soon", "such as"), ("announce --for 8d", "7 days")):
            assert text in app.run("restore", *words.split(), "--reason", "test", status=2).err, words
        assert "--reason" in app.run("restore", "jump", "--by", "100000", status=2).err
        if app.is_sqlite:
            assert "--next-sequence" in app.run("restore", "jump", "--by", "100000", "--reason", "test", status=1).err
        assert app.run("restore", "jump").out.count("time in microseconds") == 2


@on_sqlite
def test_doctor_accepts_a_backup_until_something_writes_to_it():
    def receive(copy):
        copy.sql("INSERT INTO {p}inbox_message (tenant_id, consumer, message_id, payload_sha256, accepted_us) "
                 f"SELECT 'acme', 'erp', '{new_id()}', '{'0' * 64}', max(at_us) + 3600000000 FROM {{p}}outbox_restore_step")

    with Scene() as scene:
        app = installed(scene)
        app.run("worker", "run", *BILLING, "--destination", "erp", "--once", "--stdout")
        app.accept(new_id(), 1, 0)
        for number, use in enumerate((lambda copy: copy.publish(1), lambda copy: copy.enqueue("x"), receive)):
            copy = scene.backup(f"night{number}")
            assert "this file is a backup" in copy.run("doctor").out
            use(copy)
            assert "looks like a copy" in copy.run("doctor", status=1).out


if __name__ == "__main__":
    tap.run(globals())
