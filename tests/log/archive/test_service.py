# archive: `trilha serve` archives by itself; the API, the metrics and `trilha doctor` cover the archive.
import shutil
import uuid

from support import tap, wait_until
from support.archive import Log, Scene
from support.server import Server
from support.stores import parsed


def findings(log, status):
    return [(f["level"], f["text"], f["fix"]) for f in parsed(log.run("doctor", "--json", status=status).out) if f["check"] == "archive"]


def test_the_service_archives_and_serves_archived_events():
    with Server() as server:
        folder = server.store
        log = Log(folder, server.database.url if server.database else "sqlite:trilha.db")
        log.fill((12, 8))
        log.publish(2)
        log.consume("billing", "--type", "pedido.criado", handler="false")
        [(correlation,)] = log.sql("SELECT e.correlacao_id FROM {core}event_log e JOIN {core}dead_letter_queue d ON d.event_id = e.event_id "
                                   "WHERE e.correlacao_id IS NOT NULL ORDER BY d.id LIMIT 1")
        paths = ("/api/events", f"/api/events/{uuid.UUID(int=3)}", f"/api/events/trace/{correlation}", "/api/v1/events?tenant=acme", "/api/v1/dead-letters",
                 "/api/v1/dead-letters/search", f"/api/v1/dead-letters/search?correlacao_id={correlation}")
        before = [server.get(path) for path in paths]
        assert all(answer.status == 200 and "pedido." in str(answer.json()) for answer in before), before
        with open(folder.path / "trilha.yaml", "a", encoding="utf-8") as config:
            config.write("archive: {to: cold, keep_months: 1}\n")
        assert server.reload()
        server.until(lambda: len(server.log("serve.archived")) == 2)
        assert len(log.rows()) == 2 and [server.get(path).json() for path in paths] == [answer.json() for answer in before]
        assert [(month["month"], month["events"]) for month in server.get("/api/v1/log").json()["months"]] == [("2024-01", 12), ("2024-02", 8)]
        server.until(lambda: server.metric("trilha_archive_events") == 20)

        shutil.rmtree(folder.path / "cold")
        server.stop()
        server.start()
        assert server.get("/api/events").status >= 500


def test_the_service_follows_a_move_and_outlives_a_refused_location():
    with Server() as server:
        folder = server.store
        log = Log(folder, server.database.url if server.database else "sqlite:trilha.db")
        log.fill((8200,))
        log.publish(1)
        log.archive()
        assert server.get(f"/api/events/{uuid.UUID(int=1)}").status == 200
        (folder.path / "cold").rename(folder.path / "moved")
        log.run("archive", "adopt", "--to", "moved", "--yes")
        assert server.get(f"/api/events/{uuid.UUID(int=8200)}").status == 200, "the second row group, by a footer that was read before the move"
        with open(folder.path / "trilha.yaml", "a", encoding="utf-8") as config:
            config.write("archive: {to: cold}\n")
        assert server.reload()
        server.until(lambda: "ARCHIVE_NOT_PROVEN" in str(server.log("serve.part_failed")))
        assert server.get(f"/api/events/{uuid.UUID(int=2)}").status == 200 and not (folder.path / "cold").exists()


def test_the_service_expires_ids_and_purges_dead_letters():
    with Server() as server:
        folder = server.store
        log = Log(folder, server.database.url if server.database else "sqlite:trilha.db")
        log.fill((6,))
        log.publish(1)
        log.sql("INSERT INTO {core}dead_letter_queue (event_id, sequence_number, colonia, mensagem_erro, status, resolvido_em) "
                "SELECT event_id, sequence_number, 'gone', 'failed', 'resolved', criado_em FROM {core}event_log")
        with open(folder.path / "trilha.yaml", "a", encoding="utf-8") as config:
            config.write("archive: {to: cold, ids_days: 30}\ndead_letters: {resolved_days: 30}\n")
        assert server.reload()
        wait_until(lambda: log.number("SELECT count(*) FROM {core}dead_letter_queue") == 1, "old dead letters are purged")
        wait_until(lambda: log.number("SELECT count(keys_swept_to) FROM {core}archive_part") == 1, "the ids expire")
        assert server.get(f"/api/events/{uuid.UUID(int=3)}").status == 200


def test_doctor_says_what_grows_and_what_bounds_it():
    def growth():
        found = [f for f in parsed(s.log.run("doctor", "--json").out) if f["check"] == "growth"]
        assert all(f["level"] == "ok" for f in found)
        return " ".join(f["text"] for f in found)

    with Scene((1100,)) as s:
        s.log.install()
        s.log.run("outbox", "route", "--schema", "billing", "*", "erp", "--remove")
        s.log.sql("ANALYZE")
        assert "event_log grows" in (text := growth()) and "archive.to bounds it" in text
        s.folder.write("trilha.yaml", "archive: {to: cold}\n")
        s.log.archive()
        s.log.sql("ANALYZE")
        assert "archived_event grows" in (text := growth()) and "archive.ids_days bounds it" in text and "event_log" not in text
        s.folder.write("trilha.yaml", "archive: {to: cold, ids_days: 90}\n")
        assert growth() == ""
        progress = "n, 'key', 'order', 'acme', 1, 0" if s.log.is_sqlite else "n, 1, gen_random_uuid()"
        s.log.sql("WITH RECURSIVE r (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM r WHERE n < 1100) "
                  f"INSERT INTO {{core}}outbox_progress SELECT {progress} FROM r", "ANALYZE")
        assert "outbox_progress grows" in (text := growth()) and "archive.sequences_days bounds it" in text
        s.folder.write("trilha.yaml", "archive: {to: cold, ids_days: 90, sequences_days: 90}\n")
        assert growth() == ""


def test_doctor_reports_late_unfinished_and_lost_parts():
    with Scene((4,)) as s:
        assert findings(s.log, 0) == []
        s.folder.write("trilha.yaml", "archive: {to: cold}\n")
        [(level, text, fix)] = findings(s.log, 0)
        assert level == "warning" and "behind" in text and "archive run --yes" in fix
        s.log.archive(status=1, TRILHA_FAULT="archive.move.confirmed=fail")
        assert "unfinished" in findings(s.log, 0)[0][1]
        s.log.archive()
        assert [level for level, _, _ in findings(s.log, 0)] == ["ok"]
        [file] = s.files()
        file.unlink()
        [(level, text, fix)] = findings(s.log, 1)
        assert level == "problem" and str(file) in text and "archive verify" in fix


def test_doctor_finds_one_lost_file_among_many():
    with Scene((), today=0) as s:
        rows = [(f"00000000-0000-4000-8000-{n:012}", "pedido.criado", "loja", "{}", *[f"2020-{n:02}-15T10:00:00.00Z"] * 2) for n in range(1, 12)]
        s.log.sql("INSERT INTO {core}event_log (event_id, tipo, origem, payload, criado_em, timestamp) VALUES " + ", ".join(map(str, rows)))
        s.log.publish(1)
        s.log.archive()
        assert len(s.files()) == 11
        lost = s.files()[5]
        lost.unlink()
        assert [level for level, text, _ in findings(s.log, 1) if str(lost) in text] == ["problem"]


tap.run(globals())
