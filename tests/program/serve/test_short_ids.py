# serve: a short id names the same row in every command and route, and never a row of another tenant.
import contextlib
import json
import sqlite3
import urllib.parse

from support import postgres, tap
from support.outboxes import Outbox
from support.server import KIND, Server
from support.stores import order, parsed

BASE = "/api/v1/outbox/billing"
# The first two share their start, the last two their short id. The third ends as the fourth begins.
IDS = ("01a2b0fb-c47d-7276-8000-00001bdad6a5", "01a2b0fb-c47d-7276-8000-0000cafe0001", "0b000000-0000-7000-8000-00000c0c0c0c",
       "0c0c0c0c-0000-7000-8000-0000cafe0002", "0d000000-0000-7000-8000-0000cafe0003", "0d000000-1111-7000-8000-0000cafe0003")
CORRELATION = "77777777-0000-4000-8000-0000feedf00d"
FORMS = ("01a2b0fb-1bdad6a5", " 01A2B0FB-1BDAD6A5 ", "1bdad6a5", "…1bdad6a5", "...1bdad6a5", "01a2b0fb-c47d-7276-8000-00001")


def ok(server, *words):
    outcome = server.store.run(*words)
    assert outcome.status == 0, outcome
    return outcome.out


def enqueue(outbox, message_id, tenant):
    values = {"tenant_id": tenant, "aggregate_type": "invoice", "aggregate_key": message_id, "message_type": "invoice.issued",
              "version": "1.0.0", "payload": '{"refused":1}', "origin": "billing", "correlation_id": CORRELATION, "message_id": message_id}
    if KIND == "postgresql":
        postgres.query(outbox.url, "SELECT billing.outbox_enqueue(" + ", ".join(f"{name} => '{value}'" for name, value in values.items()) + ")")
        return
    with contextlib.closing(sqlite3.connect(outbox.url[len("sqlite:"):], isolation_level=None, timeout=30)) as db:
        db.execute(f"INSERT INTO billing_outbox_enqueue ({', '.join(values)}) VALUES ({', '.join('?' * len(values))})", list(values.values()))


def rows(server, path, **more):
    answer = server.get(path, **more)
    assert answer.status == 200, answer
    return answer.json()["linhas"]


def test_events_and_dead_letters_are_found_by_every_form_also_in_the_archive():
    with Server() as server:
        assert server.store.ndjson([order(n, event_id=IDS[n], correlacao_id=CORRELATION) for n in range(len(IDS))]).status == 0
        ok(server, "consume", "-c", "a", "-t", "pedido.criado", "--from", "start", "--once", "--each", "--exec", "false")
        for form in FORMS:
            quoted = urllib.parse.quote(form)
            assert json.loads(ok(server, "events", "show", form, "--json"))["event_id"] == IDS[0], form
            assert json.loads(ok(server, "dlq", "show", form, "--json"))["event_id"] == IDS[0], form
            assert server.get("/api/events/" + quoted).json()["event_id"] == IDS[0], form
            assert server.get("/api/v1/dead-letters/" + quoted).json()["event_id"] == IDS[0], form
            assert [row["event_id"] for row in rows(server, "/api/v1/dead-letters?event_id=" + quoted)] == [IDS[0]], form
        assert json.loads(ok(server, "dlq", "reprocess", "-c", "a", "-n", "-j", "--id", FORMS[0], "--id", IDS[1]))["would_try"] == ["1", "2"]
        for path in ("/api/events/trace/", "/api/events?correlacao_id=", "/api/v1/events?correlacao_id=", "/api/v1/dead-letters/search?correlacao_id="):
            assert len(rows(server, path + "77777777-feedf00d")) == len(IDS) and rows(server, path + "77777777-feedf00e") == [], path
        found = server.call("POST", "/api/v1/events/search", body={"where": ["pedido=P-1"], "correlacao_id": "feedf00d"})
        assert len(found.json()["linhas"]) == 1, found
        assert server.get("/api/events/01a2b0fb-1bdad6a6").status == 404 and server.get("/api/events/01a2b0fb-1bdad6aZ").status == 400
        for form, matches in (("01a2b0fb-c47d-7276", IDS[:2]), ("0c0c0c0c", IDS[2:4]), ("0d000000-cafe0003", IDS[4:])):
            answer, outcome = server.get("/api/events/" + form), server.store.run("events", "show", form)
            assert (answer.status, answer.json()["code"], outcome.status) == (409, "ID_AMBIGUOUS", 2), (answer, outcome)
            assert all((one in answer.json()["detail"]) == (one in outcome.err) == (one in matches) for one in IDS), (answer, outcome)
        ok(server, "consume", "-c", "b", "-t", "pedido.criado", "--from", "start", "--once", "--each", "--exec", "false")
        twice = server.call("POST", f"/api/v1/dead-letters/{FORMS[0]}/retry", body={"reason": "fixed"})
        assert twice.status == 409 and "7 (b), 1 (a)" in twice.json()["detail"], twice
        assert json.loads(ok(server, "dlq", "reprocess", "-c", "b", "-n", "-j", "--id", FORMS[0]))["would_try"] == ["7"]
        for colony in "ab":
            ok(server, "dlq", "reprocess", "-c", colony, "--each", "--exec", "true")
        ok(server, "archive", "run", "--to", "cold", "--before", "2999-01-01", "--yes")
        assert parsed(ok(server, "archive", "list", "--json"))
        assert json.loads(ok(server, "events", "show", FORMS[0], "--json"))["event_id"] == IDS[0]


def test_a_number_with_leading_zeros_names_its_dead_letter_unless_an_event_matches():
    with Server() as server:
        assert server.store.ndjson([order(0, event_id=IDS[0]), order(1, event_id=IDS[1]), order(2, event_id="0002" + IDS[2][4:])]).status == 0
        ok(server, "consume", "-c", "a", "-t", "pedido.criado", "--from", "start", "--once", "--each", "--exec", "false")
        for text, number in (("0001", "1"), ("00000001", "1"), ("0002", "3")):
            shown = server.store.run("dlq", "show", text, "--json")
            assert shown.status == 0 and ("leading zeros" in shown.err) == (number == "1"), shown
            assert json.loads(shown.out)["id"] == server.get("/api/v1/dead-letters/" + text).json()["id"] == number
        assert json.loads(ok(server, "dlq", "reprocess", "-c", "a", "-n", "-j", "--id", "0001"))["would_try"] == ["1"]
        assert "DEAD_LETTER_NOT_FOUND" in server.store.run("dlq", "dismiss", "0001", "--reason", "test").err
        assert server.call("POST", "/api/v1/dead-letters/0001/dismiss", body={"reason": "test"}).status == 404


def test_digits_name_a_dead_letter_by_its_number_and_never_by_its_event():
    with Server() as server:
        assert server.store.ndjson([order(1, event_id="12345678-0000-4000-8000-000087654321")]).status == 0
        ok(server, "consume", "-c", "a", "-t", "pedido.criado", "--from", "start", "--once", "--each", "--exec", "false")
        for number in ("12345678", "87654321"):
            assert server.store.run("dlq", "retry", number, "-r", "fixed").status == 1 and server.get("/api/v1/dead-letters/" + number).status == 404
        for form in ("12345678-", "…87654321", "12345678-87654321"):
            assert json.loads(ok(server, "dlq", "show", form, "--json"))["id"] == "1"
        assert server.store.run("retry", "1", "-n").status == 0 and server.store.run("retry", "01", "-n").status == 1


def test_a_short_id_acts_on_one_message_of_the_callers_tenants():
    with Server(access=", tenant_claim: tenant") as server:
        outbox = Outbox(server)
        for message_id in reversed(IDS):
            enqueue(outbox, message_id, "other" if message_id in (IDS[1], IDS[5]) else "acme")
            if message_id == IDS[4]:
                outbox.work()
        acme, everyone = server.issue("--tenant", "acme", "--tenant", "third"), server.issue("--tenant", "*")
        shown = [line.split()[-1] for line in ok(server, "outbox", "lanes").splitlines() if "invoice/" in line]
        assert sorted(shown) == sorted([f"{one[:8]}-{one[-8:]}" for one in IDS[:4]] + list(IDS[4:])), shown
        for form in FORMS:
            quoted = urllib.parse.quote(form)
            assert ok(server, "outbox", "show", form) == ok(server, "outbox", "show", IDS[0]), form
            assert [row["message_id"] for row in rows(server, f"{BASE}/messages?tenant=acme&id_prefix={quoted}", token=acme)] == [IDS[0]], form
        for part in ("", "/revisions", "/receipts", "/attempts", "/operations"):
            assert server.get(f"{BASE}/messages/{FORMS[0]}{part}", token=acme).body == server.get(f"{BASE}/messages/{IDS[0]}{part}", token=acme).body
            assert server.get(f"{BASE}/messages/01a2b0fb-cafe0001{part}", token=acme).status == 404
        assert len(rows(server, BASE + "/messages?id_prefix=01a2b0fb", token=everyone)) == 2
        assert len(rows(server, BASE + "/messages?correlation_id=77777777-feedf00d", token=everyone)) == len(IDS)
        ambiguous = server.get(BASE + "/messages/0c0c0c0c", token=acme)
        assert ambiguous.status == 409 and IDS[2] in ambiguous.json()["detail"], ambiguous
        retry, body = BASE + "/messages/0d000000-cafe0003/retry", {"destination": "erp", "reason": "fixed"}
        assert server.call("POST", retry, body=body, token=everyone).status == 409 and outbox.trail() == []
        assert server.call("POST", retry, body=body, token=server.issue()).status == 404
        retried = server.call("POST", retry, body=body, token=acme)
        assert retried.json().get("message_id") == IDS[4], retried
        assert len(outbox.trail()) == 1
        outbox.work("--stdout")
        assert ok(server, "outbox", "resend", FORMS[0], "-d", "erp") == ok(server, "outbox", "resend", IDS[0], "-d", "erp")
        for tenant, message_id in (("acme", IDS[0]), ("other", IDS[1])):
            time = "" if KIND == "postgresql" else ", accepted_us"
            outbox.ask(f"INSERT INTO {{p}}inbox_message (tenant_id, consumer, message_id, payload_sha256{time}) "
                       f"VALUES ('{tenant}', 'stock', '{message_id}', '{'0' * 64}'{time and ', 1'})")
        assert [row["message_id"] for row in parsed(ok(server, "inbox", "list", "--message", FORMS[0], "--json"))] == [IDS[0]]
        assert [row["message_id"] for row in rows(server, BASE + "/inbox?tenant=acme&message_id=01a2", token=acme)] == [IDS[0]]


if __name__ == "__main__":
    tap.run(globals())
