"""A broker that answers one kind of request later than Trilha waits for it."""
import concurrent.futures
import time

from cluster import Service, Topic, consume
from produce_proxy import ProduceProxy

STALL_S = 12
API_KEYS = {"ListOffsets": 2, "Metadata": 3, "OffsetFetch": 9, "FindCoordinator": 10, "DescribeGroups": 15, "CreateTopics": 19, "DescribeConfigs": 32}


def survives(request):
    topic, ends = Topic(1), []

    def stall(key):
        if key == API_KEYS[request]:
            ends.append(time.monotonic() + STALL_S)
            time.sleep(max(0, ends[0] - time.monotonic()))
    with Service(topic.settings(consume={})) as s, ProduceProxy(before=stall) as proxy:
        topic.write({"pedido": "a"})
        s.configure(brokers=proxy.brokers)
        if request == "CreateTopics":
            s.configure(topics=Topic(1).settings()["topics"])
            outcome = s.run("kafka", "topics", "--create")
            assert outcome.status == 0 or (outcome.status > 0 and "KAFKA_UNAVAILABLE" in outcome.err), outcome
        else:
            outcome = s.run(*consume("--from", "start", "--once"))
            assert outcome.status == 0 and s.orders() == ["a"], (request, outcome)
        assert ends, request


def test_no_stalled_request_aborts_the_process():
    with Service(Topic(1).settings()), concurrent.futures.ThreadPoolExecutor(len(API_KEYS)) as pool:  # the service prepares what the threads share
        list(pool.map(survives, API_KEYS))
