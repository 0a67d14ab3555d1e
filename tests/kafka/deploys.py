"""What a release or its rollback can change about who reads a type, and from where. Each event is handled once."""
import json
import sys
import time

from cluster import SCHEMA, TYPE, Service, Topic, together, until
from pending import register, send
from positions import delete_topic, names, pass_stop, recreate, write
from support.stores import parsed
from watching import findings, follow

PAID = "pedido.pago"
BOTH = (TYPE, PAID)
STORES = (False, True)
HANDLER = ("--exec", sys.executable, "-S", "handler.py")


def reader(group, types, *words, handler=HANDLER):
    return ("consume", "--colony", "stock", *(("--group", group) if group else ()), *(word for name in types for word in ("--type", name)), *words, *handler)


class Shop(Service):
    """Forwards its own events of two types, and consumes them."""

    def __init__(self, postgres, partitions=2, **consume):
        self.topic, self.sent = Topic(partitions), []
        super().__init__(self.topic.settings(consume=consume, forward={"types": BOTH}), postgres, SCHEMA)

    def __enter__(self):
        super().__enter__()
        self.write("paid.json", json.dumps({"tipo": PAID, "versao": "1.0.0", "schema": SCHEMA}))
        self.ok("registry", "apply", "paid.json")
        return self

    def sell(self, to=None):
        for name in BOTH:
            orders = names(f"{name}{len(self.sent)}-", 3)
            self.publish(orders, first=len(self.sent), tipo=name)
            self.sent += orders
        read = self.settings["topics"]
        self.use(to or self.topic)
        self.ok("kafka", "forward", "--once")
        self.configure(topics=read)

    def use(self, topic):
        self.configure(topics=topic.settings()["topics"])

    def use_new_topic(self):
        topic = Topic(2)
        self.use(topic)
        self.ok("kafka", "topics", "--create")
        return topic

    def feed(self, name):
        self.configure(consume={**self.settings["consume"], "colonies": ["stock" if name == "kafka" else "nobody"]})

    def drain(self, group="", types=BOTH, *words):
        return self.ok(*reader(group, types, "--once", *words))

    def check(self):
        assert sorted(self.orders()) == sorted(self.sent), (set(self.sent) - set(self.orders()), self.orders())

    def catch_up(self):
        until(lambda: set(self.sent) <= set(self.orders()), self.log)
        self.check()


def test_groups_are_split_merged_renamed_and_rolled_back_with_a_backlog():
    for postgres in STORES:
        with Shop(postgres, deduplicate_s=0) as s:
            s.drain()
            for groups, words in (({"slow": [PAID], "": [TYPE]}, ()), ({"": BOTH}, ()), ({"": [TYPE], "late": [PAID]}, ("--from", "start")),
                                  ({"all": BOTH}, ("--concurrency", "4")), ({"": BOTH}, ())):
                s.sell()
                for group, types in groups.items():
                    s.drain(group, types, *words)
                s.check()
            assert {(row["grupo"], row["lag_records"]) for row in s.rows("kafka", "lag")} == {("", 0)} and not findings(s)
            s.ok("consumers", "retire", "stock", "--reason", "renamed", "--yes")
            s.sell()
            s.drain("last", BOTH, "--from", "start")
            s.check()


def test_rolling_deploys_between_groups_and_feeds_wait_for_the_previous_release():
    for postgres in STORES:
        with Shop(postgres) as s:
            s.drain()
            old = [s.spawn(*reader("", BOTH))]
            s.sell()
            s.catch_up()
            for feed, groups in (("kafka", {"": [TYPE], "slow": [PAID]}), ("kafka", {"": BOTH}), ("log", {"": BOTH}), ("kafka", {"all": BOTH})):
                s.feed(feed)
                waiting = s.log().count("kafka.standing_by") + len(groups)
                new = [s.spawn(*reader(group, types)) for group, types in groups.items()]
                until(lambda: s.log().count("kafka.standing_by") >= waiting, s.log)  # noqa: B023
                s.sell()
                s.catch_up()
                for process in old:
                    s.stop(process)
                s.sell()
                s.catch_up()
                old = new


def test_a_type_takes_its_unfinished_work_and_handled_ids_to_its_new_group_despite_a_crash():
    for postgres in STORES:
        with Shop(postgres, 1) as s:
            s.drain()
            write(s.topic, ["a", "FAIL"], sequence=1)
            send(s.topic, ("k", "1.1.0", "waited"))
            s.drain()
            write(s.topic, ["a"], sequence=1)
            assert s.run(*reader("new", BOTH, "--once", "--lease", "1"), TRILHA_FAULT="kafka.handover.after_park=kill").status == -9
            until(lambda: not any(row["running"] for row in s.rows("guarantees") if row.get("colonia") == "stock"), "the lease's end")  # noqa: B023
            register(s, "1.1.0")
            s.write("fixed", "")
            s.drain("new")
            assert s.orders() == ["a", "FAIL", "waited"], s.orders()
            s.spawn(*reader("new", BOTH))
            until(lambda: s.sql("SELECT 1 FROM core.kafka_position WHERE member IS NOT NULL"), s.log)  # noqa: B023
            s.ok("dlq", "reprocess", "--colony", "stock")
            assert s.orders()[3:] == ["FAIL"]


def test_events_that_were_finished_ahead_are_not_repeated_by_the_next_reader():
    stuck = ("--each", "--shell", 'read -r e; case $e in *stuck*) exit 75;; esac; echo "$e" >>handled')
    for postgres in STORES:
        for before, after, consume in (("kafka", "kafka", {"deduplicate_s": 0}), ("kafka", "log", {}), ("log", "kafka", {})):
            with Shop(postgres, 1, **consume) as s:
                s.publish(["a", "stuck", "b", "c"])
                s.ok("kafka", "forward", "--once")
                s.feed(before)
                old = s.spawn(*reader("", BOTH, "--from", "start", "--concurrency", "4", "--retry-attempts", "100", handler=stuck))
                until(lambda: len(s.orders()) == 3, s.log)  # noqa: B023
                s.stop(old)
                s.feed(after)
                s.drain("new")
                assert s.orders()[3:] == ["stuck"], (before, after, s.orders())


def test_an_offset_in_a_recreated_topic_is_not_carried_over():
    with Shop(False, 1) as s:
        s.sell()
        s.drain("", BOTH, "--from", "start")
        recreate(s.topic, s)
        s.sent += write(s.topic, names("new", 9))
        pass_stop(s, "start", reader("new", BOTH, "--once"))
        s.check()


def standbys(s):
    return [(row["kind"], row["level"]) for row in parsed(s.run("doctor", "--json").out) if row.get("colonia") == "stock" and row["level"] != "ok"]


def test_a_new_reader_stands_by_for_as_long_as_the_previous_one_runs():
    def deploy(postgres, feed):
        with Shop(postgres, 1) as s:
            s.drain()
            old = s.spawn(*reader("", BOTH))
            until(lambda: s.sql("SELECT 1 FROM core.kafka_position WHERE member IS NOT NULL"), s.log)
            s.feed(feed)
            s.spawn(*reader("second", BOTH, "--lease", "1"))
            until(lambda: "kafka.standing_by" in s.log(), s.log)
            canary_ends = time.monotonic() + 22  # that many leases of the new reader
            while time.monotonic() < canary_ends:
                s.sell()
                s.catch_up()
                assert standbys(s) == [("consumer_standby", "warning")], s.run("doctor").out
                time.sleep(3)
            assert {row["state"] for row in s.rows("consumers", "list") if row["grupo"] == "second"} == {"standby"}
            s.stop(old)
            s.sell()
            s.catch_up()
            assert ("consumer_standby", "warning") not in standbys(s)
    together(lambda: deploy(True, "kafka"), lambda: deploy(False, "log"))


def test_a_standby_with_a_type_that_nobody_reads_becomes_a_problem_and_can_be_retired():
    with Shop(True, 1) as s:
        s.drain("", [TYPE])
        s.spawn(*reader("", [TYPE]))
        until(lambda: s.sql("SELECT 1 FROM core.kafka_position WHERE member IS NOT NULL"), s.log)
        new = s.spawn(*reader("second", BOTH))
        until(lambda: "kafka.standing_by" in s.log(), s.log)
        s.sell()
        until(lambda: standbys(s) == [("consumer_standby", "warning")], lambda: standbys(s))
        s.sql("UPDATE core.kafka_unread SET since_us = since_us - 60000000")
        assert standbys(s) == [("consumer_standby", "problem")], s.run("doctor").out
        s.stop(new)
        assert not s.sql("SELECT problem FROM core.kafka_position WHERE problem IS NOT NULL"), "release 0.8.0 would report lost records"
        s.sql("UPDATE core.kafka_position SET standby_until = standby_until - interval '1 min'")
        assert [kind for kind, _ in standbys(s)] == ["consumer_stopped"], s.run("doctor").out
        s.ok("consumers", "retire", "stock", "--group", "second", "--reason", "rolled back", "--yes")
        assert not standbys(s)


def test_groups_that_share_a_type_go_on_and_so_do_subscriptions():
    with Shop(True, 1) as s:
        s.drain()
        s.drain("inscrever")
        assert "kafka.group_copied" in s.drain("second", BOTH, "--from", "start").err
        s.spawn(*reader("", BOTH))
        until(lambda: s.sql("SELECT 1 FROM core.kafka_position WHERE member IS NOT NULL"), s.log)
        s.sell()
        assert all("standing_by" not in s.drain(group).err for group in ("second", "inscrever"))
        until(lambda: sorted(s.orders()) == sorted(s.sent * 3), s.orders)


def test_a_topic_is_replaced_in_either_order_and_rolled_back():
    for postgres in STORES:
        with Shop(postgres, 1, deduplicate_s=0) as s:
            first, second, third = s.topic, Topic(2), Topic(1)
            s.drain()
            for written, read in ((second, second), (second, third), (third, second)):  # producer first, consumer first, consumer's rollback
                s.use(read)
                s.ok("kafka", "topics", "--create")
                s.sell(to=written)
                s.drain()
                s.check()
            write(first, ["lost"])
            s.sent += write(first, ["late"])
            first.delete_before(1)
            lost, = (row for row in findings(s) if row["level"] == "problem")
            assert "kafka.partition_stopped" in s.drain().err and lost["fix"] in [row["fix"] for row in findings(s)]
            follow(s, lost)
            s.drain()
            delete_topic(first)
            s.sell(to=third)
            s.drain("renamed")
            s.check()
            assert not findings(s)


def test_a_colony_moves_from_the_log_to_kafka_and_back_with_a_backlog():
    for postgres in STORES:
        with Shop(postgres) as s:
            s.feed("log")
            s.drain()
            for feed in ("log", "kafka", "log", "kafka"):
                s.sell()
                s.feed(feed)
                if feed == "kafka":
                    s.sent += write(s.topic, [f"of another log {len(s.sent)}"], sequence=1)
                s.drain()
                s.check()


def test_a_rolling_deploy_changes_the_topic_and_the_old_one_is_deleted_under_the_consumer():
    with Shop(True) as s:
        larger = Topic(3)
        s.drain()
        old = s.spawn(*reader("", BOTH))
        s.sell()
        s.catch_up()
        s.use(larger)
        s.ok("kafka", "topics", "--create")
        s.sell(to=larger)
        s.spawn(*reader("", BOTH))
        s.sell()
        s.catch_up()
        s.stop(old)
        s.sell()
        s.catch_up()
        delete_topic(s.topic)
        until(lambda: s.run("consumers", "retire", "stock", "--type", f"kafka:{s.topic.name}", "--reason", "replaced", "--yes").status == 0, s.log)
        s.sell(to=larger)
        s.catch_up()


def refused_move(s, missing):
    s.feed("kafka")
    handled, refused = s.orders(), s.run(*reader("", BOTH, "--once"))
    assert refused.status != 0 and "KAFKA_LOG_UNREAD" in refused.err and f"lacks {missing} of" in refused.err and s.orders() == handled, refused
    return refused.err


def test_a_move_to_kafka_waits_until_the_colony_has_handled_the_events_that_were_never_forwarded():
    for postgres in STORES:
        with Shop(postgres) as s:
            s.configure(forward={"types": BOTH, "from": "end"})
            s.feed("log")
            s.drain()
            s.sell()
            s.sell()
            refused_move(s, 6)
            s.spawn(*reader("", BOTH))
            until(lambda: "KAFKA_LOG_UNREAD" in s.log(), s.log)  # noqa: B023
            s.feed("log")
            s.drain()
            s.sell()
            s.catch_up()


def test_a_move_to_kafka_is_refused_only_if_deleted_records_were_unread_and_names_how_to_give_them_up():
    for deleted in (6, 8):
        with Shop(False, 1) as s:
            s.feed("log")
            s.drain()
            s.sell()
            s.drain()
            s.sell()
            s.topic.delete_before(deleted)
            if deleted > 6:
                s.ok(*refused_move(s, 2).split("`")[1].split()[1:])
                del s.sent[6:8]
            s.feed("kafka")
            s.drain()
            s.check()


def test_unread_events_that_an_outbox_sends_must_be_in_the_topic_and_those_of_the_forwarder_may_follow():
    with Shop(False, 1) as s:
        s.feed("log")
        s.drain()
        forward = s.settings.pop("forward")
        s.install_outbox()
        s.ok("outbox", "route", "*", "log", "--schema", "billing")
        s.enqueue([("k", {"pedido": "routed"})])
        worker = ("worker", "run", "--schema", "billing", "--once", "--destination")
        s.ok(*worker, "log", "--bus")
        refused_move(s, 1)
        s.ok(*worker, "kafka", "--kafka")
        s.drain()
        s.feed("log")
        s.drain()
        s.publish(["later"], first=1)
        s.configure(forward=forward)
        s.feed("kafka")
        s.drain()
        s.ok("kafka", "forward", "--once")
        s.drain()
        assert s.orders() == ["routed", "later"]


def test_a_copy_forwards_nothing_inherited_and_reads_nothing_that_its_original_has_read():
    with Shop(False, 1) as s:
        s.sell()
        s.drain("", BOTH, "--from", "start")
        s.publish(["inherited"], first=10)
        for name in ("moved.db", "staging.db"):
            s.ok("backup", name)
        moved, staging = ("--store", "sqlite:moved.db"), ("--store", "sqlite:staging.db")
        s.drain("", BOTH, *moved)  # the original has not gone on
        refused = s.run("kafka", "forward", "--once", *staging)
        assert refused.status != 0 and "COPY_HELD" in refused.err and len(s.topic.records()) == 6, refused
        s.ok("kafka", "forward", "--once")
        s.drain()
        until(lambda: s.topic.committed() == 7)
        s.spawn(*reader("", BOTH, *staging))
        until(lambda: "consumer.copy_held" in s.log(), s.log)
        assert "the work that it inherited waits (COPY_HELD)" in " ".join(s.run("doctor", *staging).out.split()) and s.orders()[6:] == ["inherited"]
        s.ok("restore", "acknowledge", "--reason", "it replaces the original", *staging)
        until(lambda: s.orders()[6:] == ["inherited"] * 2, s.log)
        assert "COPY_HELD" not in s.run("doctor", *staging).out


def test_a_return_to_the_log_without_the_handled_ids_is_refused_until_the_position_is_given():
    for postgres in STORES:
        with Shop(postgres, 1, deduplicate_s=0) as s:
            s.drain()
            for advice in ("--from NUMBER", f"trilha consumers move --colony stock --type {TYPE} --after"):
                s.feed("kafka")
                s.sell()
                s.drain()
                (last,), = s.sql("SELECT max(sequence_number) FROM core.event_log")
                s.sell()
                s.feed("log")
                refused = s.run(*reader("", BOTH, "--once"))
                assert refused.status != 0 and "KAFKA_PROGRESS_UNKNOWN" in refused.err and advice in refused.err, refused
                for name in BOTH if "move" in advice else ():
                    s.ok("consumers", "move", "--colony", "stock", "--type", name, "--after", last, "--reason", "rollback")
                s.drain("", BOTH, "--from", str(int(last) + 1))
                s.check()


def test_a_former_topic_that_is_no_longer_permitted_does_not_hold_up_the_new_one():
    for allowed in ("write", "describe_configs"):
        with Shop(False, 1) as s:
            s.drain()
            new = s.use_new_topic()
            s.sell()
            running = s.spawn(*reader("", BOTH))
            s.catch_up()
            s.topic.allow_only(allowed)
            until(lambda: "kafka.former_topic_unreadable" in s.log(), s.log)  # noqa: B023
            s.sell(to=new)
            s.catch_up()
            s.stop(running)
            assert "kafka.former_topic_unreadable" in s.drain().err
            s.ok("consumers", "retire", "stock", "--type", f"kafka:{s.topic.name}", "--reason", "replaced", "--yes")
            assert "kafka.former_topic_unreadable" not in s.drain().err


def test_a_split_into_two_new_groups_repeats_nothing_with_from_start():
    with Shop(False, 1, **{"from": "start"}) as s:
        s.sell()
        s.drain()
        s.sell()
        s.drain("fast", [TYPE])
        s.drain("slow", [PAID])
        s.check()


def test_the_previous_release_reads_what_an_aborted_deploy_wrote_to_its_new_topic():
    for postgres, group, types in ((False, "", (*BOTH, "pedido.novo")), (True, "renamed", BOTH)):
        with Shop(postgres) as s:
            s.drain()
            s.spawn(*reader("", BOTH, "--lease", "3"))
            s.sell()
            s.catch_up()
            new = s.use_new_topic()
            aborted = s.spawn(*reader(group, types))
            until(lambda: "kafka.standing_by" in s.log(), s.log)  # noqa: B023
            s.stop(aborted)
            s.sell(to=new)
            s.catch_up()


def test_a_move_to_the_log_is_refused_if_only_an_earlier_release_has_read_from_kafka():
    with Shop(False, 1) as s:
        s.drain()
        s.sql("DELETE FROM core.kafka_feed")  # 0.3.0 writes none
        s.sell()
        s.feed("log")
        refused = s.run(*reader("", BOTH, "--once"))
        assert refused.status != 0 and "KAFKA_PROGRESS_UNKNOWN" in refused.err, refused
        s.drain("", BOTH, "--from", "1")
        s.check()
