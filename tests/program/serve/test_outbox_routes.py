# serve: what operators see and do of registered outboxes over HTTP, on both stores (requirements O13, O16, O19; ruling R36).
import json
import re
import urllib.parse

from support import tap
from support.outboxes import Outbox
from support.server import KIND, Server

BASE = "/api/v1/outbox/billing"
SOURCES = "/api/v1/outbox/sources"
LISTER = ("--role", "admin", "--role", "sources")
NIL = "00000000-0000-0000-0000-000000000000"
PROBLEM = "application/problem+json"
REFUSAL = {"type", "title", "status"}
OTHERS = ("PUT", "PATCH", "DELETE", "OPTIONS", "TRACE", "PUBLISH")
READS = ("/check", "/status", "/lanes", "/inbox", "/inbox/conflicts", "/workers")
OF_MESSAGE = ("", "/revisions", "/receipts")
ACTS = {"retry": {"destination": "erp", "reason": "again"}, "discard": {"destination": "erp", "reason": "gone", "override": True},
        "reveal": {"reason": "to see"}, "correct": {"payload": '{"a":1}', "reason": "wrong"}, "receipts": {"destination": "erp", "fact": "Applied"}}


def rows_of(server, path, **more):
    answer = server.get(path, **more)
    assert answer.status == 200 and answer.headers["content-type"] == "application/json", (path, answer)
    return answer.json()["linhas"]


def told(outbox, *words):
    """What the command line says to the same question."""
    outcome = outbox.server.store.run(*words, "--store", outbox.url, "--schema", "billing", "--json")
    assert outcome.status == 0, outcome
    return [json.loads(line) for line in outcome.out.splitlines()]


def dead(outbox, count=1, tenant="acme"):
    """Messages that erp has refused for good, one an aggregate."""
    ids = [outbox.say(tenant, f"refused-{n}", '{"state": "refused"}') for n in range(count)]
    outbox.work("--exec", "sh", "-c", "exit 65")
    return ids


def present(row):
    return {name: value for name, value in row.items() if value is not None}


def test_the_routes_and_the_command_line_tell_the_same():
    with Server() as server:
        outbox = Outbox(server)
        first, = dead(outbox)
        outbox.say("acme", "waits")
        assert rows_of(server, BASE + "/status") == told(outbox, "outbox", "status"), "status"
        lanes = rows_of(server, BASE + "/lanes")
        listed = told(outbox, "outbox", "lanes")
        assert list(map(present, lanes)) == list(map(present, listed)) and lanes[0]["status"] == "DeadLettered", lanes
        answer = server.get(f"{BASE}/messages/{first.upper()}").json()
        delivery, = answer.pop("deliveries")
        shown, = told(outbox, "outbox", "show", first)
        assert present({**answer, **delivery}) == present(shown) and "payload" not in answer, (answer, delivery, shown)
        assert rows_of(server, f"{BASE}/messages/{first}/revisions")[0]["revision"] == 1
        assert rows_of(server, f"{BASE}/messages/{first}/receipts") == rows_of(server, BASE + "/workers") == rows_of(server, BASE + "/inbox") == []
        source, = rows_of(server, SOURCES, token=server.issue(*LISTER))
        listed = json.loads(server.store.run("source", "list", "--json", "--config", "trilha.yaml").out)
        assert source.keys() == listed.keys() and source["batch"] == source["quota"] == 0, (source, listed)
        assert source["source"] == "billing" and source["lease_ms"] == 30000 and source["destinations"] == [], source


def test_a_source_is_checked_as_the_command_line_checks_it():
    with Server() as server:
        Outbox(server, more=", destinations: [erp, crm], lease_ms: 15000")
        rows = rows_of(server, BASE + "/check")
        listed = server.store.run("source", "check", "--json", "--config", "trilha.yaml").out.splitlines()
        assert [present({"source": "billing", **row}) for row in rows] == [present(json.loads(line)) for line in listed], (rows, listed)
        found = {row["check"]: row["text"] for row in rows}
        assert "15000 ms" in found["delivery windows"] and "no route goes to crm" in found["destinations"] and found["version"] is None, found
        assert server.get("/api/v1/outbox/nowhere/check").json()["code"] == "SOURCE_NOT_FOUND"
        assert server.get(BASE + "/check?x=1").status == 400


def test_a_check_that_does_not_reach_its_source_names_no_place_and_no_password():
    stores = {"file": "sqlite:hidden.db", "folder": "sqlite:hidden/app.db", "away": "postgresql://hidden:hidden@127.0.0.1:1/hidden",
              "malformed": "postgresql://hidden:hidden@127.0.0.1:1/hidden%zz"}
    with Server() as server:
        server.stop()
        server.settings["sources"] = json.dumps([{"name": name, "store": url, "schema": "billing"} for name, url in stores.items()])
        server.configure()
        server.start()
        for name in list(stores) * 10:  # more than may wait for outboxes at once: each gives its place back
            last = rows_of(server, f"/api/v1/outbox/{name}/check")[-1]
            assert last["check"] == "reachable" and not last["ok"] and re.fullmatch("STORE_[A-Z_]+", last["text"]), last


def test_lanes_are_filtered_and_pages_by_place_meet_without_gap_or_overlap():
    with Server() as server:
        outbox = Outbox(server)
        dead(outbox, 3)
        for n in range(8):
            outbox.say("acme" if n % 2 else "other", f"waits-{n}")

        def keys(query):
            return [row["aggregate_key"] for row in rows_of(server, f"{BASE}/lanes?{query}")]
        assert len(keys("")) == 11 and keys("limite=3&status=DeadLettered") == keys("limite=3"), "what is dead comes first"
        assert len(keys("tenant=other")) == 4 and len(keys("tenant=acme&status=Pending&destination=erp")) == 4
        assert keys("destination=nowhere") == keys("code=NONE") == []
        code = rows_of(server, BASE + "/lanes?limite=1")[0]["error_code"]
        assert keys(f"code={code}") == keys("status=DeadLettered") and len(keys(f"code={code}&tenant=acme")) == 3, code
        seen, after = [], "0"
        while after is not None:
            page = server.get(f"{BASE}/lanes?limite=4&apos={after}").json()
            seen += [row["aggregate_key"] for row in page["linhas"]]
            after = page["proximo"]
            outbox.say("acme", f"late-{len(seen)}")  # what is new comes behind, and moves nothing
            assert len(seen) < 30
        assert len(seen) == len(set(seen)) and seen[:11] == [f"refused-{n}" for n in range(3)] + [f"waits-{n}" for n in range(8)], seen
        assert server.get(f"{BASE}/lanes?limite=1001").status == 200
        for query in ("limite=0", "limite=x", "apos=-1", "apos=1e3", "status=Buried", "tenant=a&tenant=b", "x=1", "tenant=%00", "tenant=%ff", "code=%"):
            answer = server.get(f"{BASE}/lanes?{query}")
            assert answer.status == 400 and answer.headers["content-type"] == PROBLEM, (query, answer)


def test_a_dead_head_is_retried_under_its_identity_and_place():
    with Server() as server:
        outbox = Outbox(server)
        first, = dead(outbox)
        outbox.say("acme", "refused-0")
        answer = server.call("POST", f"{BASE}/messages/{first}/retry", body={"destination": "erp", "reason": "mended"})
        assert answer.status == 200 and answer.json() == {"message_id": first, "destination": "erp", "done": "retried", "dry_run": False}, answer
        lane, = rows_of(server, BASE + "/lanes")
        assert (lane["message_id"], lane["head_sequence"], lane["status"], lane["behind"]) == (first, "1", "Pending", 1), lane
        answer = server.call("POST", f"{BASE}/messages/{first}/retry", body={"destination": "erp", "reason": "again"})
        assert answer.status == 409 and answer.json()["code"] == "LANE_NOT_DEAD", answer
        outbox.work("--stdout")
        assert server.get(f"{BASE}/messages/{first}").json()["deliveries"][0]["status"] == "Dispatched"
        user = server.get("/api/v1/audit-logs?action=trilha.token.issued").json()["linhas"][0]["entity_id"]
        assert outbox.trail() == [("trilha.outbox-message.retried", user, "mended")] and outbox.messages() == 2


def test_a_discard_rests_on_what_the_destination_knows():
    with Server() as server:
        outbox = Outbox(server)
        ids = dead(outbox, 3)

        def discard(number, **more):
            return server.call("POST", f"{BASE}/messages/{ids[number]}/discard", body={"destination": "erp", "reason": "gone", **more})
        answer = discard(0)
        assert answer.status == 409 and answer.json()["code"] == "RECONCILIATION_MISSING" and outbox.trail() == [], answer
        said = server.call("POST", f"{BASE}/messages/{ids[0]}/receipts", body={"destination": "erp", "fact": "Unknown", "note": "asked by phone"})
        assert said.status == 200 and said.json() == {"recorded": True}, said
        assert discard(0).status == discard(1, reconciliation="they have never seen it").status == discard(2, override=True).status == 200
        reasons = outbox.ask("SELECT reconciliation FROM {p}outbox_operation ORDER BY id")
        assert [row[0] for row in reasons] == ["Unknown: asked by phone", "they have never seen it", "the destination was not asked (override)"], reasons
        assert [server.get(f"{BASE}/messages/{i}").json()["deliveries"][0]["status"] for i in ids] == ["Discarded"] * 3


def test_many_are_told_first_and_changed_with_a_row_of_the_trail_each():
    with Server() as server:
        outbox = Outbox(server)
        dead(outbox, 3)
        dead(outbox, 1, "other")
        code = rows_of(server, BASE + "/lanes")[0]["error_code"]
        chosen = {"destination": "erp", "code": code, "reason": "erp was down"}

        def retry(**more):
            return server.call("POST", BASE + "/retry", body={**chosen, **more})
        answer = retry()
        assert answer.status == 200 and answer.json()["dry_run"] is True and answer.json()["count"] == len(answer.json()["linhas"]) == 4, answer
        assert outbox.trail() == [], "a dry run writes nothing"
        assert retry(tenant="other").json()["count"] == retry(limit=1).json()["count"] == 1
        assert retry(code="NOTHING").json()["count"] == retry(before="2001-01-01T00:00:00Z").json()["count"] == 0
        done = retry(dry_run=False, tenant="acme").json()
        assert (done["count"], done["dry_run"]) == (3, False) and len(outbox.trail()) == 3, done
        answer = server.call("POST", BASE + "/discard", body={**chosen, "dry_run": False, "override": True, "before": "2999-01-01T00:00:00Z"})
        assert answer.status == 200 and answer.json()["count"] == 1 and len(outbox.trail()) == 4, answer
        for body, status in (({"destination": "erp", "reason": "all of them"}, 400), ({**chosen, "before": "yesterday"}, 422),
                             ({"code": code, "reason": "x"}, 400), ({**chosen, "limit": 0}, 400), ({**chosen, "dry_run": "no"}, 400),
                             ({**chosen, "override": True}, 400)):
            assert server.call("POST", BASE + "/retry", body=body).status == status, body


def test_the_inbox_is_told_in_pages_that_meet():
    with Server() as server:
        outbox = Outbox(server)
        at, time = ("accepted_at", "'2026-01-01T00:00:00Z'") if KIND == "postgresql" else ("accepted_us", "1767225600000000")
        for number in range(5):
            outbox.ask("INSERT INTO {p}inbox_message (tenant_id, consumer, message_id, payload_sha256, " + at + ") VALUES ('acme', 'stock:" + str(number) +
                       f" é', '01a22b42-62b6-70d6-925b-e4ab243a1dc6', '{'0' * 64}', {time})")
        seen, query = [], "limite=2"
        while query:
            page = server.get(f"{BASE}/inbox?{query}").json()
            seen += [row["consumer"] for row in page["linhas"]]
            query = page["proximo"] and "limite=2&apos=" + urllib.parse.quote(page["proximo"])
        assert seen == [f"stock:{number} é" for number in range(5)], seen
        assert server.get(BASE + "/inbox/conflicts?apos=7").json() == {"linhas": [], "proximo": None}
        for path in ("/inbox?apos=x", "/inbox/conflicts?apos=x"):
            answer = server.get(BASE + path)
            assert answer.status == 400 and answer.json()["code"] == "PLACE_INVALID", answer


def test_one_of_many_that_is_refused_is_told_with_what_was_done():
    with Server() as server:
        outbox = Outbox(server)
        ids = [*dead(outbox, 3)]
        chosen = {"destination": "erp", "before": "2999-01-01T00:00:00Z", "reason": "erp is gone", "dry_run": False}
        for known in (ids[0], ids[2]):
            said = {"destination": "erp", "fact": "Refused"}
            assert server.call("POST", f"{BASE}/messages/{known}/receipts", body=said).status == 200
        answer = server.call("POST", BASE + "/discard", body=chosen)
        assert answer.status == 409 and answer.json()["code"] == "RECONCILIATION_MISSING", answer
        assert answer.json()["tally"] == {"selected": 3, "done": 2, "passed": 0, "failed": 1, "untried": 0, "first_failed": ids[1],
                                          "count": 2, "dry_run": False}, answer
        assert len([row for row in outbox.trail() if "discarded" in row[0]]) == 2
        answer = server.call("POST", BASE + "/discard", body={**chosen, "override": True})
        assert answer.status == 200 and answer.json()["count"] == 1 and answer.json()["passed"] == 0, answer


def test_a_correction_keeps_identity_and_place_and_every_revision():
    with Server() as server:
        outbox = Outbox(server)
        first, = dead(outbox)
        outbox.say("acme", "refused-0")
        path = f"{BASE}/messages/{first}"

        def correct(payload, **more):
            return server.call("POST", path + "/correct", body={"payload": payload, "reason": "wrong state", **more})
        told_only = correct('{"state": "open"}', dry_run=True).json()
        assert told_only["dry_run"] is True and told_only["diff"] == [{"op": "replace", "path": "/state"}], told_only
        assert len(rows_of(server, path + "/revisions")) == 1
        done = correct('{"state":  "open"}', revision=1)
        assert done.status == 200 and done.json() == {"revision": 2, "revived": 1, "dry_run": False, "accepted": None,
                                                      "diff": [{"op": "replace", "path": "/state"}]}, done
        assert correct('{"state": "x"}', revision=1).json()["code"] == "REVISION_CHANGED"
        assert correct('{"state":  "open"}').json()["code"] == "CONTENT_SAME"
        for wrong in ("[]", "null", "{", '{"a":1}x'):
            assert correct(wrong).status == 422, wrong
        revisions = rows_of(server, path + "/revisions")
        assert [(row["revision"], row["reason"]) for row in revisions] == [(1, None), (2, "wrong state")] and "open" not in json.dumps(revisions)
        shown = server.call("POST", path + "/reveal", body={"reason": "to check"}).json()
        assert shown == {"revision": 2, "payload": '{"state":  "open"}'}, "byte for byte"
        assert server.call("POST", path + "/reveal", body={"reason": "to check", "revision": 1}).json()["payload"] == '{"state": "refused"}'
        assert server.call("POST", path + "/reveal", body={"reason": "to check", "revision": 9}).status == 404
        lane, = rows_of(server, BASE + "/lanes")
        assert (lane["message_id"], lane["head_sequence"], lane["behind"]) == (first, "1", 1) and outbox.messages() == 2, lane
        assert len(outbox.ask("SELECT 1 FROM {p}outbox_operation WHERE action = 'trilha.outbox-message.corrected'")) == 1
        outbox.work("--stdout")
        assert correct('{"state": "late"}').json()["code"] == "MESSAGE_FINISHED"


def test_the_content_is_shown_for_a_reason_alone_and_the_trail_keeps_it():
    with Server() as server:
        outbox = Outbox(server)
        message = outbox.say("acme", "1", '{"secret": "rosebud"}')
        for path in [f"{BASE}/messages/{message}{part}" for part in OF_MESSAGE] + [BASE + part for part in READS]:
            assert b"rosebud" not in server.get(path).body, path
        for body in ({}, {"reason": ""}, {"reason": None}, {"reason": "x" * 2001}):
            assert server.call("POST", f"{BASE}/messages/{message}/reveal", body=body).status == 400, body
        assert outbox.trail() == []
        answer = server.call("POST", f"{BASE}/messages/{message}/reveal", body={"reason": "the customer asks"})
        assert answer.json() == {"revision": 1, "payload": '{"secret": "rosebud"}'}, answer
        assert [(row[0], row[2]) for row in outbox.trail()] == [("trilha.outbox-message.revealed", "the customer asks")]
        assert "rosebud" not in (server.store.path / "serve.log").read_text(encoding="utf-8")


def test_received_and_applied_are_facts_of_their_own_and_kept_once():
    with Server() as server:
        outbox = Outbox(server)
        message = outbox.say("acme", "1")
        path = f"{BASE}/messages/{message}/receipts"
        for fact, at in (("Received", "2026-06-01T10:00:00Z"), ("Applied", "2026-06-01T10:00:05Z")):
            said = {"destination": "erp", "fact": fact, "stated_at": at, "operation_id": "op-7"}
            assert [server.call("POST", path, body=said).json()["recorded"] for _ in range(2)] == [True, False], fact
        delivery, = server.get(f"{BASE}/messages/{message}").json()["deliveries"]
        assert delivery["received_at"] < delivery["applied_at"] and delivery["dispatched_at"] is None and delivery["said"] == "Applied", delivery
        facts = rows_of(server, path)
        assert [(row["fact"], row["source"], row["operation_id"]) for row in facts] == [("Received", "operator", "op-7"), ("Applied", "operator", "op-7")]
        for body, status in (({"destination": "erp", "fact": "Eaten"}, 400), ({"destination": "shop", "fact": "Applied"}, 404),
                             ({"destination": "erp"}, 400), ({"destination": "ERP", "fact": "Applied"}, 422),
                             ({"destination": "erp", "fact": "Applied", "revision": 7}, 404), ({"destination": "erp", "fact": "Applied", "stated_at": "x"}, 422)):
            assert server.call("POST", path, body=body).status == status, body


def test_a_worker_that_is_not_there_cannot_be_drained():
    with Server() as server:
        Outbox(server)
        answer = server.call("POST", f"{BASE}/workers/host:1:abc/drain", body={"reason": "deploy"})
        assert answer.status == 404 and answer.json()["code"] == "WORKER_NOT_FOUND", answer
        assert server.call("POST", f"{BASE}/workers/host:1:abc/drain", body={}).status == 400


def test_a_running_worker_is_told_and_ends_when_it_is_asked_to():
    with Server() as server:
        outbox = Outbox(server)
        worker = server.store.start("worker", "run", "--store", outbox.url, "--schema", "billing", "--destination", "erp", "--stdout")
        try:
            row, = server.until(lambda: rows_of(server, BASE + "/workers"))
            assert (row["status"], row["destinations"]) == ("running", "erp"), row
            name = urllib.parse.quote(row["worker"], safe="")
            answer = server.call("POST", f"{BASE}/workers/{name}/drain", body={"reason": "deploy"})
            assert answer.status == 200 and answer.json()["worker"] == row["worker"], answer
            worker.communicate(timeout=180)
            assert worker.returncode == 0 and rows_of(server, BASE + "/workers") == []
        finally:
            if worker.poll() is None:
                worker.kill()
                worker.communicate()
        asked = outbox.ask("SELECT reason FROM {p}outbox_upkeep WHERE action = 'trilha.outbox-worker.drained'")
        assert asked == [("deploy",)], asked


def test_no_method_on_any_path_makes_a_message_and_no_stranger_learns_a_route():
    with Server() as server:
        outbox = Outbox(server)
        message, = dead(outbox)
        new = {"tenant_id": "acme", "aggregate_type": "invoice", "aggregate_key": "new", "message_type": "invoice.issued", "version": "1.0.0",
               "payload": "{}", "origin": "billing", "correlation_id": NIL, "message_id": NIL, "destination": "erp", "reason": "x"}
        paths = ["/api/v1/outbox", "/api/v1/outbox/", "/api/v1/outbox/sources", BASE, BASE + "/", BASE + "/messages", BASE + "/messages/",
                 BASE + "/enqueue", BASE + "/callbacks/erp", f"{BASE}/messages/{NIL}"]
        paths += [BASE + part for part in READS + ("/retry", "/discard", "/workers/x/drain")]
        paths += [f"{BASE}/messages/{message}{part}" for part in OF_MESSAGE + tuple("/" + act for act in ACTS)]
        for path in paths:
            for method in ("POST",) + OTHERS:
                answer = server.call(method, path, body=new)
                assert answer.status in (400, 404, 405), (method, path, answer)
            for token, status in ((None, 401), ("x", 401), (server.issue("--role", "user"), 403)):
                refused = server.get(path, token=token), server.call("POST", path, body=new, token=token)
                for answer in refused:
                    assert answer.status == status and set(answer.json()) == REFUSAL, (path, answer)
                assert refused[0].body == server.get("/nothing", token=token).body
        assert outbox.messages() == 1 and outbox.trail() == []
        assert server.call("GET", f"{BASE}/messages/{message}/retry").headers["allow"] == "POST"
        assert server.call("PUT", f"{BASE}/messages/{message}/receipts").headers["allow"] == "GET, HEAD, POST"


def test_hostile_paths_queries_and_bodies_are_refused_and_change_nothing():
    with Server() as server:
        outbox = Outbox(server)
        message, = dead(outbox)
        assert server.get("/api/v1/outbox/nowhere/status").json() == {"type": "about:blank", "title": "Not Found", "status": 404, "code": "SOURCE_NOT_FOUND",
                                                                      "detail": "no outbox is registered by this name"}
        for word in ("x", "", "%2e%2e", NIL + "0", "%00", "%", "%zz", "%ff", "' OR 1=1 --".replace(" ", "%20"), "a" * 3000, "%F0%9F%92%A5", "1%3B%20DROP"):
            for path in (f"{BASE}/messages/{word}", f"{BASE}/messages/{word}/revisions", f"/api/v1/outbox/{word}/status", f"{BASE}/{word}"):
                answer = server.get(path)
                assert answer.status in (400, 404) and answer.headers["content-type"] == PROBLEM, (path, answer)
            answer = server.call("POST", f"{BASE}/messages/{word}/retry", body=ACTS["retry"])
            assert answer.status in (400, 404), (word, answer)
        for act, good in ACTS.items():
            path = f"{BASE}/messages/{message}/{act}"
            first = next(iter(good))
            wrong = ["", "null", "[]", "7", '"x"', "{", "{}", json.dumps(good)[:-1], json.dumps({**good, "more": 1}), json.dumps({**good, first: None}),
                     json.dumps({**good, first: {"$gt": ""}}), json.dumps({**good, first: ""}), json.dumps({**good, first: "a\x00b"}),
                     json.dumps(good)[:-1] + ', "reason": "a", "reason": "b"}', "[" * 5000, '{"a":' * 100 + "1" + "}" * 100]
            for body in wrong:
                answer = server.call("POST", path, body=body, Content_Type="application/json")
                assert answer.status == 400, (act, body[:80], answer)
            for kind in ("text/plain", "application/x-www-form-urlencoded", "application/jsonx", ""):
                assert server.call("POST", path, body=json.dumps(good), Content_Type=kind).status == 415, kind
            assert server.call("POST", path + "?x=1", body=good).status == 400
            unknown = server.call("POST", f"{BASE}/messages/{NIL}/{act}", body=good)
            assert unknown.status == 404 and unknown.json()["code"] == "MESSAGE_NOT_FOUND", (act, unknown)
        assert server.call("POST", f"{BASE}/messages/{message}/correct", body={"payload": '{"a":"' + "x" * 70000 + '"}', "reason": "r"}).status == 413
        assert [row for row in outbox.trail() if not row[0].endswith("revealed")] == []


def test_a_token_for_some_tenants_sees_and_changes_nothing_of_others():
    with Server(access=", tenant_claim: tenant") as server:
        outbox = Outbox(server)
        own, = dead(outbox)
        other, = dead(outbox, 1, "other")
        acme, two, nobody = server.issue("--tenant", "acme"), server.issue("--tenant", "acme", "--tenant", "third"), server.issue()
        everyone = server.issue("--tenant", "*")
        issued = server.get("/api/v1/audit-logs?action=trilha.token.issued", token=everyone).json()["linhas"]
        assert [row["metadata"].get("tenants") for row in issued] == [None, "acme", "acme, third", None, "*"], issued
        assert [row["tenant_id"] for row in rows_of(server, BASE + "/lanes", token=acme)] == ["acme"]
        assert server.get(BASE + "/lanes", token=two).json()["code"] == "TENANT_MISSING"
        assert len(rows_of(server, BASE + "/lanes?tenant=acme", token=two)) == 1 and rows_of(server, BASE + "/lanes?tenant=third", token=two) == []
        assert len(rows_of(server, BASE + "/lanes", token=everyone)) == len(rows_of(server, BASE + "/lanes?tenant=other", token=everyone)) + 1
        for path in ("/lanes?tenant=other", "/inbox?tenant=other", "/inbox/conflicts?tenant=other", "/status", "/workers", "/check"):
            answer = server.get(BASE + path, token=acme)
            assert answer.status == 403 and set(answer.json()) == REFUSAL, (path, answer)
        for path in (BASE + "/lanes", BASE + "/lanes?tenant=acme", "/api/v1/outbox/sources"):
            assert server.get(path, token=nobody).status == 403, path
        for part in OF_MESSAGE:
            hidden, absent = (server.get(f"{BASE}/messages/{i}{part}", token=acme) for i in (other, NIL))
            assert hidden.status == 404 and hidden.body == absent.body, (part, hidden)
            assert server.get(f"{BASE}/messages/{own}{part}", token=acme).status == 200
        for act, body in ACTS.items():
            hidden, absent = (server.call("POST", f"{BASE}/messages/{i}/{act}", body=body, token=acme) for i in (other, NIL))
            assert hidden.status == 404 and hidden.body == absent.body, (act, hidden)
        many = {"destination": "erp", "before": "2999-01-01T00:00:00Z", "reason": "all", "dry_run": False}
        assert server.call("POST", BASE + "/retry", body={**many, "tenant": "other"}, token=acme).status == 403
        assert outbox.trail() == []
        assert server.call("POST", BASE + "/retry", body=many, token=acme).json()["count"] == 1 and len(outbox.trail()) == 1
        assert server.call("POST", f"{BASE}/workers/x/drain", body={"reason": "r"}, token=acme).status == 403


def test_listing_sources_needs_a_role_of_its_own_which_gives_nothing_else():
    with Server(access=", tenant_claim: tenant") as server:
        Outbox(server)
        for words in (("--tenant", "*"), ("--tenant", "*", "--role", "sources")):
            answer = server.get(SOURCES, token=server.issue(*words))
            assert answer.status == 403 and set(answer.json()) == REFUSAL, (words, answer)
        everyone, lister = server.issue("--tenant", "*"), server.issue(*LISTER)
        assert [row["source"] for row in rows_of(server, SOURCES, token=lister)] == ["billing"]
        for path in READS:
            assert server.get(BASE + path, token=lister).status == 403, path
        assert rows_of(server, "/api/v1/audit-logs?action=trilha.token.issued", token=everyone)[-1]["metadata"]["role"] == "admin, sources"


def test_delayed_messages_are_listed_and_cancelled_within_the_tokens_tenants():
    with Server(access=", tenant_claim: tenant") as server:
        outbox = Outbox(server)
        for tenant, key in (("acme", "a"), ("acme", "b"), ("other", "a")):
            outbox.delay(tenant, key)
        acme, everyone = server.issue("--tenant", "acme"), server.issue("--tenant", "*")
        page = server.get(BASE + "/delayed", token=everyone).json()
        assert page["linhas"] == told(outbox, "outbox", "delayed") and page["counts"] == {"waiting": 3, "overdue": 0, "next_due_at": "2100-01-01T00:00:00Z"}
        first, second, other = page["linhas"]
        own = server.get(BASE + "/delayed?limite=1", token=acme).json()
        assert own["linhas"] == [first] and "counts" not in own and rows_of(server, f"{BASE}/delayed?apos={own['proximo']}", token=acme) == [second]
        assert [rows_of(server, f"{BASE}/delayed?message_id={each['message_id']}", token=acme) for each in (second, other)] == [[second], []]
        assert server.get(BASE + "/delayed?tenant=other", token=acme).status == 403 and server.get(BASE + "/delayed?overdue=1", token=acme).status == 400

        def post(message, act):
            short = f"{message['message_id'][:8]}-{message['message_id'][-8:]}"
            return [server.call("POST", f"{BASE}/messages/{name}/{act}", body={"reason": "paid"}, token=acme).status for name in (short, message["message_id"])]

        assert post(other, "reveal") == post(other, "cancel") == [404, 404] and post(first, "reveal") == [200, 200] and post(first, "cancel") == [200, 404]
        assert told(outbox, "outbox", "delayed") == [second, other]


def test_a_schedule_is_listed_only_for_all_tenants() -> None:
    with Server(access=", tenant_claim: tenant") as server:
        outbox = Outbox(server)
        past, future = ("'2020-06-15 00:00Z'", "'2100-01-01 00:00Z'") if KIND == "postgresql" else (1592179200 * 10**6, 4102444800 * 10**6)
        outbox.ask(f"INSERT INTO {{p}}outbox_declared_schedule VALUES ('b', 'nightly', '30 2 * * *', 'UTC', 'due', '', {past})")
        outbox.ask(f"INSERT INTO {{p}}outbox_schedule VALUES ('nightly', '30 2 * * *', 'UTC', '{'0' * 32}', {past}, {future}, {past}, NULL, NULL, NULL)")
        listed = server.get(BASE + "/delayed", token=server.issue("--tenant", "*")).json()["schedules"]
        assert listed == told(outbox, "outbox", "delayed", "--schedules") == [{
            "name": "nightly", "cron": "30 2 * * *", "time_zone": "UTC", "last_at": "2020-06-15T00:00:00Z", "last_message_id": None,
            "next_at": "2100-01-01T00:00:00Z", "state": "scheduled", "succeeded_at": None, "stuck_message_id": None}]
        assert "schedules" not in server.get(BASE + "/delayed", token=server.issue("--tenant", "acme")).json()


def test_the_role_that_lists_sources_is_configured_and_needed_without_a_tenant_claim_too():
    with Server(access=", sources_role: platform") as server:
        assert server.get(SOURCES).status == server.get(SOURCES, token=server.issue(*LISTER)).status == 403
        assert rows_of(server, SOURCES, token=server.issue("--role", "platform", "--role", "admin")) == []


def test_a_token_for_some_tenants_does_not_read_messages_of_others_from_the_log():
    with Server(access=", tenant_claim: tenant") as server:
        everyone = server.issue("--tenant", "*")
        for token in (server.issue("--tenant", "acme"), server.issue()):
            for path in ("/api/events", f"/api/events/{NIL}", f"/api/events/trace/{NIL}", "/api/v1/dead-letters", f"/api/v1/dead-letters/{NIL}",
                         "/api/v1/dead-letter-stats", "/api/v1/consumers", "/api/v1/audit-logs"):
                answer = server.get(path, token=token)
                assert answer.status == 403 and set(answer.json()) == REFUSAL, (path, answer)
                assert server.get(path, token=everyone).status != 403, path
            assert server.call("POST", "/api/events/dlq/reprocessar", body={"colonia": "D-4"}, token=token).status == 403
            assert server.get("/api/v1/event-types", token=token).status == server.get("/api/v1/error-codes", token=token).status == 200


def test_looking_at_all_tenants_at_once_is_audited():
    with Server() as server:
        outbox = Outbox(server)
        outbox.say("acme", "1")
        for path in ("/lanes", "/inbox", "/inbox/conflicts", "/lanes?tenant=acme", "/inbox?tenant=acme", "/lanes?status=wrong&x=1"):
            server.get(BASE + path)
        rows = server.get("/api/v1/audit-logs?entity=outbox").json()["linhas"]
        assert [(row["action"], row["entity_id"], row["change_type"]) for row in rows] == [
            ("trilha.outbox-lane.viewed", "billing", "Accessed"), ("trilha.inbox-message.viewed", "billing", "Accessed"),
            ("trilha.inbox-conflict.viewed", "billing", "Accessed")], rows
        assert server.get("/api/v1/outbox/nowhere/lanes").status == 404
        assert len(server.get("/api/v1/audit-logs?entity=outbox").json()["linhas"]) == 3


def test_an_outbox_that_is_not_there_or_cannot_be_reached_is_503_and_the_rest_goes_on():
    with Server() as server:
        server.stop()
        assert server.store.run("init", "--store", "sqlite:plain.db").status == 0
        server.settings["sources"] = (f"[{{name: away, store: 'sqlite:{server.store.path}/nowhere/app.db'}}, "
                                      f"{{name: none, store: 'sqlite:{server.store.path}/nothing.db'}}, "
                                      f"{{name: empty, store: 'sqlite:{server.store.path}/plain.db', schema: nothing}}]")
        server.configure()
        server.start()
        for source, code in (("away", "S"), ("none", "S"), ("empty", "OUTBOX_NOT_INSTALLED")):
            answer = server.get(f"/api/v1/outbox/{source}/status")
            fix = {"detail"} if answer.json()["code"] == "OUTBOX_NOT_INSTALLED" else set()
            assert answer.status == 503 and answer.json()["code"].startswith(code) and set(answer.json()) == REFUSAL | {"code"} | fix, answer
        assert server.get("/api/events").status == 200 and len(rows_of(server, SOURCES, token=server.issue(*LISTER))) == 3


if __name__ == "__main__":
    tap.run(globals())
