# browse: failed attempts, paused destinations, and finding lanes and messages, over HTTP and by the program.
import json
import uuid

from support import tap
from support.browse import Checked, sql
from support.outboxes import CORRELATION, Outbox
from support.server import KIND

BASE = "/api/v1/outbox/billing"
BILLING = ("--schema", "billing")
ERP = (*BILLING, "--destination", "erp")
WHY = {"reason": "ticket 7"}
REFUSE = ("--exec", "sh", "-c", "cat >&2; exit 65")
ACCEPT = ("--exec", "sh", "-c", "cat >/dev/null")


def pick(rows, *names):
    return [tuple(row[name] for name in names) for row in rows]


def test_failed_attempts_are_kept_masked_bounded_and_purged_with_the_message():
    with Checked() as server:
        outbox = Outbox(server)
        good = outbox.say("acme", "1")
        outbox.work(*ACCEPT)
        message = outbox.say("acme", "1", '{"name": "Marialva Quintanilha"}')
        attempts = f"{BASE}/messages/{message}/attempts"
        sql(server, "UPDATE billing.outbox_lane SET state = 'L', lease_owner = 'crashed:1:x'")
        outbox.work(*REFUSE)
        expired, refused = server.rows(attempts)
        assert pick([expired], "attempt", "worker", "error_code") == [(1, "crashed:1:x", "LEASE_EXPIRED")]
        lane, = server.rows(BASE + "/lanes")
        assert pick([refused], "attempt", "error_code", "error_text") == [(2, "COMMAND_REFUSED", lane["error_text"])]
        assert refused["worker"].count(":") == 2 and "Quintanilha" not in refused["error_text"]
        assert server.rows(f"{BASE}/messages/{good}/attempts") == []
        server.ask(f"{BASE}/messages/{CORRELATION}/attempts", status=404)
        assert list(map(json.loads, server.succeed("outbox", "show", message, *BILLING, "--attempts", "--json").splitlines())) == [expired, refused]
        assert "LEASE_EXPIRED" in server.succeed("outbox", "show", message, *BILLING)
        assert "ATTEMPT " not in server.succeed("outbox", "show", good, *BILLING)
        sql(server, "INSERT INTO billing.outbox_attempt WITH RECURSIVE n (i) AS (SELECT 3 UNION ALL SELECT i + 1 FROM n WHERE i < 50) "
                    f"SELECT aggregate_id, aggregate_sequence, destination, i, {'at' if KIND == 'postgresql' else 'at_us'}, worker, error_code, NULL, "
                    "NULL, NULL, NULL FROM billing.outbox_attempt, n WHERE attempt = 2")
        server.ask(f"{BASE}/messages/{message}/retry", {"destination": "erp", **WHY})
        outbox.work(*REFUSE)
        assert [row["attempt"] for row in server.rows(attempts)] == [1, *range(3, 52)]
        server.ask(f"{BASE}/messages/{message}/retry", {"destination": "erp", **WHY})
        outbox.work(*ACCEPT)
        assert len(server.rows(attempts)) == 50, "a success keeps the history"
        server.succeed("purge", "run", "--messages", "0s", "--restore", "0s", "--reason", "old", *BILLING)
        assert outbox.ask("SELECT count(*) FROM {p}outbox_attempt") == [("0",)]
        trail = sum(server.pages(BASE + "/operations?limite=1"), [])
        assert pick(trail, "action", "message_id", "rows") == (
            [("trilha.outbox-message.purged", None, 2)] + 2 * [("trilha.outbox-message.retried", message, None)])
        assert sum(server.pages(f"{BASE}/messages/{message}/operations?limite=1"), []) == trail[1:]
        user, at = trail[1]["user"], trail[0]["at"]
        for query, rows in (("action=trilha.outbox-message.retried", trail[1:]), (f"user={user}&to={trail[1]['at']}", trail[1:]), (f"from={at}", trail[:1]),
                            ("user=nobody", [])):
            assert sum(server.pages(f"{BASE}/operations?limite=1&{query}"), []) == rows, query
        assert server.pages(f"{BASE}/operations?limite=1&from={at}") == [trail[:1]], "the first older entry ends the list"
        server.ask(BASE + "/operations?from=never", status=400)
        for name, count in ((user, 2), ("nobody", 0)):
            assert len(server.succeed("audit", "list", "--by", name, "--action", trail[1]["action"], "--json").splitlines()) == count


def test_a_paused_destination_gets_nothing_even_after_a_restore_while_others_go_on():
    with Checked() as server:
        outbox = Outbox(server)
        server.succeed("outbox", "route", "*", "shop", *BILLING)
        assert pick(server.rows(BASE + "/routes"), "type_pattern", "destination") == [("*", "erp"), ("*", "shop")]
        server.ask(BASE + "/destinations/nowhere/pause", WHY, status=404)
        assert server.ask(BASE + "/destinations/erp/pause", WHY)["changed"] and not server.ask(BASE + "/destinations/erp/pause", WHY)["changed"]
        assert pick(server.rows(BASE + "/destinations"), "destination", "paused", "pause_reason") == [("erp", True, "ticket 7"), ("shop", False, None)]
        server.succeed("restore", "begin", "--reason", "drill")
        server.succeed("restore", "finish", "--reason", "drill")
        messages = [outbox.say("acme", "1") for _ in range(2)]
        outbox.work("--exec", "sh", "-c", "cat >>sent")
        server.succeed("worker", "run", *BILLING, "--destination", "shop", "--once", *ACCEPT)
        assert server.lines("sent") == []
        assert pick(server.rows(BASE + "/blocked"), "destination", "state", "code", "lanes") == [("erp", "held", "DESTINATION_PAUSED", 1)]
        assert pick(server.rows(BASE + "/lanes?code=DESTINATION_PAUSED"), "destination", "attempts", "behind") == [("erp", 0, 1)]
        with server.running("worker", "run", *ERP, "--exec", "sh", "-c", "cat >>sent"):
            server.until(lambda: server.rows(BASE + "/tenants")[0]["quota"])
            assert "resumed" in server.succeed("outbox", "resume", *ERP, "--reason", "done")
            server.until(lambda: not server.rows(BASE + "/lanes"))
        assert [message in line for message, line in zip(messages, server.lines("sent"), strict=True)] == [True, True]
        assert pick(server.rows(BASE + "/operations"), "action", "subject", "reason") == [
            ("trilha.outbox-destination.resumed", "erp", "done"), ("trilha.outbox-destination.paused", "erp", "ticket 7")]


def test_a_lane_whose_lease_has_expired_is_held_by_a_pause():
    with Checked() as server:
        message = Outbox(server).say("acme", "1")
        sql(server, "UPDATE billing.outbox_lane SET state = 'L', lease_owner = 'crashed:1:x'")
        server.ask(BASE + "/destinations/erp/pause", WHY)
        assert pick(server.rows(BASE + "/blocked"), "state", "code", "lanes") == [("held", "DESTINATION_PAUSED", 1)]
        assert pick(server.rows(BASE + "/lanes"), "held") == [("DESTINATION_PAUSED",)]
        assert json.loads(server.succeed("outbox", "show", message, *BILLING, "--json"))["held"] == "DESTINATION_PAUSED"
        status = map(json.loads, server.succeed("outbox", "status", *BILLING, "--json").splitlines())
        assert pick(status, "leased", "held", "held_because") == [(0, 1, "DESTINATION_PAUSED")]


def test_blocked_lanes_tenants_and_messages_are_found_within_the_callers_tenants():
    with Checked(access=", tenant_claim: tenant") as server:
        server.token, acme = server.issue("--tenant", "*"), server.issue("--tenant", "acme")
        outbox = Outbox(server)
        ours = [outbox.say("acme", "1") for _ in range(3)]
        others = [outbox.say("other", key) for key in "12"]
        outbox.work(*REFUSE)
        waiting = outbox.say("other", "3")
        assert pick(server.rows(BASE + "/blocked"), "state", "code", "wait_reason", "lanes") == [
            ("dead", "COMMAND_REFUSED", "lanes_dead", 3), ("held", None, "no_worker", 1)]
        assert pick(server.rows(BASE + "/blocked", token=acme), "lanes") == [(1,)]
        assert pick(server.rows(BASE + "/tenants"), "tenant_id", "lanes", "dead", "backlog") == [("other", 3, 2, 3), ("acme", 1, 1, 3)]
        assert pick(server.rows(BASE + "/tenants", token=acme), "tenant_id") == [("acme",)]
        key = "aggregate_type=invoice&aggregate_key="
        assert pick(server.rows(f"{BASE}/lane?tenant=other&{key}1"), "message_id") == [(others[0],)]
        assert server.rows(f"{BASE}/lane?tenant=other&{key}9") == []
        server.ask(f"{BASE}/lane?tenant=other", status=400)

        def found(query):
            return [row["message_id"] for row in sum(server.pages(f"{BASE}/messages?limite=2&{query}"), [])]
        everything = sorted([*ours, *others, waiting], reverse=True)
        assert found("") == found(f"destination=erp&message_type=invoice.issued&correlation_id={CORRELATION}") == everything
        assert found(f"tenant=acme&{key}1") == ours and found("aggregate_key=3") == found("id_prefix=" + waiting[:30].upper()) == [waiting]
        assert found("destination=shop") == found(f"tenant=acme&{key}9") == []
        assert pick(server.rows(f"{BASE}/messages?tenant=acme&{key}1&apos=1"), "aggregate_sequence") == [("2",), ("3",)]
        assert {row["tenant_id"] for row in server.rows(BASE + "/messages", token=acme)} == {"acme"}
        for query in ("id_prefix=xyz", "apos=7", "correlation_id=7"):
            server.ask(f"{BASE}/messages?{query}", status=400)
        for path in ("gauges", "routes", "destinations", "operations", "blocked?tenant=other", "messages?tenant=other", f"lane?tenant=other&{key}1"):
            server.ask(f"{BASE}/{path}", token=acme, status=403)
        for path in ("attempts", "operations"):
            server.ask(f"{BASE}/messages/{others[0]}/{path}", token=acme, status=404)
        server.ask(BASE + "/destinations/erp/pause", WHY, token=acme, status=403)
        # 20,000 ids above the others fill the first scan; the message at its boundary is on the second page, once.
        made = ("('ffffffff-0000-0000-0000-' || lpad(i::text, 12, '0'))::uuid", "created_at", "occurred_at") if KIND == "postgresql" else (
            "printf('ffffffff-0000-0000-0000-%012d', i)", "created_us", "occurred_us")
        sql(server, "INSERT INTO billing.outbox_message WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 20000) "
                    f"SELECT 99, i, destinations, {made[1]}, {made[0]}, 'bulk', NULL, 'a', 'b', 'c', version, origin, correlation_id, "
                    f"NULL, NULL, {made[2]}, '{{}}', NULL "
                    f"FROM billing.outbox_message, n WHERE message_id = '{waiting}'")
        assert [pick(page, "message_id") for page in server.pages(BASE + "/messages?message_type=invoice.issued")] == [[], [(one,) for one in everything]]
        # The lanes lead to waiting messages, and an end in time to the generated ids of that time, whatever lies above them.
        assert len(server.rows(BASE + "/messages?status=DeadLettered")) == 3
        until = server.rows(f"{BASE}/messages?aggregate_type=invoice&aggregate_key=3&tenant=other")[0]["created_at"]
        assert [row["message_id"] for row in server.rows(f"{BASE}/messages?limite=8&to={until}")] == [
            *everything, *(f"ffffffff-0000-0000-0000-{20000 - i:012d}" for i in range(8 - len(everything)))]
        assert found(f"to={until}&message_type=invoice.issued") == everything


def test_messages_show_and_filter_by_state_destination_and_time():
    with Checked() as server:
        outbox = Outbox(server)
        server.succeed("outbox", "route", "*", "shop", *BILLING)
        sent = outbox.say("acme", "1")
        outbox.work(*ACCEPT)
        dead, behind, dropped = outbox.say("acme", "1"), outbox.say("acme", "1"), outbox.say("acme", "2")
        outbox.work(*REFUSE)
        server.ask(f"{BASE}/messages/{dropped}/discard", {"destination": "erp", "override": True, **WHY})
        rows = {row["message_id"]: row for row in server.rows(BASE + "/messages")}
        assert pick(rows[dead]["deliveries"], "destination", "status") == [("erp", "DeadLettered"), ("shop", "Pending")]

        def found(query):
            return sorted(row["message_id"] for row in sum(server.pages(f"{BASE}/messages?limite=1&{query}"), []))
        for status, message in (("Dispatched", sent), ("DeadLettered", dead), ("Pending", behind), ("Discarded", dropped)):
            assert found(f"status={status}&destination=erp") == [message], status
        assert found("status=Pending") == sorted(rows) and found("status=DeadLettered&destination=shop") == found("status=Failed") == []
        assert found("status=DeadLettered&tenant=acme&aggregate_type=invoice&aggregate_key=1") == [dead]
        first, last = rows[sent]["created_at"], rows[dropped]["created_at"]
        assert found(f"from={first[:10]}&to={last}") == found("from=1d&to=now") == sorted(rows)
        assert found(f"from={first}&to={first}") == [sent] and found(f"to={first[:10]}") == []
        for query in ("status=lost", "from=yesterday"):
            server.ask(f"{BASE}/messages?{query}", status=400)


def test_one_request_finds_a_message_or_an_aggregate_and_names_the_sources_that_it_could_not_search():
    with Checked(access=", tenant_claim: tenant") as server:
        server.token, acme = server.issue("--tenant", "*"), server.issue("--tenant", "acme")
        outbox = Outbox(server)
        ours, theirs = outbox.say("acme", "k 1"), outbox.say("zeta", "k 1")
        outbox.say("beta", "k 2")
        sql(server, "INSERT INTO billing.outbox_aggregate (tenant_id, aggregate_type, aggregate_key, last_sequence, "
            + ("last_created_at, awake, woken) VALUES ('acme', 'order', 'k 1', 1, now(), 0, 0)" if KIND == "postgresql" else
               "last_created_us) VALUES ('acme', 'order', 'k 1', 1, 0)"))
        server.settings["sources"] = server.settings["sources"][:-1] + f", {{name: empty, store: '{outbox.url}', schema: nothing}}]"
        server.configure()
        assert server.reload()
        find, names = "/api/v1/outbox/find?text=", ("source", "tenant_id", "aggregate_type", "message_id")
        every = [("billing", "acme", "invoice", None), ("billing", "acme", "order", None), ("billing", "zeta", "invoice", None)]
        assert pick(server.rows(find + "k+1", token=acme), *names) == every[:2]
        assert server.rows(find + "k+2", token=acme) == server.rows(find + theirs, token=acme) == []
        assert pick(server.rows(find + "invoice/k+1", token=acme), *names) == every[:1]
        assert server.rows(find + "invoice/k+1+(zeta)", token=acme) == []
        accepted = {tenant: str(uuid.uuid4()) for tenant in ("acme", "zeta")}
        for tenant, message_id in accepted.items():
            values = f"'{tenant}', 'stock', '{message_id}', '{'a' * 64}'"
            sql(server, f"SELECT billing.inbox_accept({values})" if KIND == "postgresql" else f"INSERT INTO billing.inbox_accept VALUES ({values})")
            assert pick(server.ask(find + message_id, token=acme)["inbox"], "message_id") == [(message_id,)] * (tenant == "acme")
        assert "viewed" not in server.succeed("audit", "list", "--json")
        answer = server.ask(find + "k+1")
        assert pick(answer["linhas"], *names) == every and pick(answer["unsearched"], "source") == [("empty",)]
        assert "viewed" in server.succeed("audit", "list", "--json")
        for text in (ours, ours.upper(), f"{ours[:8]}-{ours[-8:]}", ours[-8:]):
            assert pick(server.rows(find + text, token=acme), *names) == [("billing", "acme", "invoice", ours)], text
        assert {ours, theirs} <= {row["message_id"] for row in server.rows(find + ours[:4])}
        server.ask(find, status=400)
        outbox.delay("acme", "reminder")
        waiting, = server.rows(find + "1", token=acme)
        assert waiting["delayed"] and server.rows(find + waiting["message_id"][-8:]) == [waiting]


def test_the_gauges_have_a_history_and_a_missing_outbox_names_its_fix():
    with Checked() as server:
        outbox = Outbox(server)
        outbox.say("acme", "1")
        server.stop()
        server.settings["sources"] = server.settings["sources"][:-1] + f", {{name: empty, store: '{outbox.url}', schema: nothing}}]"
        server.configure()
        server.start()
        gauges = server.until(lambda: len((now := server.ask(BASE + "/gauges?points=2"))["times"]) == 2 and now)
        assert gauges["up"] and {"name": "backlog", "of": "erp", "values": [1, 1]} in gauges["series"] and gauges["times"][0] != gauges["times"][1]
        assert pick([server.ask("/api/v1/outbox/empty/gauges")], "up", "error") == [(False, "OUTBOX_NOT_INSTALLED")]
        assert "trilha outbox install" in server.ask("/api/v1/outbox/empty/blocked", status=503)["detail"]
        assert server.ask("/api/v1/me")["sources"] == ["billing", "empty"]


if __name__ == "__main__":
    tap.run(globals())
