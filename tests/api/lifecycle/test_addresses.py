# lifecycle: a database tells its copies by the address at which it is reached, and a usual system never waits.
import contextlib
import json
import os
import pathlib
import socket
import subprocess
import tempfile
from collections.abc import Iterator

from support import lossy_server, postgres, program, tap, wait_until
from support.lifecycle import Database
from support.restores import BILLING, Scene, detach, lanes
from support.sealed_log import ANA, Log
from support.stores import CORRELATION, parsed

WORKER = ("worker", "run", *BILLING, "--destination", "erp", "--stdout")
CONSUME = ("consume", "--colony", "mail", "--type", "pedido.criado", "--from", "start", "--once", "--each", "--shell")


class Site:
    """Production has run at db.example, and has a message, a due reminder and an unread event waiting."""

    def __init__(self, scene: Scene, *hosts: str) -> None:
        self.scene, self.server = scene, lossy_server.Server()
        self.production = scene.app = self.at(*hosts or ["db.example"])
        self.production.install_log()
        self.production.install()
        assert sent(self.production) == [] and handled(self.production) == 0
        self.production.enqueue("invoice", key="a")
        self.production.sql(f"""SELECT {{p}}outbox_enqueue_delayed('acme', 'order', 'b', 'pedido.criado', '1.0.0', '{{"pedido":"reminder"}}',
                                'billing', '{CORRELATION}', '2020-01-01T00:00:00Z')""")
        self.production.publish(1)

    def at(self, *hosts: str, pooled: bool = False) -> Database:
        return Database(self.scene.folder, lossy_server.under_name(self.server.pooled if pooled else self.server.direct, *hosts))


@contextlib.contextmanager
def site(*hosts: str) -> Iterator[Site]:
    with Scene() as scene, lossy_server.cleanup:
        yield Site(scene, *hosts)


def sent(db: Database, **env: str) -> list[str]:
    return sorted(line.split('"pedido":"')[1].split('"')[0] for line in db.folder.run(*WORKER, "--once", TRILHA_STORE=db.url, **env).out.splitlines())


def handled(db: Database, **env: str) -> int | None:
    """None: the consumer waits."""
    db.folder.write("handled", "")
    outcome = db.folder.run(*CONSUME, "cat >> handled", TRILHA_STORE=db.url, **env)
    assert outcome.status == 0 or "COPY_HELD" in outcome.err, outcome
    return None if outcome.status else len((db.folder.path / "handled").read_text().splitlines())


def copy_findings(db: Database, command: str = "doctor") -> list[dict[str, str]]:
    return [row for row in parsed(db.folder.run(command, "--json", TRILHA_STORE=db.url).out) if "COPY_HELD" in json.dumps(row)]


def assert_nothing_waits(db: Database, **env: str) -> None:
    assert sent(db, **env) == ["invoice", "reminder"] and handled(db, **env) == 1


def test_a_recovery_or_a_snapshot_at_another_address_holds_what_it_inherited() -> None:
    for start in (lossy_server.Server.fail_over, lossy_server.Server.start_snapshot):
        with site() as s:
            s.server.copy()
            start(s.server)
            staging = s.at("staging.example")
            assert sent(staging) == [] and handled(staging) is None
            staging.enqueue("own", key="c")
            staging.publish(1)
            assert sent(staging) == ["own"] and handled(staging) is None
            assert [lane["held"] for lane in lanes(staging)] == ["COPY_HELD"] * 2
            [finding] = copy_findings(staging)
            assert all(words in json.dumps(finding) for words in ("production or a copy", "restore acknowledge", "restore begin", "restore detach")), finding
            s.server.restart()
            assert sent(staging) == [] and handled(staging) is None
            detach(staging, "--force")
            staging.enqueue("later", key="a")
            assert sent(staging) == ["later"] and handled(staging) == 0 and not copy_findings(staging)


def promote_for_staging(*refused: str) -> None:
    def tool(*words: object) -> None:
        subprocess.run([program.ROOT / "tools/private-replica", *map(str, words)], check=True, stdout=subprocess.DEVNULL)

    with program.Folder() as folder, tempfile.TemporaryDirectory() as scratch:
        os.chmod(scratch, 0o755)
        pair = pathlib.Path(scratch) / "pair"
        tool("start", pair, "--owner", os.getpid())
        try:
            production, staging = (Database(folder, lossy_server.under_name((pair / node / "url").read_text().strip(), f"{node}.example")) for node in "ab")
            production.install()
            lossy_server.refuse(production, refused)
            assert sent(production) == []
            production.enqueue("invoice")
            tool("kill", pair, "a")
            tool("promote", pair, "b")
            assert sent(staging) == []
            staging.enqueue("own", key="c")
            assert sent(staging) == ["own"] and len(lanes(staging)) == 1
        finally:
            tool("stop", pair)


def test_a_replica_that_is_promoted_for_staging_holds_what_it_received_after_its_start() -> None:
    promote_for_staging()


def test_a_promoted_replica_holds_that_without_the_control_functions_too() -> None:
    promote_for_staging("pg_walfile_name(pg_lsn)", "pg_control_recovery()", "pg_control_checkpoint()", "pg_control_system()")


def test_an_acknowledgement_through_a_tunnel_does_not_make_loopback_an_address_of_production() -> None:
    with site() as s:
        tunnel = s.at("localhost")
        tunnel.restore("acknowledge")
        s.server.restart()
        assert sent(tunnel) == [] and handled(tunnel) is None
        assert_nothing_waits(s.production)


def test_a_restart_a_failover_and_a_new_port_on_loopback_hold_nothing() -> None:
    with site() as s:
        s.server.restart()
        assert not copy_findings(s.production)
        s.server.copy()
        s.server.fail_over()
        assert_nothing_waits(s.at("DB.example"))
    with site("localhost") as s:
        s.server.restart()
        assert_nothing_waits(s.at("127.0.0.1", pooled=True))


def test_each_host_of_a_list_is_known() -> None:
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        with site("one.example", "two.example") as s:
            s.server.copy()
            s.server.fail_over()
            assert_nothing_waits(s.at(f"three.example:{closed.getsockname()[1]}", "two.example"))


def test_a_new_pooler_in_front_of_a_running_server_holds_nothing_even_after_a_restart() -> None:
    with site() as s:
        pooler = s.at("pooler.example", pooled=True)
        assert_nothing_waits(pooler)
        pooler.enqueue("later")
        s.server.restart()
        wait_until(lambda: pooler.folder.run("outbox", "lanes", *BILLING, TRILHA_STORE=pooler.url).status == 0, "the pooler reconnects")
        assert sent(pooler) == ["later"]


def test_an_idle_relay_vouches_for_a_restarted_server_and_so_ends_the_hold_of_a_new_address() -> None:
    with site() as s:
        s.production.run("outbox", "route", *BILLING, "other", "crm")
        s.server.restart()
        moved = s.at("new.example")
        assert sent(moved) == [] and len(lanes(moved)) == 2
        idle = s.production.start("worker", "run", *BILLING, "--destination", "crm", "--stdout", stderr="idle.log")
        try:
            wait_until(lambda: not any(lane.get("held") for lane in lanes(moved)), "the lanes are woken")
            assert sent(moved) == ["invoice", "reminder"]
            s.server.restart()
            tunnel = s.at("tunnel.example")
            wait_until(lambda: not tunnel.restore("status", *BILLING)["outbox"]["is_copy"], "the relay has recorded the new run")
        finally:
            idle.terminate()
            idle.communicate()


def test_a_major_upgrade_in_place_holds_nothing() -> None:
    with site() as s:
        [(before,)] = s.production.sql("SELECT system_identifier FROM pg_control_system()")
        postgres.disconnect(s.production.url)
        s.server.upgrade()
        assert s.production.sql("SELECT system_identifier FROM pg_control_system()") != [(before,)]
        s.production.enqueue("first write", key="c")
        s.production.publish(1)
        assert not copy_findings(s.production)
        assert sent(s.production) == ["first write", "invoice", "reminder"] and handled(s.production) == 2


def test_a_dump_with_equal_ids_in_another_cluster_is_no_upgrade() -> None:
    with site() as s:
        for table in ("{p}outbox_restore_step", "{core}restore_step"):
            s.production.sql(f"ALTER TABLE {table} DISABLE TRIGGER USER",
                             f"UPDATE {table} SET identity = regexp_replace(identity, 'system -?\\d+', 'system 1')")
        assert sent(s.production) == [] and handled(s.production) is None


def test_a_move_is_confirmed_once_before_or_after_and_the_former_address_is_forgotten() -> None:
    for before in (True, False):
        with site() as s:
            if before:
                s.production.run("restore", "announce", "--for", "1h", "--reason", "move")
            s.server.restart()
            moved = s.at("new.example")
            if not before:
                assert sent(moved) == []
                s.at("tunnel.example").restore("acknowledge")
            assert_nothing_waits(moved)
            moved.run("restore", "announce", "--for", "0s", "--reason", "done")
            moved.enqueue("later")
            s.server.restart()
            assert sent(s.production) == [] and sent(moved) == ["later"]


def test_an_alias_stands_for_an_address_that_changes() -> None:
    with site() as s:
        s.production.run("outbox", "route", *BILLING, "other", "crm")
        s.production.run("worker", "run", *BILLING, "--destination", "crm", "--stdout", "--once", TRILHA_DATABASE_ALIAS="production")
        s.server.restart()
        assert sent(s.production, TRILHA_DATABASE_ALIAS="staging") == []
        assert sent(s.at("generated.example"), TRILHA_DATABASE_ALIAS="production") == ["invoice", "reminder"]


def test_a_snapshot_at_another_address_cannot_erase_although_only_its_outbox_knows_addresses() -> None:
    with Scene() as scene, lossy_server.cleanup:
        server = lossy_server.Server()
        scene.app = Database(scene.folder, lossy_server.under_name(server.direct, "db.example"))
        log = Log(scene)
        log.db.install()
        log.publish(ANA)
        assert sent(log.db) == []
        server.restart()
        production, log.db = log.db, Database(scene.folder, lossy_server.under_name(server.direct, "staging.example"))
        assert "COPY_HELD" in log.erase("ana", status=1).err
        log.db = production
        log.erase("ana")


if __name__ == "__main__":
    tap.run(globals())
