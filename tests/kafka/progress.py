"""Unread records that do not move are a problem, whatever the cause. The cases wait for real limits, so they run side by side."""
import contextlib
import functools
import signal
import subprocess
import time
from collections.abc import Callable, Iterator
from typing import Any

from cluster import SCHEMA, TYPE, Service, Topic, consume, together, unreachable, until
from support import wait_until
from support.stores import parsed

PATIENCE_S = 180
STALLED_S = 25
GATED = "cat >/dev/null; touch called; while test -e called && ! test -e go; do sleep 1; done"


def shell(script: str, *words: str) -> tuple[str, ...]:
    return ("consume", "--colony", "stock", "--type", TYPE, "--each", *words, "--exec", "sh", "-c", script)


@contextlib.contextmanager
def consuming(words: tuple[str, ...], postgres: bool = True, members: int = 1) -> Iterator[tuple[Any, Any]]:
    topic = Topic(2)
    with Service(topic.settings(consume={}), postgres) as s:
        for _ in range(members):
            s.spawn(*words)
        held = "SELECT count(DISTINCT member), count(member) FROM core.kafka_position WHERE cluster_id IS NOT NULL"
        until(lambda: s.sql(held) == [(str(members), "2")], s.log, PATIENCE_S)
        yield s, topic


@contextlib.contextmanager
def left_open(s: Any, sql: str) -> Iterator[str]:
    """Gives the words that name the open transaction."""
    with subprocess.Popen(["psql", "-XqAt", "-v", "ON_ERROR_STOP=1", s.url], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as psql:
        assert psql.stdin and psql.stdout
        print(f"BEGIN; DO $$ BEGIN {sql}; END $$; SELECT pg_backend_pid();", file=psql.stdin, flush=True)
        yield f"process {int(psql.stdout.readline())} "


def problems(s: Any) -> list[str]:
    return [row["text"] for row in parsed(s.run("status", "--json").out)[0]["findings"] if row["level"] == "problem"]


def wait_for(s: Any, *words: str, meanwhile: Callable[[], object] = lambda: None) -> None:
    began = time.monotonic()

    def matching() -> list[str]:
        found = [text for text in problems(s) if all(word in text for word in words)]
        if not found:
            meanwhile()
        return found

    found = wait_until(matching, lambda: (problems(s), s.rows("kafka", "lag"), s.log()), PATIENCE_S, pause_s=3)
    print(f"# {time.monotonic() - began:.0f} s: {found[0]}")


def stays_calm(s: Any, seconds: int) -> None:
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        assert not (found := problems(s)), (found, s.rows("consumers", "list"), s.log())
        time.sleep(2)


def locked(tables: str, *words: str) -> None:
    """The first check finds it: nothing has watched the records arrive."""
    with consuming(consume(*words)) as (s, topic):
        with left_open(s, f"LOCK {tables} IN SHARE MODE") as blocker:
            for name in "ABC":
                topic.write({"pedido": name})
            time.sleep(STALLED_S + 3)
            began = time.monotonic()
            found, lag = problems(s), s.rows("kafka", "lag")[0]
            print(f"# both commands took {time.monotonic() - began:.1f} s: {found}")
            assert any("stock is stalled" in text and blocker in text for text in found), (found, lag)
            assert lag["lag_records"] == 3 and lag["lag_seconds"] >= STALLED_S, lag
            colonies = parsed(s.run("status", "--json").out)[0]["colonies"]
            assert [row["lag_events"] for row in colonies] == [3], colonies
        until(lambda: set(s.orders()) == set("ABC") and not problems(s), s.log, PATIENCE_S)


def unreadable() -> None:
    with consuming(consume()) as (s, _), left_open(s, "LOCK core.kafka_position") as blocker:
        wait_for(s, blocker)


def one_member_blocked() -> None:
    with consuming(consume(), members=2) as (s, topic), left_open(s, "PERFORM FROM core.kafka_position WHERE part = 0 FOR UPDATE") as blocker:
        topic.write({"pedido": "A"})
        wait_for(s, f"stalled on kafka:{topic.name}/0", blocker, meanwhile=lambda: topic.write({"pedido": "B"}, partition=1))


def rejoining_for_ever() -> None:
    with consuming(consume()) as (s, topic):
        s.sql("CREATE FUNCTION public.refuse() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE lock_not_available; END $$;"
              "CREATE TRIGGER refuse BEFORE INSERT ON core.kafka_inbox FOR EACH ROW EXECUTE FUNCTION public.refuse()")
        topic.write({"pedido": "A"})
        wait_for(s, "stock is stalled", "cause is unknown")


def signalled(number: int) -> None:
    with consuming(consume(), postgres=False) as (s, topic):
        s.started[0].send_signal(number)
        topic.write({"pedido": "A"})
        time.sleep(STALLED_S + 3)
        assert ["no process consumes" in text for text in problems(s)] == [True], problems(s)
        assert "If its process still exists" in problems(s)[0]


def disk_full() -> None:
    with consuming(consume()) as (s, topic):
        s.sql("CREATE FUNCTION public.no_space() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE disk_full; END $$")
        for table in ("service_instance", "kafka_position", "consumer_lease"):
            s.sql(f"CREATE TRIGGER no_space BEFORE INSERT OR UPDATE ON core.{table} FOR EACH ROW EXECUTE FUNCTION public.no_space()")
        topic.write({"pedido": "A"})
        wait_for(s, "stock is stalled", "disk is full")


def test_records_that_do_not_move_are_a_problem_with_its_evidence() -> None:
    case = functools.partial
    together(case(locked, "core.kafka_position"), case(locked, "core.kafka_inbox", "--concurrency", "4"),
             case(locked, "core.kafka_position, core.kafka_partition"), unreadable, one_member_blocked, rejoining_for_ever,
             case(signalled, signal.SIGSTOP), case(signalled, signal.SIGKILL), disk_full)


def test_unreachable_brokers_are_not_blamed_on_the_consumer_or_the_service() -> None:
    with consuming(consume(), postgres=False) as (s, topic):
        s.started[0].terminate()
        s.started[0].wait()
        topic.write({"pedido": "A"})

        def fixes() -> dict[str, str]:
            return {row.get("kind"): row.get("fix") for row in parsed(s.run("doctor", "--json").out)}
        until(lambda: "consumer_stopped" in fixes(), fixes, PATIENCE_S)
        s.more = {"serve": {"status": {"port": 0}}}
        s.configure(brokers=[unreachable()])
        s.spawn(*consume())
        s.spawn("serve")
        until(lambda: fixes().get("part_failed") == "trilha kafka topics", fixes, PATIENCE_S)
        found = fixes()
        assert "kafka_unchecked" in found and "consumer_stopped" not in found, found


def slow_call_holds_up_a_rebalance() -> None:
    words = shell(GATED, "--timeout", "3000")
    with consuming(words, members=2) as (s, topic):
        topic.write({"pedido": "A"})
        until((s.path / "called").exists, s.log)
        s.spawn(*words)
        until(lambda: s.sql("SELECT 1 FROM core.kafka_position WHERE member IS NULL"), s.log)
        topic.write({"pedido": "B"}, partition=1)
        stays_calm(s, 70)
        s.sql("UPDATE core.consumer_lease SET limit_ms = 0")  # like a handler without a limit
        wait_for(s, "a handler of stock has been running")


def slow_call_on_the_log() -> None:
    with Service(None, schema=SCHEMA) as s:
        s.publish(["A"])
        s.spawn(*shell(GATED, "--timeout", "3000", "--from", "start"))
        until((s.path / "called").exists, s.log)
        stays_calm(s, 70)


def backlog_with_rebalances(postgres: bool) -> None:
    words = shell("cat >/dev/null; sleep 3")
    with consuming(words, postgres) as (s, topic):
        for n in range(50):
            topic.write({"pedido": str(n)}, partition=n // 25)
        stays_calm(s, 35)
        s.spawn(*words)
        stays_calm(s, 15)
        s.started[0].terminate()
        stays_calm(s, 15)


def paused() -> None:
    with consuming(consume(), postgres=False) as (s, topic):
        s.ok("consumers", "pause", "--colony", "stock", "--reason", "rebuild")
        until(lambda: not s.sql("SELECT 1 FROM core.kafka_position WHERE member IS NOT NULL"), s.log)
        topic.write({"pedido": "A"})
        stays_calm(s, 35)
        s.ok("consumers", "resume", "--colony", "stock", "--reason", "rebuilt")
        stays_calm(s, 10)
        until(lambda: s.rows("kafka", "lag") and s.orders() == ["A"] and not s.sql("SELECT 1 FROM core.kafka_unread"), s.log)


def test_records_that_wait_for_a_backlog_a_rebalance_a_slow_call_or_a_pause_are_no_problem() -> None:
    together(slow_call_holds_up_a_rebalance, slow_call_on_the_log, lambda: backlog_with_rebalances(False),
             lambda: backlog_with_rebalances(True), paused)
