# costs: what SQLite compiles for an enqueue. A driver without prepared statements pays that each time, under the write lock.
"""test_enqueue.py PROGRAM"""
import contextlib
import sqlite3
import sys
from collections.abc import Iterator

from release.deployment import OUTBOX, Deployment
from support import tap

Message = dict[str, object]
UUID = "0123abcd-0000-4000-8000-00000000ABCD"
MESSAGE: Message = {"tenant_id": "acme", "aggregate_type": "invoice", "aggregate_key": "new", "message_type": "invoice.issued", "version": "1.20.3-rc.1+b7",
                    "payload": "{}", "origin": "shop", "correlation_id": UUID, "message_id": UUID, "company_id": None, "causation_id": UUID,
                    "traceparent": f"00-{'a1' * 16}-{'b2' * 8}-01", "occurred_at": None}


@contextlib.contextmanager
def outbox(upgraded: bool) -> Iterator[sqlite3.Connection]:
    with Deployment("sqlite", sys.argv[1]) as site:
        site.load_fixture("0.4.0")
        if upgraded:
            site.run("outbox", "install", *OUTBOX)
        with site.connect() as database:
            yield database


def enqueue(database: sqlite3.Connection, messages: list[Message], verb: str = "INSERT") -> sqlite3.Cursor:
    rows = ", ".join([f"({', '.join('?' * len(MESSAGE))})"] * len(messages))
    return database.execute(f"{verb} INTO billing_outbox_enqueue ({', '.join(MESSAGE)}) VALUES {rows}", [value for each in messages for value in each.values()])


def instructions(database: sqlite3.Connection, rows: int = 1) -> int:
    return len(enqueue(database, [MESSAGE] * rows, "EXPLAIN INSERT").fetchall())


def refusal(database: sqlite3.Connection, messages: list[Message]) -> str | None:
    try:
        enqueue(database, messages)
    except sqlite3.IntegrityError as error:
        return str(error)
    return None


def test_an_enqueue_compiles_to_at_most_half_the_instructions_of_release_0_4_0() -> None:
    with outbox(upgraded=False) as old, outbox(upgraded=True) as new:
        print(f"# SQLite {sqlite3.sqlite_version}: {instructions(new)} instructions, and {instructions(old)} in 0.4.0")
        assert instructions(new) <= instructions(old) / 2
        assert instructions(new, rows=20) < instructions(new) * 1.5


def test_several_rows_are_enqueued_in_their_order_and_all_or_none() -> None:
    messages = [MESSAGE | {"message_id": None, "aggregate_key": f"new {n % 3}", "payload": f'{{"n": {n}}}'} for n in range(600)]
    with outbox(upgraded=True) as database:
        assert "NO_ROUTE" in str(refusal(database, [*messages, MESSAGE | {"message_type": "unrouted"}]))
        assert "MESSAGE_ID_TAKEN" in str(refusal(database, [MESSAGE, *messages, MESSAGE]))
        enqueue(database, messages)
        for key in range(3):
            stored = database.execute("SELECT payload FROM billing_outbox_message WHERE aggregate_key = ? ORDER BY aggregate_sequence", [f"new {key}"])
            assert [payload for payload, in stored] == [each["payload"] for each in messages[key::3]]


def near(text: str) -> Iterator[object]:
    """The text with one character changed, added, removed or swapped, and values of other kinds."""
    yield from (None, "", 7, 1.5)
    for at in range(len(text) + 1):
        yield text[:at] + text[at:at + 2][::-1] + text[at + 2:]
        yield from (text[:at] + other + text[at + width:] for other in ("", *"0aFg-+.?é \0") for width in (0, 1))


def test_the_shorter_checks_answer_as_those_of_release_0_4_0() -> None:
    with outbox(upgraded=False) as old, outbox(upgraded=True) as new:
        old.execute("BEGIN")
        new.execute("BEGIN")
        for name in ("version", "correlation_id", "message_id", "causation_id", "traceparent"):
            answers = []
            for value in near(str(MESSAGE[name])):
                message = MESSAGE | {"message_id": None, name: value}
                answers.append(refusal(new, [message]))
                assert answers[-1] == refusal(old, [message]), (name, value)
            assert None in answers and any(f"{name} must be" in str(answer) for answer in answers)


tap.run(globals())
