# serve: answers, dismissals, retirements and resends, on the command line and in the API.
import json

from support import tap
from support.outboxes import Outbox
from support.receiver import Receiver
from support.server import KIND, Server
from support.stores import order, parsed

BASE = "/api/v1/outbox/billing"
SECRET = "529.982.247-25"
ANSWER = json.dumps({"error": "invalid currency", "field": "currency", "customer": SECRET})
HIDDEN = "the error text is hidden: run `trilha outbox show ID --errors --reason TEXT`"
STORED = "the error text is hidden [ERROR_TEXT_HIDDEN]"
CONSUME = ("consume", "-t", "pedido.criado", "--from", "start", "--each", "-c")


def webhook(receiver):
    return "--webhook", receiver.url + "/", "--allow-network", "127.0.0.1"


def ok(server, *words):
    outcome = server.store.run(*words)
    assert outcome.status == 0, outcome
    return outcome.out


def post(server, path, status=200, token=True, **body):
    answer = server.call("POST", path, body={"reason": "ticket 12", **body}, token=token)
    assert answer.status == status, answer
    return answer.json()


def audited(server, action):
    return server.get("/api/v1/audit-logs/search?action=" + action).json()["linhas"]


def states(server, *words):
    return [(row["colonia"], row["state"]) for row in parsed(ok(server, "consumers", "list", "--json", *words))]


def letters(server, status):
    return [row["id"] for row in parsed(ok(server, "dlq", "list", "--status", status, "--json"))]


def test_a_hidden_error_is_stored_as_a_code_and_every_stored_notice_names_the_command():
    with Server() as server:
        outbox = Outbox(server)
        message = outbox.say("acme", "1")
        outbox.work("--exec", "sh", "-c", f"echo no customer {SECRET} >&2; exit 65")
        assert [row[0] for row in outbox.ask("SELECT error_text FROM {p}outbox_lane")] == [f"exit status 65; {STORED}"]

        def check(start):
            rows = [row for path in ("lanes", "blocked", "blocked?by=cause") for row in server.get(f"{BASE}/{path}").json()["linhas"]]
            assert [row["error_text"] for row in rows] == [start + HIDDEN] * 3, rows
            assert f"trilha outbox show {message} --errors --reason TEXT" in ok(server, "outbox", "lanes")
        check("exit status 65; ")
        outbox.ask("DROP TRIGGER " + ("outbox_lane_hides_error_text ON {p}outbox_lane" if KIND == "postgresql" else "{p}outbox_lane_hides_error_text"))
        for start in ("", "ended by signal 9; "):  # lanes that failed before 0.8.0
            outbox.ask(f"UPDATE {{p}}outbox_lane SET error_text = '{start}{HIDDEN.replace('--errors', '--answers')}'")
            check(start)


def test_answers_and_error_texts_are_read_only_by_an_audited_reveal_and_go_with_the_payload():
    with Server(access=", viewer_role: viewer, tenant_claim: tenant") as server, Receiver() as receiver:
        outbox = Outbox(server)
        operator, viewer = server.issue("--tenant", "acme"), server.issue("--role", "viewer", "--tenant", "acme")
        receiver.status, receiver.body = 422, ANSWER.encode()
        refused = outbox.say("acme", "1")
        outbox.work(*webhook(receiver))
        receiver.body = b"\x00\xff" + "é".encode() * 30000
        binary = outbox.say("acme", "2")
        outbox.work(*webhook(receiver))
        printed = outbox.say("acme", "3")
        outbox.work("--exec", "sh", "-c", f"echo no customer {SECRET} >&2; exit 65")
        receiver.status, receiver.body = 401, b"the key has expired"
        held = outbox.say("acme", "4")
        for _ in range(2):  # the fifth failure in a row opens the breaker
            server.store.run("outbox", "probe", "--destination", "erp")
            server.store.run("worker", "run", "--destination", "erp", "--once", *webhook(receiver))

        seen = "".join(server.get(f"{BASE}/{path}", token=viewer).body.decode()
                       for path in ("lanes", "blocked", f"messages/{refused}/attempts", f"messages/{printed}/attempts", f"messages/{printed}"))
        seen += "".join(ok(server, "outbox", *words, "--json") for words in (["lanes"], ["breakers"], ["show", printed, "--attempts"]))
        assert SECRET not in seen and "expired" not in seen and "answered 422" in seen and "answered 401" in seen and f"exit status 65; {HIDDEN}" in seen, seen
        if KIND == "postgresql":
            rows = outbox.ask(f"SELECT error_text FROM {{p}}outbox_attempts('{printed}') UNION SELECT error_text FROM {{p}}outbox_lane")
            assert SECRET not in str(rows), rows
            attempts = [outbox.ask(f"SELECT count(attempt) FROM {{p}}outbox_attempts('{printed}', '{name}')")[0][0] for name in ("erp", "other")]
            assert [int(count) for count in attempts] == [1, 0], attempts
        post(server, f"{BASE}/messages/{refused}/attempts/reveal", 403, viewer)
        post(server, f"{BASE}/messages/{refused}/attempts/reveal", 404, server.issue("--tenant", "other"))
        assert server.store.run("outbox", "show", refused, "--errors").status == 2 and outbox.trail() == []

        def reveal(message):
            return post(server, f"{BASE}/messages/{message}/attempts/reveal", token=operator)
        answer, = reveal(refused)["answers"]
        assert (answer["status"], answer["body"], answer["destination"]) == (422, ANSWER, "erp") and answer["duration_ms"] >= 0, answer
        assert [(row[0], row[2]) for row in outbox.trail()] == [("trilha.outbox-message.revealed", "ticket 12")]
        assert reveal(binary)["answers"][0]["body"] == "??" + "é" * 511
        assert {(row["status"], row["body"]) for row in reveal(held)["answers"]} == {(401, "the key has expired")}
        assert server.get(f"{BASE}/breakers", token=server.issue("--tenant", "*")).json()["last_answered"] == [{"destination": "erp", "message_id": held}]
        assert f"trilha outbox show {held} --errors" in server.store.run("outbox", "status").err
        assert [row["error_text"] for row in reveal(printed)["attempts"]] == [f"exit status 65: no customer {SECRET}"]
        shown = ok(server, "outbox", "show", refused, "--errors", "--reason", "x")
        assert "HTTP 422" in shown and ANSWER in shown, shown
        assert parsed(ok(server, "outbox", "show", refused, "--errors", "--reason", "x", "--json"))[-1] == answer
        assert ok(server, "outbox", "show", refused, "--attempts", "--reveal", "--reason", "x") == "{}\n"  # the payload

        outbox.ask(f"""UPDATE {{p}}outbox_message SET payload = '{{{{"trilha_apagado":{{{{}}}}}}}}' WHERE message_id = '{binary}'""")  # as an erasure does
        assert reveal(binary)["answers"] == [] and len(reveal(refused)["answers"]) == 1
        ok(server, "retry", "-d", "erp", "--before", "2999-01-01", "--reason", "fixed", "--yes")
        ok(server, "outbox", "probe", "--destination", "erp")  # the last message may still be in its backoff
        outbox.work("--stdout")
        ok(server, "purge", "run", "--messages", "0s", "--restore", "0s", "--reason", "done")
        assert outbox.messages() == 0 and outbox.ask("SELECT count(*) FROM {p}outbox_answer") == [("0",)]


def test_the_database_hides_a_text_whoever_stores_it():
    with Server() as server:
        outbox = Outbox(server)
        outbox.say("acme", "1")
        for code, text, shown in (("ERP_REFUSED", SECRET, STORED), ("COMMAND_FAILED", f"exit status 3 of {SECRET}", STORED),
                                  ("COMMAND_FAILED", "exit status 3", None),
                                  ("COMMAND_FAILED", f"ended by signal 11: {SECRET}", f"ended by signal 11; {STORED}"),
                                  ("COMMAND_FAILED", f"exit status 3; {STORED}", None), ("COMMAND_FAILED", "cannot run ./send: No such file", None),
                                  ("WEBHOOK_STATUS", "the receiver answered 500", None)):
            outbox.ask(f"UPDATE {{p}}outbox_lane SET error_code = '{code}', error_text = '{text}'")
            assert outbox.ask("SELECT error_text FROM {p}outbox_lane") == [(shown or text,)], (code, text)


def test_dismissed_dead_letters_are_closed_until_one_is_retried():
    with Server() as server:
        assert server.store.ndjson([order(n) for n in range(4)]).status == 0
        failing = ("--once", "--shell", "grep -q P-0 && echo first >&2 || echo other >&2; exit 1")
        for colony in "ab":
            ok(server, *CONSUME, colony, *failing)
        assert "would be dismissed: 4" in ok(server, "dlq", "dismiss", "-c", "a") and letters(server, "dismissed") == []
        for wrong, status in ((["1"], 2), (["1", "99", "-r", "x"], 1), (["1", "-c", "a", "-r", "x"], 2), (["-c", "a", "--yes"], 2)):
            assert server.store.run("dlq", "dismiss", *wrong).status == status and letters(server, "dismissed") == [], wrong
        ok(server, "dlq", "dismiss", "1", "--reason", "a test order")
        assert post(server, "/api/v1/dead-letters/1/dismiss", 409)["code"] == "DEAD_LETTER_STATE"
        group = {"colonia": "a", "error": server.get("/api/v1/dead-letters/2").json()["mensagem_erro"]}
        assert post(server, "/api/v1/dead-letters/dismiss", **group) == {"dismissed": 3, "newest_id": "4", "dry_run": True}
        assert post(server, "/api/v1/dead-letters/dismiss", newest_id="3", dry_run=False, **group)["dismissed"] == 2
        assert letters(server, "pendente") == ["4", "5", "6", "7", "8"]
        assert json.loads(ok(server, "dlq", "dismiss", "-c", "a", "--error", group["error"], "-r", "x", "--yes", "-j"))["dismissed"] == 1
        assert len(audited(server, "trilha.dead-letter-queue.dismissed")) == 3

        shown = server.get("/api/v1/dead-letters/1").json()
        assert (shown["status"], shown["dismissal"]["reason"]) == ("resolved", "a test order") and "a test order" in ok(server, "dlq", "show", "1")
        page = server.get("/api/v1/dead-letters/search?status=dismissed").json()
        assert len(page["linhas"]) == len(page["dismissals"]) == ok(server, "dlq", "list").lower().count("dismissed") == 4
        assert [row["colonia"] for row in server.get("/api/v1/dead-letters/groups").json()["linhas"]] == ["b", "b"]
        handling = ("--shell", "cat >> handled")
        ok(server, *CONSUME, "a", "--once", *handling)
        ok(server, "dlq", "reprocess", "-c", "a", "--each", *handling)
        assert not (server.store.path / "handled").exists()

        ok(server, "dlq", "retry", "1", "--reason", "it was real")
        assert post(server, "/api/v1/dead-letters/2/retry")["reason"] == "no live listener" and "2" in letters(server, "dismissed")
        ok(server, "dlq", "retry", "2", "--reason", "it was real too")
        ok(server, "dlq", "reprocess", "-c", "a", "--each", *handling)
        assert letters(server, "dismissed") == ["3", "4"] and letters(server, "resolved") == ["1", "2", "3", "4"]
        assert server.store.run("dlq", "retry", "1", "--reason", "it succeeded").status == 1


def test_a_dead_letter_whose_retry_was_killed_can_be_dismissed_and_is_by_retiring():
    with Server() as server:
        outbox, core = Outbox(server), "core." if KIND == "postgresql" else "core_"
        assert server.store.ndjson([order(n) for n in range(3)]).status == 0
        ok(server, *CONSUME, "a", "--once", "--shell", "exit 1")
        repairs = ("dlq", "dismiss", "1"), ("dlq", "dismiss", "-c", "a", "--error", "2", "--yes"), ("consumers", "retire", "a", "--yes")
        for number, repair in enumerate(repairs, 1):
            outbox.ask(f"UPDATE {core}dead_letter_queue SET status = 'retrying', mensagem_erro = '{number}' WHERE id = {number}")  # without a lease
            ok(server, *repair, "--reason", "obsolete")
            assert len(letters(server, "dismissed")) == number, repair


def test_a_type_that_is_named_like_a_partition_is_retired_until_its_consumer_runs_again():
    with Server() as server:
        consume = ("consume", "-c", "mailer", "-t", "kafka:orders/0", "--once", "--exec", "true")
        ok(server, *consume)
        ok(server, "consumers", "retire", "mailer", "-t", "kafka:orders/0", "--reason", "replaced", "--yes")
        assert states(server, "-c", "mailer") == [("mailer", "retired")]
        ok(server, *consume)
        assert states(server) == [("mailer", "stopped")]


def test_a_retired_consumer_is_not_reported_and_skips_nothing_when_it_starts_again():
    with Server() as server:
        assert server.store.ndjson([order(n) for n in range(2)]).status == 0
        handler = ("--shell", "e=$(cat); case $e in *P-0*) exit 1;; esac; echo \"$e\" >> handled")
        ok(server, *CONSUME, "other", "--once", "--shell", "exit 1")
        running = server.store.start(*CONSUME, "mailer", *handler)
        try:
            server.until(lambda: ("mailer", "live") in states(server))
            assert post(server, "/api/v1/consumers/mailer/retire", 409, dry_run=False)["code"] == "CONSUMER_RUNNING"
        finally:
            running.terminate()
            running.communicate()
        assert server.store.ndjson([order(n) for n in range(2, 5)]).status == 0
        assert post(server, "/api/v1/consumers/mailer/retire", 404, tipo="other.type")["code"] == "CURSOR_NOT_FOUND"
        counts = {"colonia": "mailer", "cursors": 1, "waiting": 3, "dead_letters": 1, "paused": False}
        for selection in ({}, {"tipo": "pedido.criado"}):
            assert post(server, "/api/v1/consumers/mailer/retire", **selection) == {**counts, "dry_run": True}
        assert "continues where it stopped" in ok(server, "consumers", "retire", "mailer") and ("mailer", "stopped") in states(server)
        assert json.loads(ok(server, "consumers", "retire", "-c", "mailer", "--reason", "replaced", "--yes", "--json")) == {**counts, "dry_run": False}
        assert post(server, "/api/v1/consumers/mailer/retire", dry_run=False)["cursors"] == 0 and len(audited(server, "trilha.consumer.retired")) == 1
        assert states(server) == [("other", "stopped")] and states(server, "-c", "mailer") == [("mailer", "retired")]
        assert letters(server, "dismissed") == ["3"] and len(letters(server, "pendente")) == 2
        for words in (["status"], ["doctor"]):
            assert "mailer" not in server.store.run(*words).out, words

        ok(server, "restore", "begin", "--reason", "drill")
        ok(server, "restore", "finish", "--reason", "drill")
        ok(server, "consumers", "move", "-c", "mailer", "-t", "pedido.criado", "--after", "3", "--reason", "one is obsolete")
        assert states(server) == [("other", "stopped")]
        ok(server, *CONSUME, "mailer", "--once", *handler)
        assert [event["payload"]["pedido"] for event in parsed((server.store.path / "handled").read_text())] == ["P-1", "P-3", "P-4"]
        assert ("mailer", "stopped") in states(server) and len(audited(server, "trilha.consumer.reactivated")) == 1


def test_the_api_counts_and_resends_only_the_callers_tenant_in_order():
    with Server(access=", tenant_claim: tenant") as server, Receiver() as receiver:
        outbox = Outbox(server)
        acme, path = server.issue("--tenant", "acme"), BASE + "/destinations/erp/resend"
        ids, foreign = [outbox.say("acme", "1") for _ in range(3)], outbox.say("other", "1")
        assert post(server, path, 409, acme, message_id=ids[0])["code"] == "MESSAGE_NOT_DELIVERED"
        outbox.work(*webhook(receiver))
        post(server, path, 404, acme, message_id=foreign, dry_run=False)
        post(server, path, 403, acme, since="1h", tenant="other", dry_run=False)
        for wrong in ({}, {"since": "yesterday"}, {"since": "1h", "message_id": ids[0]}):
            post(server, path, 400, acme, **wrong)
        counted = post(server, path, token=acme, message_id=ids[1])
        assert (counted["selected"], counted["messages"], counted["dry_run"], outbox.trail()) == (1, 2, True, []), counted
        assert "answers the others as duplicates" in ok(server, "outbox", "resend", ids[1], "-d", "erp")
        assert "outbox resend" in server.store.run("retry", ids[1], "-d", "erp", "--reason", "lost").err
        for selection, first in (({"message_id": ids[1]}, 1), ({"since": "1h"}, 0)):
            receiver.requests.clear()
            assert post(server, path, token=acme, dry_run=False, **selection)["messages"] == 3 - first
            outbox.work(*webhook(receiver))
            got = [(request.headers["ce-id"], int(request.headers["ce-sequence"])) for request in receiver.requests]
            assert got == [(ids[i], i + 1) for i in range(first, 3)], got
        assert [row[0] for row in outbox.trail()] == ["trilha.outbox-message.resent"] * 2
        ok(server, "purge", "run", "--messages", "0s", "--restore", "0s", "--reason", "done")
        counted = post(server, path, token=acme, since="1h")
        assert (counted["messages"], counted["purged"]) == (0, 1), counted


def test_the_preview_of_a_discard_names_what_it_needs():
    with Server() as server:
        outbox = Outbox(server)
        outbox.say("acme", "1", '{"refused":1}')
        outbox.work()
        words = ("outbox", "discard", "-d", "erp", "--before", "2999-01-01", "--reason", "x")
        assert "may already have 1 of these" in ok(server, *words) and "may already have" not in ok(server, *words, "--override")
        assert post(server, BASE + "/discard", destination="erp", code="COMMAND_REFUSED")["unreconciled"] == 1
        refusal = post(server, BASE + "/discard", 409, destination="erp", code="COMMAND_REFUSED", dry_run=False)
        assert refusal["code"] == "RECONCILIATION_MISSING" and "SQLSTATE" not in refusal["detail"], refusal
        ok(server, *words, "--override", "--yes")

        outbox.say("acme", "2")
        outbox.work("--bus")  # the log has no such type
        selection = {"destination": "erp", "code": "EVENT_TYPE_NOT_FOUND"}
        assert post(server, BASE + "/discard", **selection)["unreconciled"] == 0
        assert post(server, BASE + "/discard", dry_run=False, **selection)["done"] == 1


def test_the_api_sends_messages_older_than_retry_days_only_when_asked():
    with Server() as server, Receiver() as receiver:
        outbox = Outbox(server, more=", retry_days: 0")
        message = outbox.say("acme", "1")
        outbox.work("--exec", "false")  # a failure that may have had an effect
        assert server.store.run("outbox", "probe", "--source", "billing", "--destination", "erp").status == 0
        many = {"destination": "erp", "code": "WEBHOOK_REFUSED", "dry_run": False}
        for receiver.status, path, body in ((422, f"/messages/{message}/retry", {"destination": "erp"}), (422, "/retry", many),
                                            (200, "/destinations/erp/resend", {"since": "1h", "dry_run": False})):
            outbox.work(*webhook(receiver))
            assert "dry_run" not in body or post(server, BASE + path, **{**body, "dry_run": True})["old"] == 1
            assert post(server, BASE + path, 409, **body)["code"] == "MESSAGE_TOO_OLD"
            post(server, BASE + path, allow_old=True, **body)
        assert len(outbox.trail()) == len(receiver.requests) == 3


if __name__ == "__main__":
    tap.run(globals())
