"""Kafka in `trilha serve`, `status`, `doctor` and the console."""
import json
import shutil
import subprocess
import sys
import urllib.request

from cluster import SCHEMA, TYPE, Service, Topic, consume, unreachable, until
from support import free_port, tap
from support.program import ROOT, TIMEOUT_S, read_lines
from support.stores import parsed


def get(url):
    try:
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(url, timeout=30) as answer:
            return answer.read().decode()
    except OSError:
        return ""


def test_serve_runs_the_forwarder_the_worker_and_the_consumer_and_shows_a_stopped_colonys_lag():
    topic, port = Topic(1), free_port()
    settings = topic.settings(forward={"types": [TYPE]}, consume={"colonies": ["stock", "idle"], "from": "start"})
    with Service(settings, schema=SCHEMA) as s:
        s.more = {"serve": {"skip": ["api"], "status": {"port": port}}, "sources": [{"name": "billing", "store": s.url, "schema": "billing"}],
                  "destinations": [{"name": "kafka", "kafka": {}}],
                  "consumers": [{"colony": "stock", "types": [TYPE], "command": [sys.executable, "-S", "handler.py"]}]}
        s.configure()
        s.install_outbox()
        s.ok("config", "check")
        s.ok("consume", "--colony", "idle", "--type", TYPE, "--once", "--exec", "true")
        s.publish(["from the log"])
        s.enqueue([("k", {"pedido": "from the outbox"})])
        server = s.spawn("serve")
        until(lambda: sorted(s.orders()) == ["from the log", "from the outbox"], s.log)
        wanted = f'trilha_consumer_lag_events{{colonia="idle",grupo="",tipo="kafka:{topic.name}/0"}} 2'
        until(lambda: wanted in get(f"http://127.0.0.1:{port}/metrics"), lambda: get(f"http://127.0.0.1:{port}/metrics") + s.log())
        assert ["idle", topic.name, "stopped", "0", "2"] in [line.split()[:5] for line in s.run("status").out.splitlines()]
        s.stop(server)


def test_a_retired_consumer_is_not_reported_and_continues_where_it_stopped():
    def check(postgres):
        topic = Topic(1)
        with Service(topic.settings(forward={"types": [TYPE]}, consume={"colonies": ["stock"], "from": "start"}), postgres, SCHEMA) as s:
            retire = ("consumers", "retire", "--colony", "stock", "--reason", "replaced", "--yes")
            s.publish(["FAIL 1", "FAIL 2", "a"])
            s.ok("kafka", "forward", "--once")
            running = s.spawn(*consume())
            until(lambda: "a" in s.orders() and len(s.rows("dlq", "list")) == 2, s.log)
            assert "CONSUMER_RUNNING" in s.run(*retire).err
            s.ok("dlq", "dismiss", s.rows("dlq", "list")[0]["id"], "--reason", "a test")
            s.stop(running)
            s.publish(["b", "c"], first=3)
            s.ok("kafka", "forward", "--once")
            s.ok("kafka", "lag")
            counts, = s.rows(*retire, "--type", f"kafka:{topic.name}/0")
            assert (counts["cursors"], counts["dead_letters"]) == (1, 1), counts
            assert not [row for row in s.rows("consumers", "list") if row["colonia"] == "stock"] and s.rows("kafka", "lag") == []
            assert [row["state"] for row in s.rows("consumers", "list", "--colony", "stock")] == ["retired"]
            s.write("fixed", "")
            s.ok(*consume("--once"))
            assert s.orders() == ["FAIL 1", "FAIL 2", "a", "b", "c"] and len(s.rows("dlq", "list", "--status", "dismissed")) == 2
            assert [row["state"] for row in s.rows("consumers", "list") if row["colonia"] == "stock"] == ["stopped"]
            assert len(s.rows("audit", "list", "--action", "trilha.consumer.reactivated")) == 1
    check(postgres=False)
    check(postgres=True)


def test_doctor_checks_topics_partitions_replication_and_size():
    topic, absent = Topic(2), Topic()
    with Service(topic.settings(consume={})) as s:
        def findings():
            return [(row["level"], row["text"]) for row in parsed(s.run("doctor", "--json").out) if row["check"] in ("kafka", "set aside")]
        assert [(level, "replication factor 1" in text) for level, text in findings()] == [("warning", True)]
        topic.write("not JSON")
        s.ok(*consume("--from", "start", "--once"))
        topic.grow(3)
        topic.configure("max.message.bytes", 1000000)
        topic.configure("cleanup.policy", "compact")
        s.configure(topics=topic.settings()["topics"] + absent.settings()["topics"])
        found = findings()
        for level, words in (("problem", "3 partitions"), ("warning", "1000000 bytes"), ("problem", "compacted"),
                             ("problem", f"{absent.name} does not exist"), ("warning", "set aside")):
            assert any(level == given and words in text for given, text in found), (words, found)
        s.configure(brokers=[unreachable()])
        assert any(level == "problem" and "can be reached" in text for level, text in findings())
        assert "last stored" in s.ok("kafka", "lag").err


def test_without_librdkafka_everything_else_works_and_the_error_names_the_package():
    with Service(Topic().settings(forward={"types": [TYPE]}, consume={"colonies": ["other"]}), schema=SCHEMA) as s:
        s.write("lib/librdkafka.so.1", "found first, and cannot be loaded")
        without = {"LD_LIBRARY_PATH": str(s.path / "lib")}
        s.ok("publish", "--type", TYPE, "--origin", "loja", stdin=json.dumps({"pedido": "A"}), **without)
        s.ok(*consume("--from", "start", "--once"), **without)
        assert s.orders() == ["A"]
        refused = s.run("kafka", "forward", "--once", **without)
        assert refused.status != 0 and "librdkafka1" in refused.err, refused


def test_a_paused_colony_leaves_its_group_and_resumes_where_it_was():
    topic = Topic(1)
    with Service(topic.settings(consume={})) as s:
        def states():
            return [row["state"] for row in s.rows("kafka", "lag")]
        consumer = s.spawn(*consume("--from", "start"))
        until(lambda: states() == ["live"], s.log)
        s.ok("consumers", "pause", "--colony", "stock", "--reason", "test")
        until(lambda: states() == ["paused"], s.log)
        topic.write({"pedido": "A"})
        assert [row["lag_records"] for row in s.rows("kafka", "lag")] == [1] and not s.handled()
        s.ok("consumers", "resume", "--colony", "stock", "--reason", "test")
        until(lambda: s.orders() == ["A"], s.log)
        s.stop(consumer)


def test_the_console_shows_each_partitions_lag_and_loss_and_moves_its_position():
    if not shutil.which("node") or not (ROOT / "tools/node/node_modules/playwright-core").exists():
        tap.skip("needs node and playwright-core (tools/install-tools test)")
    topic = Topic(3)
    with Service(topic.settings(consume={})) as s:
        topic.write({"pedido": "handled"}, partition=1)
        s.ok(*consume("--from", "start", "--once"))
        for partition in (1, 2, 2):
            topic.write({"pedido": "waits"}, partition=partition)
        topic.write({"pedido": "lost"})
        topic.delete_before(1)
        s.ok("kafka", "lag")
        link = read_lines(s.spawn("console"), 1)[0].decode()
        shown = subprocess.run(["node", ROOT / "tests/kafka/console.mjs", link, "start"], capture_output=True, text=True,
                               timeout=3 * TIMEOUT_S, check=False)
        assert shown.returncode == 0, shown.stderr
        headings, *rows = parsed(shown.stdout)
        rows = [dict(zip((heading.strip().lower() for heading in headings), row, strict=True)) for row in rows]
        assert [[row[name].split()[0] for name in ("colony", "type", "cursor", "lag")] for row in rows] == \
            [["stock", f"kafka:{topic.name}/{number}", cursor, lag] for number, cursor, lag in ((0, "0", "1"), (1, "1", "1"), (2, "0", "2"))], shown.stdout
        assert "Records lost" in shown.stdout and "1 lost" in shown.stdout
        assert [(row["offset"], row["lost_records"]) for row in s.rows("kafka", "lag")][0] == ("1", 0)
