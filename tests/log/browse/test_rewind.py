# browse: an operator's rewind delivers the events of closed dead letters, and a refused retry changes nothing.
import json

from support import tap
from support.browse import Checked, sql
from support.stores import order

CONSUME = ("consume", "--colony", "D-4", "--type", "pedido.criado", "--from", "start", "--each")
HANDLER = 'body=$(cat); if echo "$body" | grep -qf failing; then exit 65; fi; echo "$body" >>handled'
COLONY = "/api/v1/consumers/D-4"
WHY = {"reason": "ticket 7"}


def consume(server: Checked, failing: str = "nothing fails", *words: str) -> list[int]:
    """Runs the consumer until it has caught up, and returns the events that it handled."""
    (server.store.path / "failing").write_text(failing + "\n")
    (server.store.path / "handled").write_text("")
    server.store.run(*CONSUME, "--shell", HANDLER, "--once", *words)
    return sorted(int(json.loads(line)["sequence_number"]) for line in server.lines("handled"))


def letters(server: Checked) -> dict[int, tuple[str, bool]]:
    """By event: the dead letter's status, and whether it is dismissed."""
    dismissed = {row["id"] for row in server.rows("/api/v1/dead-letters?status=dismissed")}
    return {int(row["sequence_number"]): (row["status"], row["id"] in dismissed) for row in server.rows("/api/v1/dead-letters")}


def letter_of(server: Checked, event: int) -> str:
    return next(row["id"] for row in server.rows("/api/v1/dead-letters") if row["sequence_number"] == str(event))


def close_letters(server: Checked) -> None:
    """Of seven events, 2 and 7 succeed in a retry, 3 is dismissed and 4 has no attempts left. The cursor stays at 6."""
    assert server.store.ndjson([order(n) for n in range(1, 8)]).status == 0
    assert consume(server, "P-[2347]") == [1, 5, 6]
    server.ask(f"/api/v1/dead-letters/{letter_of(server, 3)}/dismiss", {"dry_run": False, **WHY})
    sql(server, "UPDATE core.dead_letter_queue SET status = 'failed_permanent' WHERE sequence_number = 4")
    server.succeed("dlq", "reprocess", "--colony", "D-4", "--each", "--exec", "true")
    assert consume(server) == [], "the replay at a start skips a closed dead letter"


def move(server: Checked, after: str) -> dict:
    body = {"tipo": "pedido.criado", "after": after, **WHY}
    preview = server.ask(COLONY + "/cursor", body)
    assert server.ask(COLONY + "/cursor", {**body, "dry_run": False}) == {**preview, "dry_run": False}
    return preview


def test_a_rewind_delivers_every_event_that_its_preview_counts():
    with Checked() as server:
        close_letters(server)
        dismissed = letter_of(server, 3)
        told = server.succeed("consumers", "move", "--colony", "D-4", "--type", "pedido.criado", "--after", "start", "--dry-run")
        assert "delivered again: 7" in told and f"dismissed: 1 (dead letter {dismissed})" in told, told
        assert consume(server) == [], "a preview changes nothing"
        preview = move(server, "start")
        assert (preview["repeated"], preview["dismissed"], preview["dismissed_ids"]) == (7, 1, [dismissed])
        assert server.rows("/api/v1/consumers")[0]["lag_events"] == 7
        assert consume(server) == [1, 2, 3, 4, 5, 6, 7]
        assert set(letters(server).values()) == {("resolved", False)} and consume(server) == []
        assert server.ask(f"/api/v1/dead-letters/{dismissed}/retry", WHY)["selected"] == 0
        preview = move(server, "3")
        assert preview["repeated"] == 4 and "dismissed" not in preview
        assert consume(server, "nothing fails", "--concurrency", "3", "--order-by", "none") == [4, 5, 6, 7]


def test_concurrent_handlers_resolve_a_dismissed_dead_letter_too():
    with Checked() as server:
        close_letters(server)
        move(server, "2")
        assert consume(server, "nothing fails", "--concurrency", "3", "--order-by", "none") == [3, 4, 5, 6, 7]
        assert letters(server)[3] == ("resolved", False)


def test_a_rewind_lifts_the_skip_only_once():
    with Checked() as server:
        close_letters(server)
        assert move(server, "6")["repeated"] == 1
        assert consume(server, "P-7") == [] and letters(server)[7] == ("pendente", False)
        server.succeed("dlq", "reprocess", "--colony", "D-4", "--each", "--exec", "true")
        assert consume(server) == []


def test_a_dismissal_after_a_rewind_counts_and_a_move_forward_keeps_the_rest_due():
    with Checked() as server:
        close_letters(server)
        move(server, "start")
        server.ask(f"/api/v1/dead-letters/{letter_of(server, 4)}/dismiss", {"dry_run": False, **WHY})
        preview = move(server, "2")
        assert (preview["skipped"], preview["repeated"], preview["dismissed"]) == (2, 2, 1)
        assert consume(server) == [3, 5, 6, 7]


def test_a_move_that_skips_an_event_is_no_rewind():
    with Checked() as server:
        assert server.store.ndjson([order(n) for n in (1, 2)]).status == 0
        assert consume(server, "P-") == []
        server.succeed("dlq", "reprocess", "--colony", "D-4", "--each", "--exec", "true")
        assert move(server, "1")["repeated"] == 0 and consume(server) == []


def test_a_refused_retry_changes_nothing_and_the_trail_says_so():
    with Checked() as server:
        close_letters(server)
        before = letters(server)
        trail = "/api/v1/audit-logs/search?entity=dead-letter-queue&changes_only=true&limite=100"
        earlier = len(server.rows(trail))
        assert server.ask(f"/api/v1/dead-letters/{letter_of(server, 3)}/retry", WHY)["reason"] == "no live listener"
        server.succeed("consumers", "pause", "--colony", "D-4", "--reason", "maintenance")
        assert server.ask("/api/v1/dead-letters/retry", {"colonia": "D-4", "dry_run": False, **WHY})["reason"] == "colony paused"
        outcome = server.store.run("retry", letter_of(server, 3), "--reason", "ticket 7")
        assert outcome.status == 1 and "trilha consumers resume --colony D-4" in outcome.err, outcome
        outcome = server.store.run("dlq", "reprocess", "--colony", "D-4")
        assert outcome.status == 1 and "the colony is paused" in outcome.out, outcome
        assert letters(server) == before
        assert [(row["action"], row["metadata"]["outcome"]) for row in server.rows(trail)[:-earlier]] == [
            ("trilha.dead-letter-queue.retry-refused", why) for why in (*["colony paused"] * 3, "no live listener")]
        server.succeed("consumers", "resume", "--colony", "D-4", "--reason", "done")
        with server.running(*CONSUME, "--shell", HANDLER):
            server.until(lambda: server.rows("/api/v1/handlers")[0]["running"])
            assert server.ask(f"/api/v1/dead-letters/{letter_of(server, 3)}/retry", WHY)["succeeded"] == 1
        assert letters(server)[3] == ("resolved", False)


if __name__ == "__main__":
    tap.run(globals())
