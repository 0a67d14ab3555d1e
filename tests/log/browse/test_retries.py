# browse: a bulk retry or dismissal takes what was shown, and reports what happened.
import json
from concurrent.futures import ThreadPoolExecutor

from support import tap
from support.browse import Checked, sql
from support.stores import order

CONSUME = ("consume", "--colony", "D-4", "--type", "pedido.criado", "--from", "start", "--each")
RETRY = "/api/v1/dead-letters/retry"
ACT = {"colonia": "D-4", "reason": "ticket 7", "dry_run": False}


def fail(server: Checked, count: int, handler: str = "exit 65", *words: str) -> None:
    """Leaves that many dead letters behind the cursor."""
    assert server.store.ndjson([order(n) for n in range(1, count + 1)]).status == 0
    server.store.run(*CONSUME, *words, "--shell", handler, "--once")
    server.succeed("consumers", "move", "--colony", "D-4", "--type", "pedido.criado", "--after", "end", "--reason", "only retries")


def await_handler(server: Checked, tipo: str = "pedido.criado") -> None:
    server.until(lambda: any(row["running"] for row in server.rows(f"/api/v1/handlers?tipo={tipo}")))


def counts(answer: dict) -> tuple:
    return answer["succeeded"], answer["failed"], answer["reason"]


def test_an_unfinished_retry_has_the_counts_so_far_and_can_be_awaited() -> None:
    handler = "body=$(cat); case $body in *P-2*) sleep 0.3; exit 65;; *P-3*) until test -e go; do sleep 0.05; done;; esac; echo >>handled"
    with Checked(api=", reprocess_wait_ms: 1000") as server:
        fail(server, 4)
        with server.running(*CONSUME, "--shell", handler):
            await_handler(server)
            again = {**ACT, "request": server.ask(RETRY, ACT)["request"]}
            server.until(lambda: counts(server.ask(RETRY, again)) == (1, 1, "not finished in time"))
            server.ask(RETRY, {**again, "dry_run": True}, status=400)
            (server.store.path / "go").touch()
            server.until(lambda: "request" not in server.ask(RETRY, again))
            assert counts(server.ask(RETRY, again)) == (3, 1, None) and len(server.lines("handled")) == 3
        assert [row["tentativas"] for row in server.rows("/api/v1/dead-letters")] == [2] * 4
        assert len(server.rows("/api/v1/audit-logs/search?action=trilha.dead-letter-queue.reprocessed")) == 1


def test_retries_that_a_consumer_takes_together_each_get_their_own_counts() -> None:
    handler = "case $(cat) in *P-1*) touch began; until test -e go; do sleep 0.05; done;; *P-3*) exit 65;; esac"
    with Checked(api=", reprocess_wait_ms: 1000") as server:
        fail(server, 3)
        sql(server, "UPDATE core.dead_letter_queue SET status = 'failed_permanent'")
        with server.running(*CONSUME, "--shell", handler), ThreadPoolExecutor() as pool:
            await_handler(server)
            server.ask("/api/v1/dead-letters/1/retry", {"reason": "ticket 7"})
            server.until((server.store.path / "began").exists)
            good, bad = (pool.submit(server.store.run, "retry", "--colony", "D-4", number, "--reason", "ticket 7") for number in "23")
            server.until(lambda: len(server.rows("/api/v1/dead-letters?status=pendente")) == 2)
            (server.store.path / "go").touch()
            assert good.result().status == 0 and "1 resolved, 0 failed again" in good.result().out, good.result()
            assert bad.result().status == 1 and "0 resolved, 1 failed again" in bad.result().out, bad.result()


def test_a_retry_keeps_its_failures_when_another_process_takes_over() -> None:
    handler = "echo >>tried; case $(cat) in *P-3*) until test -e go; do sleep 0.05; done;; esac; exit 65"
    with Checked(api=", reprocess_wait_ms: 1000") as server:
        fail(server, 5)
        sql(server, "UPDATE core.dead_letter_queue SET status = 'failed_permanent', tentativas = 50")
        with server.running(*CONSUME, "--shell", handler):
            await_handler(server)
            again = {**ACT, "request": server.ask(RETRY, ACT)["request"]}
            server.until(lambda: len(server.lines("tried")) == 3)
            server.succeed("consumers", "pause", "--colony", "D-4", "--reason", "deployment")
            (server.store.path / "go").touch()
        assert counts(server.ask(RETRY, again))[2] == "colony paused"
        server.succeed("consumers", "resume", "--colony", "D-4", "--reason", "deployed")
        with server.running(*CONSUME, "--shell", handler):
            server.until(lambda: counts(server.ask(RETRY, again)) == (0, 5, None))


def test_the_wait_for_a_retry_ends_with_a_pause() -> None:
    with Checked(api=", reprocess_wait_ms: 1000") as server:
        fail(server, 2)
        with server.running(*CONSUME, "--shell", "touch began; until test -e go; do sleep 0.05; done"):
            await_handler(server)
            again = {**ACT, "request": server.ask(RETRY, ACT)["request"]}
            server.until((server.store.path / "began").exists)
            server.succeed("consumers", "pause", "--colony", "D-4", "--reason", "enough")
            assert "request" in server.ask(RETRY, again), "the running handler still counts"
            (server.store.path / "go").touch()
            server.until(lambda: "request" not in server.ask(RETRY, again))
        assert server.ask(RETRY, again)["succeeded"] == len(server.rows("/api/v1/dead-letters?status=resolved")) > 0


def test_a_retry_whose_consumer_has_stopped_says_why() -> None:
    with Checked() as server, ThreadPoolExecutor() as pool:
        fail(server, 20)
        sql(server, "UPDATE core.dead_letter_queue SET status = 'failed_permanent'")
        with server.running(*CONSUME, "--shell", "touch began; sleep 1"):
            await_handler(server)
            retry = pool.submit(server.store.run, "retry", "--colony", "D-4", "--reason", "ticket 7", "--yes")
            server.until((server.store.path / "began").exists)
        outcome = retry.result()
        assert outcome.status == 1 and "no consumer of D-4 is running" in outcome.err, outcome


def test_dead_letters_of_a_dropped_type_are_left_alone_with_the_reason() -> None:
    with Checked() as server:
        kind = json.loads(server.succeed("registry", "show", "pedido.criado", "--json"))
        server.store.write("paid.json", json.dumps({name: kind[name] for name in ("versao", "descricao", "status", "schema")} | {"tipo": "pedido.pago"}))
        server.succeed("registry", "apply", "paid.json")
        assert server.store.ndjson([order(n, tipo="pedido.pago") for n in range(12)]).status == 0
        fail(server, 2, "exit 65", "--type", "pedido.pago")
        sql(server, "UPDATE core.dead_letter_queue SET status = 'failed_permanent' WHERE id = 1")
        with server.running(*CONSUME, "--shell", "cat >>handled"):
            await_handler(server)
            assert server.ask(RETRY, {**ACT, "dry_run": True})["unhandled"] == 12
            assert "would be retried: 2\n" in server.succeed("retry", "--colony", "D-4")
            outcome = server.store.run("retry", "--colony", "D-4", "--all", "--reason", "ticket 7", "--yes")
            assert "14 selected, 2 resolved, 0 failed again" in outcome.out and "handles their type: 12" in outcome.err and outcome.status == 1, outcome
            answer = server.ask(RETRY, ACT)
            assert (answer["unhandled"], answer["reason"]) == (12, "no handler for the type")
            assert server.ask("/api/v1/dead-letters/1/retry", {"reason": "ticket 7"})["reason"] == "no handler for the type"
            outcome = server.store.run("dlq", "reprocess", "--colony", "D-4")
            assert outcome.status == 1 and "no running consumer handles the type" in outcome.out, outcome
            sql(server, "UPDATE core.dead_letter_queue SET status = 'pendente' WHERE status = 'resolved'")
            outcome = server.store.run("dlq", "reprocess", "--colony", "D-4")
            assert outcome.status == 1 and "2 reprocessed: no running consumer handles the type" in outcome.out, outcome
        assert server.ask("/api/v1/dead-letters/1")["status"] == "failed_permanent"
        done = server.rows("/api/v1/audit-logs/search?action=trilha.dead-letter-queue.reprocessed")
        assert [row["metadata"].get("selected") for row in done] == [None, "2"]


def test_each_finding_selects_its_own_dead_letters() -> None:
    with Checked() as server:
        fail(server, 6, "grep -q P-6 && exit 66; exit 65")
        sql(server, "UPDATE core.dead_letter_queue SET status = 'failed_permanent' WHERE id < 3")
        found = {row["kind"]: row for row in map(json.loads, server.store.run("doctor", "--json").out.splitlines()) if row.get("colonia")}
        for kind, status, count, quoted in (("dead_letters", "pendente", 4, 3), ("dead_letters_exhausted", "failed_permanent", 2, 2)):
            finding = found[kind]
            assert finding["count"] == count and f"--status {status}" in finding["fix"], finding
            assert f"would be retried: {count}" in server.succeed("retry", "--colony", "D-4", "--status", status)
            assert f"dismissed: {quoted}" in server.succeed("dlq", "dismiss", "--colony", "D-4", "--status", status, "--cause", finding["cause_id"],
                                                            "--error", finding["cause"], "--reason", "ticket 7", "--yes")
        assert [row["id"] for row in server.rows("/api/v1/dead-letters?status=unresolved")] == ["6"]
        assert server.store.run("retry", "--colony", "D-4", "--status", "resolved").status == 2
        sql(server, "UPDATE core.dead_letter_queue SET status = 'resolved' WHERE id = 6")
        for path in ("/api/v1/dead-letters", "/api/v1/dead-letters/search"):
            assert [len(server.rows(f"{path}?status={status}")) for status in ("dismissed", "resolved", "resolved_only")] == [5, 6, 1]
        assert len(server.succeed("dlq", "list", "--status", "resolved", "--json").splitlines()) == 6
        table = server.succeed("dlq", "list", "--status", "resolved")
        assert "resolved" in table and "dismissed" not in table, table


if __name__ == "__main__":
    tap.run(globals())
