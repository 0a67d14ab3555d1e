# partition: converting the log and opening a month beside publishers and plain SQL.
import concurrent.futures
import json
import subprocess
import threading
import time

from months import SPAN, assert_every_id_has_its_key, convert, insert, next_month
from support import tap, wait_until
from support.archive import Scene
from support.stores import order

PAUSE_MAX_S = 10  # the promise is one second; a loaded machine gets tenfold


def psql(url):
    return subprocess.Popen(["psql", "-XAtq", "-v", "ON_ERROR_STOP=1", url], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)


def insert_until(stop, url):
    count = 0
    with psql(url) as session:
        while not stop.is_set():
            print(insert() + " RETURNING 'stored';", file=session.stdin, flush=True)
            assert session.stdout.readline() == "stored\n"
            count += 1
    return count


def test_no_write_fails_or_waits_long_during_a_conversion():
    with Scene((300,)) as s, concurrent.futures.ThreadPoolExecutor(4) as pool:
        stop, before = threading.Event(), s.log.number("SELECT max(sequence_number) FROM core.event_log")

        def publish_until():
            count = 0
            while not stop.is_set():
                s.log.run("publish", "--ndjson", stdin="".join(json.dumps(order(n)) + "\n" for n in range(20)))
                count += 20
            return count

        def wait_for_both_kinds(after):
            wait_until(lambda: s.log.number(f"SELECT count(DISTINCT origem) FROM core.event_log WHERE sequence_number > {after}") == 2, "both kinds wrote")

        writers = [pool.submit(publish_until) for _ in range(2)] + [pool.submit(insert_until, stop, s.log.url) for _ in range(2)]
        try:
            wait_for_both_kinds(before)
            convert(s.log, "--batch", "100")
            next_month(s.log)
            wait_for_both_kinds(2 * SPAN)
        finally:
            stop.set()
        assert sum(writer.result() for writer in writers) == s.log.number(f"SELECT count(*) FROM core.event_log WHERE sequence_number > {before}")
        assert_every_id_has_its_key(s.log)
        [(pause,)] = s.log.sql("SELECT extract(epoch FROM max(gap)) FROM (SELECT criado_em - lag(criado_em) OVER (ORDER BY criado_em) AS gap "
                               f"FROM core.event_log WHERE sequence_number > {before}) gaps")
        print(f"# longest pause: {float(pause):.2f} s")
        assert float(pause) < PAUSE_MAX_S


def test_a_long_transaction_delays_the_conversion_and_not_the_writers():
    with Scene((3,)) as s, concurrent.futures.ThreadPoolExecutor(1) as pool:
        with psql(s.log.url) as report:
            print("BEGIN; SELECT count(*) FROM core.event_log;", file=report.stdin, flush=True)
            report.stdout.readline()
            conversion = pool.submit(convert, s.log, "--wait", "1", status=4)
            while not conversion.done():
                began = time.monotonic()
                s.log.sql(insert())
                assert time.monotonic() - began < PAUSE_MAX_S
                time.sleep(0.05)
            assert "long transaction" in conversion.result().err
        assert "partitioned" in convert(s.log).out


tap.run(globals())
