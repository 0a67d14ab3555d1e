"""OAUTHBEARER. The broker takes unsigned JWTs, and closes a connection when its token has expired."""
import base64
import json
import os
import subprocess
import sys
import time

from cluster import SCHEMA, TYPE, Service, Topic, cluster, consume, until
from support import tap
from support.program import ROOT, TIMEOUT_S

WORKER = ("worker", "run", "--schema", "billing", "--destination", "kafka", "--kafka")
# Prints a token endpoint's response, and notes each token's expiry in the file `issued`. It leaks the token when it fails.
ISSUER = """
import base64, json, os, sys, time
expiry = int(time.time()) + (600 if os.path.exists("recovered") else int(sys.argv[1]))
token = "".join(base64.urlsafe_b64encode(json.dumps(part).encode()).decode().rstrip("=") + "." for part in ({"alg": "none"}, {"sub": "s", "exp": expiry}))
print(json.dumps({"access_token": token, "token_type": "Bearer"}))
if os.path.exists("down"):
    sys.exit(token)
with open("issued", "a") as issued:
    print(expiry, file=issued)
"""
HEADER = base64.urlsafe_b64encode(b'{"alg": "none"}').decode().rstrip("=")


def jwt(life_s, **claims):
    body = json.dumps({"exp": int(time.time()) + life_s, **claims}).encode()
    return f"{HEADER}.{base64.urlsafe_b64encode(body).decode().rstrip('=')}."


def login(**sasl):
    if "oauth" not in cluster():
        tap.skip("the broker of TRILHA_TEST_KAFKA has no OAUTHBEARER listener")
    # librdkafka calls strndup on the broker's refusal, which has no terminator. That is valid, but a strict string check stops it.
    # Any login can be refused, since a token may expire on its way. This group of cases has a process of its own.
    os.environ["ASAN_OPTIONS"] = os.environ.get("ASAN_OPTIONS", "") + ":strict_string_checks=0"
    return {"brokers": [cluster()["oauth"]], "tls": {"ca_file": str(cluster()["folder"] / "cert.pem")}, "sasl": sasl}


def issued(service):
    return [int(line) for line in (service.path / "issued").read_text().split()]


def test_a_programs_token_is_renewed_before_it_expires_and_its_failure_is_reported_without_the_token():
    topic = Topic(1)
    with Service(topic.settings(consume={}, properties=["session.timeout.ms=2000", "heartbeat.interval.ms=200"]), schema=SCHEMA) as s:
        s.write("issuer.py", ISSUER)
        s.configure(**login(token_command=[sys.executable, "-S", "issuer.py", "16"], extensions=["logicalCluster=lkc-1"]))
        s.install_outbox()
        processes = [s.spawn(*consume("--from", "start")), s.spawn(*WORKER)]
        s.enqueue([("k", {"pedido": "first"})])
        until(lambda: s.orders() == ["first"], s.log)
        expiry = max(issued(s))
        until(lambda: time.time() > expiry + 1)
        s.enqueue([("k", {"pedido": "renewed"})])
        until(lambda: s.orders() == ["first", "renewed"], s.log)
        assert "KAFKA_DENIED" not in s.log(), s.log()
        s.write("down", "")
        until(lambda: "kafka.token_not_renewed" in s.log() and "exit status 1" in s.log(), s.log)
        expiry = max(issued(s))
        until(lambda: time.time() > expiry + 1)
        s.enqueue([("k", {"pedido": "after the outage"})])
        until(lambda: any("consumer.retrying" in line and "KAFKA_TOKEN_UNAVAILABLE" in line for line in s.log().splitlines()), s.log)
        s.write("recovered", "")  # the broker closes a connection when its token expires, and a slow machine needs longer to rejoin the group
        (s.path / "down").unlink()
        until(lambda: s.orders() == ["first", "renewed", "after the outage"], s.log)
        for process in processes:
            s.stop(process)
        assert HEADER not in s.log()


def test_a_token_file_serves_the_forwarder_the_consumer_and_admin_calls_and_each_fault_is_named():
    topic = Topic(1)
    with Service(topic.settings(consume={}, forward={"types": [TYPE]}), schema=SCHEMA) as s:
        s.write("token", "\ufeff" + jwt(600, sub="s") + "\r\n")
        s.configure(**login(mechanism="OAUTHBEARER", token_file="token"))
        s.publish(["A"])
        s.ok("kafka", "forward", "--once")
        s.ok(*consume("--from", "start", "--once"))
        assert s.orders() == ["A"] and s.rows("kafka", "topics")[0]["exists"]
        for content, words in ((jwt(600), "KAFKA_DENIED"), (jwt(-5, sub="s"), "has expired"), ("", "gave no token"),
                               (f"Bearer {jwt(600, sub='s')}", "gave no token"), ('{"error": "invalid_client"}', "gave no token"),
                               (jwt(600, sub="s").encode("utf-16"), "save the file as UTF-8")):
            s.write("token", content)
            refused = s.run("kafka", "topics")
            assert refused.status != 0 and words in refused.err and HEADER not in refused.err, (content, refused)
        for sasl, words in (({"token_file": "absent"}, "cannot be read"), ({"token_command": ["./absent"]}, "cannot run ./absent"),
                            ({"token_command": ["yes"]}, "wrote more than"), ({"mechanism": "OAUTHBEARER"}, "token_file or token_command")):
            refused = s.run("kafka", "topics", TRILHA_KAFKA=json.dumps(topic.settings(**login(**sasl))))
            assert refused.status != 0 and words in refused.err, (sasl, refused)


def test_node_logs_in_with_a_programs_token():
    settings = Topic(2).settings(**login(token_command=["echo", jwt(3600, sub="node")]))
    settings["topics"][0]["types"] = ["*"]
    env = {**os.environ, "TRILHA_TEST_STORE": "postgresql", "TRILHA_TEST_KAFKA_SETTINGS": json.dumps(settings)}
    with Service(settings):
        done = subprocess.run([ROOT / "bindings/node/scripts/test", "kafka", *sys.argv[4:], "--test-name-pattern=outside NestJS"], env=env,
                              capture_output=True, text=True, timeout=TIMEOUT_S, check=False)
    if done.stdout.startswith("1..0 # SKIP"):
        tap.skip(done.stdout[12:].strip())
    assert done.returncode == 0 and "# pass 1" in done.stdout, done.stdout + done.stderr
