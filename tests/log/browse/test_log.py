# browse: searching the log, retrying chosen dead letters, pausing consumers and moving cursors, over HTTP and by the program.
import json

from support import program, tap
from support.browse import Checked, sql
from support.stores import CORRELATION, order

CONSUME = ("consume", "--colony", "D-4", "--type", "pedido.criado", "--from", "start", "--each", "--shell")
COLONY = "/api/v1/consumers/D-4"
WHY = {"reason": "ticket 7"}


def sequences(rows):
    return [int(row["sequence_number"]) for row in rows]


def publish(server, numbers, **more):
    assert server.store.ndjson([order(n, **more) for n in numbers]).status == 0


def test_the_cursor_of_a_type_with_kafkas_prefix_is_moved_in_the_log():
    with Checked() as server:
        assert server.store.run("consume", "--colony", "D-4", "--type", "kafka:lag", "--once", "--exec", "true").status == 0
        publish(server, [1])
        assert server.ask(COLONY + "/cursor", {"tipo": "kafka:lag", "after": "end", "dry_run": False, **WHY})["last_sequence"] == "1"


def test_events_come_newest_first_filtered_paged_and_tailed():
    with Checked() as server:
        assert server.ask("/api/v1/events") == {"linhas": [], "proximo": None, "last_sequence": "0"}
        for n in range(1, 7):
            publish(server, [n], tenant_id=f"t{n % 2}", aggregate_type="order", aggregate_key=f"k{n % 3}", timestamp=f"2026-06-15T10:00:0{n}Z",
                    **({"correlacao_id": CORRELATION} if n > 4 else {}))
        assert [sequences(page) for page in server.pages("/api/v1/events?limite=3")] == [[6, 5, 4], [3, 2, 1]]
        assert server.rows("/api/v1/events?limite=1") == server.rows("/api/events?apos=5")
        for query, expected in {"tenant=t1": [5, 3, 1], "aggregate_type=order&aggregate_key=k0": [6, 3], "tipo=pedido.criado&tenant=t0": [6, 4, 2],
                                "tipo=other": [], "origem=other": [], f"correlacao_id={CORRELATION.upper()}": [6, 5], "since=4": [6, 5], "since=9": [],
                                f"correlacao_id={CORRELATION}&tenant=t1": [5],
                                "timestamp_inicio=2026-06-14&timestamp_fim=2026-06-15": [],  # a date is its midnight
                                "timestamp_inicio=2026-06-15T10:00:02.001Z&timestamp_fim=2026-06-15T10:00:04.009Z": [4, 3]}.items():
            assert sequences(sum(server.pages(f"/api/v1/events?limite=2&{query}"), [])) == expected, query
        assert server.ask("/api/v1/events?since=6&tenant=nobody")["last_sequence"] == "6"
        assert server.ask("/api/v1/events?correlacao_id=7", status=400)["code"] == "FILTER_INVALID"
        # A filter without an index stops at the end of its window, and the next request skips the gap.
        sql(server, "INSERT INTO core.event_log (sequence_number, event_id, tipo, origem, payload) "
                    f"VALUES (9007199254740993, '{CORRELATION}', 'pedido.criado', 'loja', '{{}}')")
        assert [sequences(page) for page in server.pages("/api/v1/events?tenant=t1")] == [[], [5, 3, 1]]
        assert sequences(server.rows("/api/v1/events?limite=2")) == [9007199254740993, 6]


def test_dead_letters_are_grouped_and_retried_by_one_by_group_and_by_colony():
    with Checked() as server:
        publish(server, range(1, 5))
        publish(server, [5], correlacao_id=CORRELATION)
        server.store.run(*CONSUME, "grep -q 'P-[123]' && exit 3; exit 4", "--once")
        sql(server, "UPDATE core.dead_letter_queue SET status = 'failed_permanent' WHERE sequence_number = 2")
        large, small = server.rows("/api/v1/dead-letters/groups")
        assert [(group["count"], group["failed_permanent"]) for group in (large, small)] == [(3, 1), (2, 0)] and large["error"] != small["error"]
        search = "/api/v1/dead-letters/search?limite=2"
        assert sum(server.pages(search), []) == server.rows("/api/v1/dead-letters")[::-1]
        assert sequences(server.rows(f"{search}&correlacao_id={CORRELATION}")) == [5]
        group = {"colonia": "D-4", "error": large["error"], **WHY}
        assert server.ask("/api/v1/dead-letters/retry", group)["selected"] == 3
        assert server.rows("/api/v1/dead-letters/groups?colonia=D-4") == [large, small], "counting changes nothing"
        one = f"/api/v1/dead-letters/{small['newest_id']}/retry"
        assert server.ask(one, WHY)["reason"] == "no live listener"
        server.ask("/api/v1/dead-letters/999/retry", WHY, status=404)
        server.succeed("consumers", "move", "--colony", "D-4", "--type", "pedido.criado", "--after", "end", "--reason", "only retries")

        def unresolved():
            return sequences(sum(server.pages(search + "&status=unresolved&colonia=D-4"), []))
        with server.running(*CONSUME, "cat >>handled"):
            server.until(lambda: server.rows("/api/v1/consumers")[0]["holder"])
            assert server.ask(one, WHY)["succeeded"] == 1 and unresolved() == [4, 3, 2, 1]
            assert server.ask(one, WHY)["selected"] == 0
            assert server.ask("/api/v1/dead-letters/retry", {**group, "dry_run": False})["succeeded"] == 3 and unresolved() == [4]
            assert server.ask("/api/v1/dead-letters/retry", {"colonia": "D-4", "dry_run": False, **WHY})["succeeded"] == 1 and unresolved() == []
            handler, = server.rows("/api/v1/handlers?tipo=pedido.criado")
            assert (handler["colonia"], handler["running"]) == ("D-4", True) and server.rows("/api/v1/handlers?tipo=other") == []
        assert sequences(map(json.loads, server.lines("handled"))) == [5, 1, 2, 3, 4]
        audited = sum(server.pages("/api/v1/audit-logs/search?limite=3&action=trilha.dead-letter-queue.reprocessed"), [])
        assert [(row["metadata"]["selected"], row["metadata"]["reason"]) for row in audited] == [(n, "ticket 7") for n in "131"]


def test_a_running_consumer_pauses_resumes_and_follows_its_moved_cursor():
    with Checked() as server:
        publish(server, [1])
        server.ask(COLONY + "/pause", WHY, status=404)

        def consumer():
            return server.rows("/api/v1/consumers")[0]

        def handled():
            return sequences(map(json.loads, server.lines("handled")))
        with server.running(*CONSUME, "cat >event; touch began; until test -e go; do sleep 0.05; done; cat event >>handled"):
            server.until((server.store.path / "began").exists)
            assert server.ask(COLONY + "/pause", WHY) == {"name": "D-4", "paused": True, "changed": True}
            assert not server.ask(COLONY + "/pause", {"reason": "again"})["changed"]
            assert (consumer()["state"], consumer()["pause_reason"]) == ("pausing", "ticket 7")
            (server.store.path / "go").touch()
            server.until(lambda: any("consumer.paused" in line for line in server.lines("process.log")))
            publish(server, [2, 3, 4])
            assert (consumer()["state"], consumer()["last_sequence"], handled()) == ("paused", "1", [1])
            move = {"tipo": "pedido.criado", "after": "3", **WHY}
            assert server.ask(COLONY + "/cursor", move)["skipped"] == 2 and consumer()["last_sequence"] == "1"
            assert server.ask(COLONY + "/cursor", {**move, "after": "5"}, status=400)["code"] == "CURSOR_AHEAD"
            assert not server.ask(COLONY + "/cursor", {**move, "dry_run": False})["dry_run"] and consumer()["state"] == "paused"
            assert "resumed" in server.succeed("consumers", "resume", "--colony", "D-4", "--reason", "done")
            server.until(lambda: consumer()["last_sequence"] == "4")
            assert handled() == [1, 4] and "paused_at" not in consumer()
            assert server.ask(COLONY + "/cursor", {**move, "after": "start"})["repeated"] == 4
        trail = server.rows("/api/v1/audit-logs/search?entity=Consumer&changes_only=true&from=1h&limite=3")
        assert [(row["action"], row["metadata"]["reason"]) for row in trail] == [
            ("trilha.consumer.resumed", "done"), ("trilha.consumer.repositioned", "ticket 7"), ("trilha.consumer.paused", "ticket 7")]


def test_the_database_refuses_a_paused_colony_its_leases():
    with Checked() as server:
        server.succeed(*CONSUME, "true", "--once")
        server.succeed("consumers", "pause", "--colony", "D-4", "--reason", "maintenance")
        before = sql(server, "SELECT * FROM core.consumer_lease")
        if server.database:
            sql(server, "SELECT core.lease_renew(colonia, grupo, token, 60000, 0, 0) FROM core.consumer_lease")
            sql(server, "SELECT core.lease_acquire('D-4', 'other', 'old', '{a.b}', 60000)")
        else:
            sql(server, "UPDATE core.consumer_lease SET boot_us = 1 << 60")
            sql(server, "INSERT INTO core.consumer_lease (colonia, grupo, holder, token, boot_id, boot_us, types) "
                        "VALUES ('D-4', 'other', 'old', 1, '', 1, '[]')")
        assert len(before) == 1 and sql(server, "SELECT * FROM core.consumer_lease") == before


def test_the_caller_is_described_and_held_to_its_role_and_tenants():
    with Checked(access=", viewer_role: viewer, tenant_claim: tenant") as server:
        viewer, limited = server.issue("--role", "viewer", "--tenant", "*"), server.issue("--tenant", "acme")
        assert [(me["role"], me["all_tenants"], me["tenants"]) for me in (server.ask("/api/v1/me", token=token) for token in (viewer, limited))] == [
            ("viewer", True, []), ("operator", False, ["acme"])]
        for path in ("events", "gauges", "handlers", "dead-letters/groups", "dead-letters/search", "audit-logs/search"):
            server.ask("/api/v1/" + path, token=viewer)
            server.ask("/api/v1/" + path, token=limited, status=403)
        for path in (COLONY + "/pause", COLONY + "/resume", COLONY + "/cursor", "/api/v1/dead-letters/retry", "/api/v1/dead-letters/1/retry"):
            for token in (viewer, limited):
                server.ask(path, WHY, token=token, status=403)
        gauges = server.until(lambda: (now := server.ask("/api/v1/gauges?points=1", token=viewer))["series"] and now, program.TIMEOUT_S)
        assert gauges["up"] and gauges["requests"] > 20 and gauges["server_errors"] == 0 and len(gauges["times"]) == 1
        assert gauges["series"][0] == {"name": "last_sequence", "of": None, "values": [0]}


if __name__ == "__main__":
    tap.run(globals())
