"""Kafka against a real broker: test_kafka.py TRILHA KAFKA_MEMBER CONFORMANCE_PROGRAM [NODE_ADDON]."""
import demonstration
import feeds
import operating
import receiving
import sealing
import sending
from cluster import tap

if __name__ == "__main__":
    tap.run({**vars(sending), **vars(receiving), **feeds.cases("kafka"), **vars(sealing), **vars(operating), **vars(demonstration)})
