"""A real Kafka broker, and a topic on it. TRILHA_TEST_KAFKA may name the folder of a running `tools/private-kafka`; otherwise a run starts one."""
import json
import os
import pathlib
import secrets
import socket
import struct
import subprocess

from program import TIMEOUT_S
from support import wait_until

TOOL = pathlib.Path(__file__).resolve().parents[2] / "tools/private-kafka"
PARTITIONS = 2
LIST_OFFSETS, DELETE_TOPICS, DELETE_RECORDS, DELETE_GROUPS = 2, 20, 21, 42


def address(installation):
    def start():
        folder = os.environ.get("TRILHA_TEST_KAFKA")
        if not folder:
            folder = installation.folder / "kafka"
            subprocess.run([TOOL, "start", folder, "--owner", str(os.getpid())], stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, check=True)
            installation.callback(subprocess.run, [TOOL, "stop", folder], check=False)
        return json.loads(pathlib.Path(folder, "cluster.json").read_text())["brokers"].split(",")[0]
    return installation.once("kafka", start)


def one(name):
    """An array with one string."""
    return struct.pack(">ih", 1, len(name)) + name.encode()


def wait_for_broker(condition, action):
    wait_until(condition, f"the broker does not {action}", TIMEOUT_S, pause_s=0.02)


class Topic:
    """Administration goes through Kafka's protocol, because each of its tools would start a JVM."""

    def __init__(self, broker):
        self.broker, self.name = broker, f"sim{secrets.token_hex(6)}"

    def request(self, key, version, body):
        host, port = self.broker.split(":")
        message = struct.pack(">hhih", key, version, 1, -1) + body
        with socket.create_connection((host, int(port)), timeout=TIMEOUT_S) as link, link.makefile("rb") as answer:
            link.sendall(struct.pack(">i", len(message)) + message)
            return answer.read(struct.unpack(">i", answer.read(4))[0])[4:]

    def ends(self):
        """Each partition's next offset, or None while it does not exist or has no leader."""
        answers = (self.request(LIST_OFFSETS, 1, struct.pack(">i", -1) + one(self.name) + struct.pack(">iiq", 1, partition, -1))
                   for partition in range(PARTITIONS))
        return [None if error else offset for error, _, offset in (struct.unpack(">hqq", answer[-18:]) for answer in answers)]

    def records(self, partition, offset, count):
        text = subprocess.run(["kcat", "-b", self.broker, "-t", self.name, "-qCJ", "-p", str(partition), "-o", str(offset), "-c", str(count),
                               "-X", "fetch.wait.max.ms=5"], stdout=subprocess.PIPE, text=True, timeout=TIMEOUT_S, check=True).stdout
        return [{**row, "headers": dict(zip(row["headers"][::2], row["headers"][1::2], strict=True))} for row in map(json.loads, text.splitlines())]

    def delete_records(self, partition, before):
        self.request(DELETE_RECORDS, 0, one(self.name) + struct.pack(">iiqi", 1, partition, before, TIMEOUT_S * 1000))

    def delete(self):
        self.request(DELETE_TOPICS, 1, one(self.name) + struct.pack(">i", TIMEOUT_S * 1000))
        wait_for_broker(lambda: self.ends() == [None] * PARTITIONS, "delete the topic")

    def delete_group(self, group):
        self.request(DELETE_GROUPS, 0, one(group))
