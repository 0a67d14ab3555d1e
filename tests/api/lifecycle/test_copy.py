# lifecycle: a copy of a database, before and after `trilha restore detach`.
from support import tap, wait_until
from support.restores import BILLING, Scene, address, deliver, detach, lanes
from support.stores import parsed

ERP = (*BILLING, "--destination", "erp")


def consume(database, colony, handler="cat >>seen"):
    return database.folder.run("consume", "--colony", colony, "--type", "pedido.criado", "--from", "start", "--once", "--each", "--shell", handler,
                               TRILHA_STORE=database.url)


def test_a_detached_copy_sends_nothing_that_it_inherited_and_everything_new():
    with Scene() as scene:
        app, receiver = scene.app, scene.receiver()
        seen = scene.folder.path / "seen"
        seen.touch()
        app.install_log()
        app.install()
        app.run("outbox", "install", "--schema", "other")
        app.run("outbox", "route", "--schema", "other", "*", "erp")
        app.sql(app.enqueue_sql("other").replace("{p}", app.prefix.replace("billing", "other")))
        app.enqueue("delivered")
        deliver(app, *receiver.worker)
        app.enqueue("dead", "behind", key="dead")
        receiver.receive = lambda *_: 422
        deliver(app, *receiver.worker)
        app.enqueue("pending")
        app.publish(1)
        consume(app, "mailer", "exit 1")
        app.publish(2)
        now = "1" if app.is_sqlite else "now()"
        app.sql("INSERT INTO {core}reprocess_request (request, colonia, grupo, user_name, created_at) "
                "VALUES (1, 'mailer', 'mailer', 'ana', '2026-01-01T00:00:00.00Z')",
                f"INSERT INTO {{core}}kafka_position (colonia, grupo, topic, part, updated_{'us' if app.is_sqlite else 'at'}) "
                f"VALUES ('fed', 'fed', 'orders', 0, {now})")
        copy = scene.backup()
        assert copy.number("SELECT count(*) FROM {p}outbox_answer") == 1

        counted = {row["schema"]: row for row in parsed(copy.run("restore", "detach", "--json").out)}
        assert [(counted[name]["messages"], counted[name]["unsettled"]) for name in ("billing", "other")] == [(4, 3), (1, 1)]
        assert [counted[None][name] for name in ("cursors", "dead_letters", "requests", "kafka_colonies")] == [1, 1, 1, 1], counted
        assert len(lanes(copy)) == 2, "a dry run changes nothing"
        assert "COPY_NOT_CONFIRMED" in detach(app, name=address(copy), status=1).err
        assert "COPY_NOT_RECOGNISED" in detach(app, status=1).err
        detach(copy)
        assert len(lanes(app)) == 2, "the original is untouched"
        assert copy.number("SELECT count(*) FROM {p}outbox_answer") == 0, "an answer can quote a payload, and no erasure would find it"

        del receiver.receive
        receiver.database.sql("DELETE FROM {p}inbox_message", "DELETE FROM {p}inbox_order", "DELETE FROM booked")  # staging's own receiver
        assert parsed(copy.run("outbox", "resend", *ERP, "--since", "1h", "--reason", "test", "--yes", "--json").out)[0]["messages"] == 0
        assert lanes(copy) == [] == parsed(copy.run("outbox", "lanes", "--schema", "other", "--json").out)
        assert copy.sql("SELECT status FROM {core}dead_letter_queue UNION ALL SELECT status FROM {core}reprocess_request") == [("resolved",), ("withdrawn",)]
        assert copy.sql("SELECT colonia FROM {core}consumer_pause") == [("fed",)]
        consume(copy, "mailer")
        assert "consumer.inherited_skipped" in consume(copy, "newcomer").err
        assert seen.read_text() == ""
        assert not any(part["identity_changed"] for part in copy.restore("status").values())
        assert copy.sql("SELECT unsettled, reason FROM {p}outbox_restore_step WHERE action = 'detached'") == [("3", "staging")]
        assert "trilha.restore.detached" in copy.run("audit", "list", "--entity", "restore").out

        copy.enqueue("new")
        copy.enqueue("also new", key="dead")
        deliver(copy, *receiver.worker)
        assert sorted(receiver.names()) == ["also new", "new"]
        copy.publish(1)
        consume(copy, "mailer")
        consume(copy, "newcomer")
        assert seen.read_text().count("\n") == 2


def test_a_database_that_was_written_to_since_its_identity_changed_may_be_production():
    with Scene() as scene:
        scene.app.install_log()
        scene.app.install()
        scene.app.enqueue("inherited")
        scene.app.publish(1)
        enqueued, published = scene.backup("enqueued"), scene.backup("published")
        enqueued.enqueue("new")
        published.publish(1)
        for database in (enqueued, published):
            assert "COPY_NOT_RECOGNISED" in detach(database, status=1).err and len(lanes(database)) == 1
        scene.app = enqueued
        detach(scene.backup("copy_of_it"))
        detach(published, "--force")


def test_a_database_with_a_running_worker_is_never_detached_and_an_inherited_heartbeat_is_waited_out():
    with Scene() as scene:
        app, receiver = scene.app, scene.receiver()
        app.install()
        app.run("outbox", "pause", *ERP, "--reason", "test")
        app.enqueue("kept")
        worker = app.start(*receiver.worker)
        scene.callback(worker.communicate)
        scene.callback(worker.kill)
        wait_until(lambda: app.number("SELECT count(*) FROM {p}outbox_worker") == 1, "the worker has registered")
        assert "COPY_IN_USE" in detach(app, "--force", status=1).err
        assert len(lanes(app)) == 1
        worker.kill()
        worker.wait()
        waiting = app.start("restore", "detach", "--confirm", address(app), "--reason", "staging", "--force", stderr="detach.log")
        wait_until(lambda: "waiting for" in (scene.folder.path / "detach.log").read_text() or waiting.poll() is not None, "it waits")
        app.sql("UPDATE {p}outbox_worker SET " + ("expected_us = 1" if app.is_sqlite else "expected_by = now()"))
        waiting.communicate()
        assert waiting.returncode == 0 and lanes(app) == []


def test_a_detached_copy_that_looks_like_its_original_reads_the_archive_and_cannot_write_to_it():
    with Scene() as scene:
        app = scene.app
        app.install_log()
        app.publish(3)
        archive = ("archive", "run", "--before", "2999-01-01T00:00:00Z", "--yes", "--to")
        app.run(*archive, "production")
        app.publish(3)
        detach(app, "--force")
        assert "ARCHIVE_NOT_OWNER" in app.run(*archive, "production", status=1).err
        assert len(parsed(app.run("events", "replay").out)) == 6
        app.run("archive", "adopt", "--to", "staging", "--allow-missing", "--yes")
        app.run(*archive, "staging")


if __name__ == "__main__":
    tap.run(globals())
