"""A new consumer gets every record from its first start on, however that process ends: test_first_start.py TRILHA."""
from cluster import Service, Topic, consume, on_both_stores, run, unreachable, until
from positions import forget_group, move, write

ONCE = consume("--once")
PAID = ("--type", "pedido.pago")


def start_and_kill(s, logged, *words):
    s.write("log", "")
    consumer = s.spawn(*consume(*words))
    until(lambda: logged in s.log(), s.log)
    consumer.kill()
    consumer.wait()


def start_without_brokers(s, *words):
    brokers = s.settings["brokers"]
    s.configure(brokers=[unreachable()])
    start_and_kill(s, "KAFKA_UNAVAILABLE", *words)
    s.configure(brokers=brokers)


@on_both_stores
def test_a_start_without_brokers_counts_until_the_position_is_forgotten(postgres):
    topic = Topic(1)
    with Service(topic.settings(consume={"deduplicate_s": 0}), postgres) as s:
        write(topic, ["before"])
        start_without_brokers(s)
        orders = write(topic, ["a", "b", "c"])
        start_without_brokers(s)
        assert s.ok(*ONCE).err == "" and s.orders() == orders, s.orders()
        move(s, topic, "forget")
        forget_group(topic)
        write(topic, ["forgotten"])
        start_without_brokers(s)
        orders += write(topic, ["d"])
        s.ok(*ONCE)
        assert s.orders() == orders, s.orders()


@on_both_stores
def test_each_type_keeps_its_own_start_also_in_a_renamed_group(postgres):
    topic = Topic(1)
    with Service(topic.settings(consume={}), postgres) as s:
        start_without_brokers(s)
        write(topic, ["a"])
        topic.write({"pedido": "before"}, type=PAID[1])
        start_without_brokers(s, *PAID)
        topic.write({"pedido": "paid"}, type=PAID[1])
        s.ok(*consume(*PAID, "--group", "renamed", "--once"))
        assert s.orders() == ["a", "paid"], s.orders()


@on_both_stores
def test_subscriptions_have_a_start_of_their_own_also_while_the_colony_is_paused(postgres):
    topic = Topic(1)
    with Service(topic.settings(consume={}), postgres) as s:
        s.ok(*ONCE)
        write(topic, ["before"])
        s.ok("consumers", "pause", "--colony", "stock", "--reason", "test")
        start_and_kill(s, "consumer.paused", "--group", "inscrever")
        write(topic, ["a"])
        s.ok("consumers", "resume", "--colony", "stock", "--reason", "test")
        s.ok(*consume("--group", "inscrever", "--once"))
        assert s.orders() == ["a"], s.orders()


def test_a_start_before_the_topic_exists_counts_and_the_partition_stops_if_retention_may_have_deleted_records_since():
    for retention_ms in (3600000, 1000):
        topic = Topic(1)
        with Service(None) as s:
            s.configure(**topic.settings(consume={}))
            start_and_kill(s, "KAFKA_TOPIC_MISSING")
            s.sql("UPDATE core.kafka_first_start SET since_ms = since_ms - 600000")
            s.ok("kafka", "topics", "--create")
            write(topic, ["deleted"])
            topic.delete_before(1)
            topic.configure("retention.ms", retention_ms)
            if retention_ms == 1000:
                for _ in range(2):
                    stopped = s.run(*ONCE)
                    assert stopped.status != 0 and "KAFKA_OFFSET_LOST" in stopped.err, stopped
                move(s, topic)
                topic.configure("retention.ms", 3600000)
            write(topic, ["a"])
            s.ok(*ONCE)
            assert s.orders() == ["a"], s.orders()


def test_a_first_start_from_the_beginning_counts_when_the_option_is_dropped():
    topic = Topic(1)
    with Service(topic.settings(consume={})) as s:
        write(topic, ["a"])
        start_without_brokers(s, "--from", "start")
        s.ok(*ONCE)
        assert s.orders() == ["a"]


if __name__ == "__main__":
    run(globals())
