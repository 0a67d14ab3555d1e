# outbox: outbox_save and outbox_save_all, which hosts call in place of outbox_enqueue. PostgreSQL only.
"""test_save.py PROGRAM"""
import contextlib
import random
import shutil
import subprocess
import sys
import uuid
from collections.abc import Iterator

from release.deployment import OUTBOX, Deployment
from support import tap, wait_until

PROGRAM = sys.argv[1]
ROUTES = (("order.*", "erp"), ("order.paid", "mail"), ("note.made", "mail"), ("note.made", "archive"))
FIELDS = {"tenant": "text", "type": "text", "key": "text", "name": "text", "version": "text", "payload": "text", "origin": None,
          "correlation": "uuid", "id": "uuid", "company": "text", "causation": "uuid", "trace": "text"}
TRACE = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"
# Everything that two outboxes with the same messages share. Times and aggregate ids differ.
CONTENTS = (
    "SELECT tenant_id, aggregate_type, aggregate_key, last_sequence, awake, lane_keys, deferred FROM {p}outbox_aggregate ORDER BY 1, 2, 3",
    "SELECT tenant_id, aggregate_type, aggregate_key, destination, head_sequence, state FROM {p}outbox_lane ORDER BY 1, 2, 3, 4",
    "SELECT aggregate_key, tenant_id, destination FROM {p}outbox_lane_key JOIN {p}outbox_aggregate USING (aggregate_id) ORDER BY 1, 2, 3",
    "SELECT m.message_id, m.tenant_id, m.aggregate_key, m.aggregate_sequence, m.destinations, m.message_type, m.version, m.origin, m.payload, "
    "m.correlation_id, m.company_id, m.causation_id, m.traceparent, m.occurred_at = m.created_at AND m.created_at <= a.last_created_at AS timely "
    "FROM {p}outbox_message m JOIN {p}outbox_aggregate a USING (aggregate_id, tenant_id, aggregate_type, aggregate_key) ORDER BY 1")


@contextlib.contextmanager
def installed() -> Iterator[Deployment]:
    with Deployment("postgresql", PROGRAM) as site:
        site.run("outbox", "install", *OUTBOX)
        site.execute(";".join(f"SELECT {{p}}outbox_route_add('{pattern}', '{to}')" for pattern, to in ROUTES))
        yield site


def message(key, **fields):
    return {"tenant": "acme", "type": "order", "key": key, "name": "order.placed", "version": "1.0.0", "payload": "{}", "origin": "shop",
            "correlation": uuid.uuid4(), "id": uuid.uuid4(), "company": None, "causation": None, "trace": None} | fields


def literal(value):
    return "NULL" if value is None else f"'{value}'"


def enqueue_each(messages):
    return "".join(f"SELECT {{p}}outbox_enqueue({', '.join(literal(each[field]) for field in FIELDS)});" for each in messages)


def save(one, destinations):
    return f"SELECT {{p}}outbox_save({', '.join(literal(one[field]) for field in FIELDS)}, NULL, '{{{destinations}}}', 0, '', 0) AS answer"


def save_all(messages, routed="", destinations=""):
    arrays = [f"ARRAY[{', '.join(literal(each[field]) for each in messages)}]::{kind}[]" if kind else "'shop'" for field, kind in FIELDS.items()]
    return f"SELECT {{p}}outbox_save_all({', '.join(arrays)}, '{{{routed}}}', '{{{destinations}}}') AS answer"


def refusal(site, sql):
    try:
        site.execute(sql)
    except AssertionError as error:
        return str(error)
    raise AssertionError(f"not refused: {sql}")


def session(site, name, sql):
    started = site.start(name, "-XqAt", "-v", "ON_ERROR_STOP=1", site.url(), program=shutil.which("psql"))
    started.stdin.write(site.expand(f"{sql};\n").encode())
    return started


def end(site, name, started: subprocess.Popen, sql=""):
    started.stdin.write(f"{sql};\n\\q\n".encode())
    assert started.wait() == 0, site.read(f"{name}.err")


def await_waiters(site, count):
    sql = "SELECT FROM pg_stat_activity WHERE datname = current_database() AND wait_event_type = 'Lock'"
    wait_until(lambda: site.query(f"SELECT count(*) AS n FROM ({sql}) w") == [{"n": count}], "the saves wait")


def test_a_batch_stores_what_its_messages_would_store_one_by_one():
    rng = random.Random(1)
    others = ("SELECT setval('{p}outbox_highest_purged', 40)", "UPDATE {p}outbox_state SET minimum_sequence = minimum_sequence + 30",
              "DELETE FROM {p}outbox_lane WHERE destination = 0; DELETE FROM {p}outbox_lane_key WHERE destination = 0;"
              "UPDATE {p}outbox_aggregate SET awake = awake & ~1 WHERE NOT lane_keys")

    def any_message():
        optional = {"company": "branch", "causation": uuid.uuid4(), "trace": TRACE} if rng.random() < 0.3 else {}
        return message(rng.choice(["é", "Z", "a", "🙂", str(rng.randrange(60))]), tenant=rng.choice(["acme", "Beta"]),
                       name=rng.choice(["order.placed", "order.paid", "note.made"]), payload=f'{{"n": {rng.random()}}}',
                       version="1.0.0-rc.1" if rng.random() < 0.005 else "1.0.0", **optional)

    with installed() as batched, installed() as single:
        for stage in range(6):
            scripts = ["", ""]
            for _ in range(12):
                begin = "BEGIN ISOLATION LEVEL REPEATABLE READ;" if stage > 3 and rng.random() < 0.2 else "BEGIN;"
                batches = [[any_message() for _ in range(rng.choice([2, 4, 9, 40]))] for _ in range(rng.choice([1, 1, 3]))]
                other = rng.choice(others) + ";" if rng.random() < 0.4 else ""
                scripts[0] += begin + "".join(save_all(each) + ";" for each in batches) + "COMMIT;" + other
                scripts[1] += begin + "".join(enqueue_each(each) for each in batches) + "COMMIT;" + other
            batched.execute(scripts[0])
            single.execute(scripts[1])
            for ours, theirs in zip(batched.queries(CONTENTS), single.queries(CONTENTS), strict=True):
                assert ours == theirs, (stage, [pair for pair in zip(ours, theirs, strict=False) if pair[0] != pair[1]][:3])
        assert len(batched.query(CONTENTS[3])) > 1000 and batched.query(CONTENTS[2])


def test_a_usual_batch_calls_no_routine_for_each_message():
    with installed() as site:
        site.execute(enqueue_each([message("old")]))
        site.execute("DROP FUNCTION {p}outbox_save_each")
        site.execute(save_all([message(key, name=name, trace=TRACE) for key in ("old", "new") for name in ("order.paid", "note.made")]))
        assert len(site.query(CONTENTS[3])) == 5
        times = "SELECT occurred_at > lag(occurred_at) OVER (PARTITION BY aggregate_id ORDER BY aggregate_sequence) AS rises FROM {p}outbox_message"
        assert site.query(f"SELECT count(*) AS n FROM ({times}) t WHERE rises") == [{"n": 3}]


def test_a_large_payload_is_compressed_with_lz4():
    payload = '{"text":"%s"}' % " ".join(f"word{n % 500}" for n in range(10_000))
    with installed() as site:
        site.execute(save(message("1", payload=payload), "erp") + ";" + save_all([message(key, payload=payload) for key in "2345"]))
        assert site.query("SELECT DISTINCT pg_column_compression(payload) AS method, payload FROM {p}outbox_message") == [
            {"method": "lz4", "payload": payload}]


def test_a_batch_is_refused_as_its_wrong_message_would_be():
    with installed() as site:
        for wrong in ({"payload": "{secret"}, {"payload": "[]"}, {"key": ""}, {"tenant": None}, {"trace": "00"}, {"name": "unknown"}):
            bad = message("3") | wrong
            expected = refusal(site, enqueue_each([bad])).split("ERROR:")[1].split("\n")[0]
            found = refusal(site, save_all([message("1"), message("2"), bad, message("4")]))
            assert found.split("ERROR:")[1].split("\n")[0] == expected, found
        assert site.query(CONTENTS[0]) == []


def test_each_save_compares_the_destinations_that_its_caller_expects():
    def answers(name, destinations):
        several = save_all([message(str(n), name=name) for n in range(4)], ",".join([name] * len(destinations.split(","))), destinations)
        return save(message("1", name=name), destinations), several

    with installed() as site:
        site.execute("SELECT {p}outbox_route_remove('order.paid', 'mail')")
        for sql in answers("order.paid", "mail,erp"):
            assert site.query(sql)[0]["answer"].split("\n")[1:] == ["Removed", "Installed"]
        for name, destinations in (("order.paid", "erp,archive"), ("order.paid", "unknown"), ("unknown", "erp")):
            for sql in answers(name, destinations):
                assert f'{name} to "{destinations.split(",")[-1]}"' in refusal(site, sql)
        site.execute("SELECT {p}outbox_route_remove('order.*', 'erp')")
        for sql in answers("order.paid", "erp"):
            assert "no route takes the type order.paid" in refusal(site, sql)


def test_an_aggregate_that_is_purged_during_a_save_goes_on_above_its_last_sequence():
    with installed() as site:
        site.execute(enqueue_each([message("one"), message("many")]))
        purge = session(site, "purge", "BEGIN; DELETE FROM {p}outbox_lane; DELETE FROM {p}outbox_message; DELETE FROM {p}outbox_aggregate; SELECT 'locked'")
        wait_until(lambda: site.read("purge.out"), "the purge has its locks")
        saves = {"one": session(site, "one", save(message("one"), "erp")), "many": session(site, "many", save_all([message("many") for _ in range(4)]))}
        await_waiters(site, 2)
        end(site, "purge", purge, site.expand("SELECT setval('{p}outbox_highest_purged', 7); COMMIT"))
        for name, started in saves.items():
            end(site, name, started)
        aggregates, lanes, _, messages = site.queries(CONTENTS)
        assert [row["last_sequence"] for row in aggregates] == [11, 8] and [row["head_sequence"] for row in lanes] == [8, 8]
        assert sorted(row["aggregate_sequence"] for row in messages) == [8, 8, 9, 10, 11]


def test_an_applications_routine_of_the_same_name_does_not_fail_the_report():
    with installed() as site:
        site.execute(";".join(f"CREATE FUNCTION {{p}}outbox_{name}(int) RETURNS int RETURN 1" for name in ("save", "try_lease", "saved_lease")))
        reporter = session(site, "report", "CALL {p}outbox_report_transaction()")
        end(site, "report", reporter)
        assert site.read("report.err").split()[-2:] == ["t", "t"]


def test_batches_in_opposite_orders_do_not_deadlock():
    keys = [str(n) for n in range(9)]
    with installed() as site:
        holder = session(site, "holder", f"BEGIN; {enqueue_each([message('4')])} SELECT 'locked'")
        wait_until(lambda: "locked" in site.read("holder.out"), "the middle aggregate is locked")
        batches = {"up": keys, "down": keys[::-1], "few": keys[::-4]}
        saves = {name: session(site, name, save_all([message(key) for key in order])) for name, order in batches.items()}
        await_waiters(site, 3)
        end(site, "holder", holder, "COMMIT")
        for name, started in saves.items():
            end(site, name, started)
        assert [row["last_sequence"] for row in site.query(CONTENTS[0])] == [3, 2, 2, 2, 4, 2, 2, 2, 3]


tap.run(globals())
