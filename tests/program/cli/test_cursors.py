# cli: cursors that were lost or do not fit the log, `consumers repair`, and `events tail` on a log that goes back.
import signal

from consumers import CONSUME, PYTHON, TYPE, consume, fill, finish, letters, sequences, stores
from support import tap, wait_until
from support.postgres_store import change
from support.stores import parsed

REPAIR = ("consumers", "repair", "--colony", "D-4")


def rewind(store, last, more=""):
    """Leaves the log as a backup taken after event `last`, long ago, has it. The colony's cursor stays."""
    reset = (f"SELECT setval('core.event_log_sequence_number_seq', {last})" if getattr(store, "url", None)
             else f"UPDATE sqlite_sequence SET seq = {last} WHERE name = 'core_event_log'")
    change(store, f"DELETE FROM core{{.}}event_log WHERE sequence_number > {last};"
                  f"UPDATE core{{.}}event_log SET criado_em = '2020-01-01T00:00:00.00Z'; {more} {reset}")


def listed(store):
    return parsed(store.run("consumers", "list", "--json").out)[0]


def expect_stop(store, code, state, resume_after):
    before = sequences(store)
    outcome = consume(store)
    assert outcome.status == 1 and f"[{code}]" in outcome.err and "trilha consumers repair --colony D-4" in outcome.err, outcome
    assert sequences(store) == before
    row = listed(store)
    assert (row["state"], row["lag_events"], row["resume_after"]) == (state, None, str(resume_after)), row


def wait_for_deliveries(store, expected):
    wait_until(lambda: sequences(store) == expected and listed(store)["last_sequence"] == str(expected[-1]), expected)


def repair_and_consume(store):
    before = len(sequences(store))
    assert store.run(*REPAIR, "--reason", "restored").status == 0
    assert consume(store).status == 0 and listed(store)["lag_events"] == 0
    return sequences(store)[before:]


def test_a_cursor_above_a_restored_log_stops_its_consumer_also_after_the_log_has_grown_past_it():
    for store in stores():
        fill(store, *"abcdef")
        assert consume(store, "--from", "start").status == 0
        rewind(store, 3)
        expect_stop(store, "CURSOR_AHEAD", "cursor-ahead", 3)
        table = store.run("consumers", "list")
        assert table.out.splitlines()[1].split()[3:7] == ["6", "-", "-", "cursor-ahead"] and "consumers repair" in table.err, table
        fill(store, *"ghijk")
        expect_stop(store, "CURSOR_DIVERGED", "cursor-diverged", 3)
        assert "would move from 6 to 3" in store.run(*REPAIR, "--dry-run").out and listed(store)["state"] == "cursor-diverged"
        assert repair_and_consume(store) == [4, 5, 6, 7, 8]
        audit = parsed(store.run("audit", "list", "--action", "trilha.consumer.repositioned", "--json").out)
        assert [row["metadata"] for row in audit] == [
            {"tipo": TYPE, "state": "cursor-diverged", "previous_sequence": "6", "last_sequence": "3", "reason": "restored"}]


def test_a_cursor_that_is_newer_than_all_of_core_is_noticed_by_its_time_and_one_that_an_application_moved_is_kept():
    for store in stores():
        fill(store, *"abc")
        assert consume(store, "--from", "start").status == 0
        rewind(store, 3, "UPDATE d4{.}consumer_offset SET last_sequence = 5, updated_at = '2021-01-01T00:00:00.00Z';")
        fill(store, *"defg")
        expect_stop(store, "CURSOR_DIVERGED", "cursor-diverged", 3)
        change(store, "UPDATE d4{.}consumer_offset SET updated_at = '2999-01-01T00:00:00.00Z'")
        assert consume(store).status == 0 and sequences(store) == [1, 2, 3, 6, 7]


def test_a_lost_cursor_is_not_seeded_at_the_end_of_the_log():
    for store in stores():
        fill(store, "a")
        assert consume(store, "--from", "start").status == 0
        for last, loss in enumerate(("DELETE FROM d4{.}consumer_offset", "DROP TABLE d4{.}consumer_offset"), 1):
            change(store, loss)
            fill(store, "b")
            expect_stop(store, "CURSOR_LOST", "cursor-lost", last)
            assert repair_and_consume(store) == [last + 1]
        change(store, "DELETE FROM d4{.}consumer_offset")
        again = consume(store, "--from", "start")
        assert again.status == 0 and "a cursor was deleted" in again.err and sequences(store)[3:] == [1, 2, 3], again


def test_a_running_consumer_follows_a_repair_and_stops_like_tail_when_the_log_goes_back():
    for store in stores():
        fill(store, *"abcd")
        consumer = store.start(*CONSUME, "--from", "start", "--exec", PYTHON, "handler.py")
        tail = store.start("events", "tail", "--after", "3")
        try:
            wait_for_deliveries(store, [1, 2, 3, 4])
            assert store.run(*REPAIR, "--type", TYPE, "--after", "2", "--reason", "again").status == 0
            wait_for_deliveries(store, [1, 2, 3, 4, 3, 4])
            assert tail.stdout.readline()
            rewind(store, 2)
            stopped, followed = finish(consumer), finish(tail)
        finally:
            consumer.send_signal(signal.SIGKILL)
            tail.send_signal(signal.SIGKILL)
        assert stopped.status == 1 and "[CURSOR_AHEAD]" in stopped.err, stopped
        assert followed.status == 1 and "[LOG_REWOUND]" in followed.err and "--after 4" not in followed.err, followed


def test_a_position_beyond_the_log_and_a_repair_of_nothing_are_refused():
    for store in stores():
        fill(store, *"ab")
        assert "[CURSOR_AHEAD]" in store.run("events", "tail", "--after", "150").err
        assert "the log ends at 2" in consume(store, "--from", "150").err
        assert "[CURSOR_NOT_FOUND]" in store.run(*REPAIR, "--reason", "x").err
        assert consume(store).status == 0
        assert store.run(*REPAIR).status == 2 and store.run(*REPAIR, "--reason", "x", "--after", "-1").status == 2
        assert "from 0 to 2" in store.run(*REPAIR, "--type", TYPE, "--after", "3", "--reason", "x").err
        assert "nothing to repair" in store.run(*REPAIR, "--after", "start", "--reason", "x").err
        assert listed(store)["last_sequence"] == "2"


def test_standard_error_is_cut_between_characters():
    for store in stores():
        fill(store, "a")
        for count in (9000, 100000):
            store.write("said.txt", "€" * count)
            store.run("consume", "--colony", f"D-{count}", "--type", TYPE, "--from", "start", "--once", "--each", "--shell", "cat said.txt >&2; exit 1")
        found = letters(store)
        assert [set(letter["mensagem_erro"] + letter["pilha_erro"]) for letter in found] == [{"€"}, {"€"}]


def test_a_replay_after_the_end_of_the_log_warns_and_succeeds():
    for store in stores():
        for name in ("a", "b"):
            assert store.publish({"pedido": name}).status == 0
        at_end = store.run("events", "replay", "--after", "2")
        assert (at_end.status, at_end.out, at_end.err) == (0, "", ""), at_end
        for more in ((), ("--specified",)):
            beyond = store.run("events", "replay", "--after", "3", *more)
            assert (beyond.status, beyond.out) == (0, "") and "--after 3 is beyond the end of the log, which is at 2" in beyond.err, beyond


if __name__ == "__main__":
    tap.run(globals())
