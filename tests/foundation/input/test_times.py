# input: times and type filters as people type them.
import datetime
import json

from samples import PUBLISH, ok, request
from support import tap
from support.stores import Store, parsed

PAYLOAD = '{"pedido": "1"}'


def test_timestamps_of_python_and_psql_are_stored():
    with Store() as store:
        times = [str(datetime.datetime(2021, 3, 4, 5, 6, 7, 250000, datetime.timezone.utc)), "2021-03-04 02:06:07.25-03"]
        ok(store.run("publish", "--ndjson", stdin=json.dumps([request("1", timestamp=t) for t in times])))
        ok(store.run(*PUBLISH, "--timestamp", "2021-03-04 10:36:07.25+05:30", stdin=PAYLOAD))
        assert [e["timestamp"] for e in store.events()["linhas"]] == ["2021-03-04T05:06:07.25Z"] * 3


def test_dates_and_durations_mean_the_same_in_every_command():
    with Store() as store:
        for time in ("2001-05-31T23:59:59Z", "2001-06-01", "3d", "2h"):
            ok(store.run(*PUBLISH, "--timestamp", time, stdin=PAYLOAD))
        assert store.events("--from", "2001-06-01", "--to", "2001-06-01")["linhas"][0]["timestamp"] == "2001-06-01T00:00:00Z"
        for words, total in ((("--from", "2001-06-01"), 3), (("--from", "1w"), 2), (("--from", "2h59m"), 1), (("--from", "1h"), 0),
                             (("--to", "1d"), 3), (("--to", "now"), 4)):
            assert store.events(*words)["total"] == total, words
        assert parsed(ok(store.run("audit", "list", "--json", "--from", "1d")).out)
        assert not parsed(ok(store.run("audit", "list", "--json", "--to", "1d")).out)
        ok(store.run("outbox", "install"))
        ok(store.run("retry", "--destination", "erp", "--before", "1h", "--dry-run", "--reason", "x"))


def test_time_that_is_refused_names_the_flag_and_the_cause():
    with Store() as store:
        for typed in ("yesterday", "01/02/2021", "2021-02-30", "1m1h", "10", "99999999999999999999d"):
            outcome = store.run("events", "list", "--from", typed)
            assert outcome.status == 2 and f"--from '{typed}'" in outcome.err and "1h" in outcome.err, outcome
            assert "timestamp_inicio" not in outcome.err and "FILTER_INVALID" in outcome.err, outcome
        outcome = store.run("audit", "list", "--to", "2021-06-01 10:00:00")
        assert outcome.status == 2 and "--to" in outcome.err and "no time zone" in outcome.err, outcome
        outcome = store.run(*PUBLISH, "--json", "--timestamp", "2021-06-01T10:00:00", stdin=PAYLOAD)
        result, = parsed(outcome.out)
        assert outcome.status == 3 and result["code"] == "TIMESTAMP_INVALID" and "offset is missing" in result["text"], outcome


def test_relative_time_inside_a_request_is_refused():
    with Store() as store:
        outcome = store.run("publish", "--ndjson", stdin=json.dumps(request("1", timestamp="1h")))
        assert outcome.status == 1 and "TIMESTAMP_INVALID" in outcome.out, outcome


def test_filter_on_a_type_that_is_not_registered_says_so():
    with Store() as store:
        for command, typed in (("list", "pedido.*"), ("replay", "pedido.*"), ("list", "pedido.criada")):
            outcome = ok(store.run("events", command, "--type", typed))
            assert f"no type '{typed}' is registered" in outcome.err and "did you mean pedido.criado?" in outcome.err, outcome
        assert ok(store.run("events", "list", "--type", "pedido.criado")).err == ""


tap.run(globals())
