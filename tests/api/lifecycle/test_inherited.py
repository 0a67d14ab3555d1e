# lifecycle: a copy holds the messages and events that it inherited, and those behind them, until an operator answers.
import contextlib
import json
import sqlite3
import subprocess

from support import lossy_server, tap, wait_until
from support.lifecycle import Database
from support.restores import BILLING, Scene, detach, lanes, on_postgresql
from support.server import KIND
from support.stores import CORRELATION, parsed

WORKER = ("worker", "run", *BILLING, "--destination", "erp")


def delay(db: Database, name: str, key: str) -> None:
    """A reminder that is due already."""
    values = f"""'acme', 'order', '{key}', 'pedido.criado', '1.0.0', '{{"pedido":"{name}"}}', 'billing', '{CORRELATION}', '2020-01-01T00:00:00Z'"""
    columns = "tenant_id, aggregate_type, aggregate_key, message_type, version, payload, origin, correlation_id, due_at"
    db.sql(f"INSERT INTO {{p}}outbox_enqueue_delayed ({columns}) VALUES ({values})" if db.is_sqlite else f"SELECT {{p}}outbox_enqueue_delayed({values})")


def names(text: str) -> list[str]:
    return [line.split('"pedido":"')[1].split('"')[0] for line in text.splitlines()]


def sent(db: Database) -> list[str]:
    return names(db.folder.run(*WORKER, "--stdout", "--once", TRILHA_STORE=db.url).out)


def production(scene: Scene) -> Database:
    scene.app.install()
    scene.app.enqueue("invoice", key="a")
    delay(scene.app, "reminder", "b")
    return scene.app


def dumped(scene: Scene) -> Database:
    if KIND == "sqlite":
        return scene.backup()
    copy = scene.database("staging")
    dump = subprocess.run(["pg_dump", "--no-sync", scene.app.url], check=True, capture_output=True).stdout
    subprocess.run(["psql", "-Xq1", "-v", "ON_ERROR_STOP=1", copy.url], input=dump, check=True, capture_output=True)
    return copy


def test_inherited_messages_and_those_behind_them_wait_and_others_flow() -> None:
    with Scene() as scene:
        production(scene)
        copy = dumped(scene)
        delay(copy, "new reminder", "c")
        copy.enqueue("behind", key="a")
        copy.enqueue("other", key="d")
        assert sorted(sent(copy)) == ["new reminder", "other"]
        assert [lane["held"] for lane in lanes(copy)] == ["COPY_HELD"] * 2
        assert all("looks like a copy" in lane["error_text"] for lane in lanes(copy)), lanes(copy)
        for command in (("status",), ("doctor",), ("outbox", "lanes", *BILLING)):
            shown = copy.folder.run(*command, TRILHA_STORE=copy.url)
            assert "COPY_HELD" in shown.out + shown.err and "trilha restore acknowledge" in shown.out + shown.err, shown
        assert "COPY_HELD" in copy.run("outbox", "show", *BILLING, lanes(copy)[0]["message_id"], "--json").out
        copy.restore("acknowledge")
        assert [name for name in sent(copy) if name != "reminder"] == ["invoice", "behind"] and not lanes(copy)


def test_a_copy_that_nobody_has_written_to_sends_nothing_until_its_restore_is_finished() -> None:
    with Scene() as scene:
        production(scene)
        copy = scene.backup()
        assert sent(copy) == []
        copy.restore("begin")
        assert sent(copy) == []
        copy.restore("finish")
        assert sorted(sent(copy)) == ["invoice", "reminder"]


def test_staging_is_told_to_detach_before_any_worker_has_run() -> None:
    with Scene() as scene:
        production(scene)
        copy = scene.backup()
        copy.enqueue("new", key="c")
        for command in ("status", "doctor"):
            shown = copy.folder.run(command, TRILHA_STORE=copy.url)
            assert "trilha restore detach" in shown.out + shown.err, shown


def test_a_detached_copy_has_nothing_left_to_hold() -> None:
    with Scene() as scene:
        production(scene)
        copy = scene.backup()
        assert sent(copy) == []
        detach(copy, "--force")
        copy.enqueue("new", key="a")
        assert sent(copy) == ["new"]


def test_a_running_worker_goes_on_after_the_acknowledgement() -> None:
    with Scene() as scene:
        production(scene)
        copy, got = scene.backup(), scene.folder.path / "got"
        got.write_text("")
        worker = copy.start(*WORKER, "--exec", "sh", "-c", "cat >> got", stderr="worker.log")
        try:
            wait_until(lambda: [lane.get("held") for lane in lanes(copy)] == ["COPY_HELD"] * 2, "both lanes are held")
            copy.enqueue("other", key="c")
            wait_until(lambda: names(got.read_text()) == ["other"], "a new message is sent")
            copy.restore("acknowledge")
            wait_until(lambda: sorted(names(got.read_text())) == ["invoice", "other", "reminder"], "the inherited messages are sent")
        finally:
            worker.terminate()
            worker.communicate()
        assert copy.number("SELECT count(*) FROM {p}outbox_attempt") == 0


def test_a_resend_in_a_copy_waits_too() -> None:
    with Scene() as scene:
        assert len(sent(production(scene))) == 2
        copy = scene.backup()
        copy.run("outbox", "resend", *BILLING, "--destination", "erp", "--since", "1d", "--reason", "test", "--yes")
        assert sent(copy) == [] and len(lanes(copy)) == 2


def test_a_copy_of_an_unanswered_copy_holds_the_messages_of_both() -> None:
    with Scene() as scene:
        production(scene)
        scene.app = scene.backup("first")
        scene.app.enqueue("of the first copy", key="c")
        second = scene.backup("second")
        second.enqueue("own", key="d")
        assert sent(second) == ["own"]


def test_a_copy_of_an_empty_template_holds_nothing() -> None:
    with Scene() as scene:
        scene.app.install()
        copy = scene.backup()
        delay(copy, "reminder", "b")
        copy.enqueue("invoice")
        assert sorted(sent(copy)) == ["invoice", "reminder"]


def consume(colony: str, *words: str) -> tuple[str, ...]:
    return ("consume", "--colony", colony, "--type", "pedido.criado", *words, "--each", "--shell", f"cat >> {colony}")


def handled(scene: Scene, colony: str) -> int:
    return len((scene.folder.path / colony).read_text().splitlines())


def with_consumers(scene: Scene) -> None:
    """`mail` has handled one of two events, and `stock` both."""
    scene.app.install_log()
    for colony in ("mail", "stock"):
        scene.app.publish(1)
        scene.app.run(*consume(colony, "--once", "--from", "start"))


def test_a_consumer_waits_before_an_inherited_event_and_one_that_has_none_goes_on() -> None:
    with Scene() as scene:
        with_consumers(scene)
        copy = dumped(scene)
        for count in (2, 3):  # before and after the copy's first write
            refused = copy.folder.run(*consume("mail", "--once"), TRILHA_STORE=copy.url)
            assert refused.status != 0 and "COPY_HELD" in refused.err and handled(scene, "mail") == 1, refused
            copy.run(*consume("stock", "--once"))
            assert handled(scene, "stock") == count
            copy.publish(1)
            assert {row["colonia"]: row["state"] for row in parsed(copy.run("consumers", "list", "--json").out)} == {"mail": "held", "stock": "stopped"}
        for command in (("status",), ("doctor",), ("consumers", "list")):
            shown = copy.folder.run(*command, TRILHA_STORE=copy.url)
            assert all(text in shown.out + shown.err for text in ("looks like a copy", "trilha restore acknowledge", "trilha restore detach")), shown


def test_a_waiting_consumer_gets_the_inherited_events_after_an_acknowledgement_and_none_after_a_detach() -> None:
    for answer, count in ((lambda copy: copy.restore("acknowledge"), 3), (detach, 2)):
        with Scene() as scene:
            with_consumers(scene)
            copy, log = scene.backup(), scene.folder.path / "consumer.log"
            consumer = copy.start(*consume("mail"), stderr=log.name)
            try:
                wait_until(lambda log=log: "consumer.copy_held" in log.read_text(), "the consumer waits")
                answer(copy)
                own, = copy.publish(1)
                wait_until(lambda own=own, copy=copy: copy.number("SELECT max(last_sequence) FROM {core}cursor_anchor") == own,
                           "the copy's own event is handled")
            finally:
                consumer.terminate()
                consumer.communicate()
            assert handled(scene, "mail") == count and log.read_text().count("consumer.copy_held") == 1, log.read_text()


def test_a_copy_retries_only_its_own_dead_letters_until_it_is_acknowledged() -> None:
    failing = ("consume", "--colony", "mail", "--type", "pedido.criado", "--once", "--from", "start", "--each", "--shell",
               """grep -q '"sequence_number":"3"'""")
    retry = ("dlq", "reprocess", "--colony", "mail")
    with Scene() as scene:
        scene.app.install_log()
        scene.app.publish(3)
        scene.app.run(*failing)
        copy = dumped(scene)
        copy.publish(1)
        copy.run(*failing)
        assert "would be retried: 1\n" in copy.run("retry", "--colony", "mail").out
        assert "dead_letters" in [row.get("kind") for row in parsed(copy.folder.run("doctor", "--json", TRILHA_STORE=copy.url).out)]
        scene.folder.write("mail", "")
        consumer = copy.start(*consume("mail"), stderr="consumer.log")
        try:
            wait_until(lambda: handled(scene, "mail") == 1, "its start retries the copy's own")
            assert "COPY_HELD" in copy.run(*retry, status=1).err and handled(scene, "mail") == 1
            copy.restore("acknowledge")
            copy.run(*retry)
            assert handled(scene, "mail") == 3
        finally:
            consumer.terminate()
            consumer.communicate()


def test_a_dump_has_one_finding_and_its_dead_letters_wait_until_a_detach_dismisses_them() -> None:
    with Scene() as scene:
        with_consumers(scene)
        scene.app.folder.run("consume", "--colony", "mail", "--type", "pedido.criado", "--once", "--each", "--exec", "false", TRILHA_STORE=scene.app.url)
        production(scene)
        copy = dumped(scene)
        assert [row["kind"] for row in parsed(copy.folder.run("doctor", "--json", TRILHA_STORE=copy.url).out) if row.get("kind")] == ["copy_held"]
        worker = copy.start(*WORKER, "--exec", "true", stderr="worker.log")
        try:
            wait_until(lambda: [lane.get("held") for lane in lanes(copy)] == ["COPY_HELD"] * 2, "both lanes are held")
            found = parsed(copy.folder.run("doctor", "--json", TRILHA_STORE=copy.url).out)
        finally:
            worker.terminate()
            worker.communicate()
        finding, *others = (row for row in found if row.get("level") == "problem")
        assert not others, [row["text"] for row in (finding, *others)]
        assert finding["kind"] == "copy_held" and "production or a copy?" in finding["text"] and "stop its services" in finding["text"], finding
        for selection in (("--colony", "mail", "--yes"), ("1",)):
            assert "COPY_HELD" in copy.run("retry", *selection, "--reason", "test", status=1).err
        detach(copy, "--force")
        assert [len(parsed(copy.run("dlq", "list", "--status", status, "--json").out)) for status in ("dismissed", "resolved_only")] == [1, 0]
        assert "this copy inherited" in copy.run("dlq", "retry", "1", "--reason", "test", status=1).err
        before = handled(scene, "mail")
        consumer = copy.start(*consume("mail"), stderr="consumer.log")
        try:
            wait_until(lambda: "this copy inherited" in copy.run("retry", "1", "--reason", "test", status=1).err, "the retry is refused")
        finally:
            consumer.terminate()
            consumer.communicate()
        assert handled(scene, "mail") == before


@tap.only_if(KIND == "sqlite")
def test_a_moved_file_holds_nothing() -> None:
    with Scene() as scene:
        production(scene)
        with contextlib.closing(sqlite3.connect(scene.app.path)) as db:
            db.execute("PRAGMA wal_checkpoint(TRUNCATE)")
        (scene.folder.path / "moved").mkdir()
        scene.app.path.rename(scene.folder.path / "moved/app.db")
        assert sorted(sent(scene.database("moved/app"))) == ["invoice", "reminder"]


@on_postgresql
def test_an_announced_move_holds_nothing_even_after_the_announcement_has_ended() -> None:
    with Scene() as scene:
        scene.app.install()
        scene.app.enqueue("first", key="a")
        scene.app.run("outbox", "route", *BILLING, "*", "crm")
        scene.app.enqueue("second", key="b")
        with_consumers(scene)
        scene.app.run("restore", "announce", "--for", "1h", "--reason", "major upgrade")
        moved = dumped(scene)
        moved.run(*consume("mail", "--once"))
        assert handled(scene, "mail") == 2
        assert sorted(sent(moved)) == ["first", "second"]
        moved.run("restore", "announce", "--for", "0s", "--reason", "done")
        assert names(moved.run(*WORKER[:-1], "crm", "--stdout", "--once").out) == ["second"]


@on_postgresql
def test_a_promoted_standby_holds_nothing() -> None:
    with Scene() as scene, lossy_server.cleanup:
        server = lossy_server.Server()
        scene.app = Database(scene.folder, server.direct)
        production(scene)
        with_consumers(scene)
        server.copy()
        server.fail_over()
        promoted = Database(scene.folder, server.at("/" + server.direct.split("/")[3].split("?")[0]).url)
        promoted.run(*consume("mail", "--once"))
        assert sorted(sent(promoted)) == ["invoice", "reminder"] and handled(scene, "mail") == 2
        assert not any("COPY_HELD" in json.dumps(row) for row in parsed(promoted.folder.run("doctor", "--json", TRILHA_STORE=promoted.url).out))


if __name__ == "__main__":
    tap.run(globals())
