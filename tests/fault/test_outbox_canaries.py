# fault: values of outbox payloads, and what destinations say of them, are in no metric, span or diagnostic (reliability 13; ruling R24).
"""Messages go to the log, to a webhook whose receiver repeats them wherever an answer has room, and to a command that does so in its error
text; an operator reveals and corrects one. The control is a name that may be told: the same look must find it in each place."""
import json

from support import tap
from support.collector import Collector
from support.outboxes import Outbox
from support.server import Server
from support.stores import ORDER_TYPE
from support.webhooks import Receiver

MARK = "zqcanary"
VALID = json.dumps({"pedido": MARK, "cliente": MARK})  # what the log keeps is no more told than what it removes
REFUSED = [text.replace("@", MARK) for text in ('{"pedido": "1", "total": "@"}', '{"pedido": "1", "@": 1}', '{"@": 1, "@": 2}', '{"@": 1e400}')]


def expect_clean(said, *controls):
    assert all(control in said for control in controls), (controls, said)
    assert MARK not in said, said


def work(outbox, *words, **env):
    """What a worker says, at its most talkative."""
    outcome = outbox.server.store.run("worker", "run", "--store", outbox.url, "--schema", "billing", "--destination", "erp", "--once", "--verbose",
                                      "--attempts", "1", *words, **env)
    assert outcome.status == 0, outcome
    return outcome.out + outcome.err


def through_the_log(outbox):
    store = outbox.server.store
    assert store.run("registry", "apply", store.write("invoice.json", json.dumps({**ORDER_TYPE, "tipo": "invoice.issued"}))).status == 0
    for key, payload in enumerate((VALID, *REFUSED)):
        outbox.say("acme", f"log-{key}", payload)
    with Collector() as collector:
        expect_clean(work(outbox, "--bus", OTEL_EXPORTER_OTLP_ENDPOINT=collector.endpoint), "event.published", "event.refused", "relay.dead_letter")
    refusals = sum("status" in span for span in collector.spans())
    assert len(collector.spans()) == 1 + refusals, collector.spans()
    assert refusals == 2 * len(REFUSED), refusals  # what a batch refuses is sent again alone
    for signal, control in (("/v1/traces", "invoice.issued"), ("/v1/metrics", "publish")):
        expect_clean(json.dumps([request for request in collector.requests if request[0] == signal]), control)


def through_a_command(outbox):
    outbox.say("acme", "accepted", VALID)  # a fifth refusal in a row would open the circuit breaker
    expect_clean(work(outbox, "--exec", "true"), "sent 1")
    message = outbox.say("acme", "command", VALID)
    expect_clean(work(outbox, "--exec", "sh", "-c", f"grep -o {MARK} >&2; exit 65"), "COMMAND_REFUSED", "[…]")
    return message


def answer(status):
    return (f"HTTP/1.1 {status} {MARK}\r\nLocation: http://{MARK}/\r\nRetry-After: {MARK}\r\nWWW-Authenticate: {MARK}\r\nConnection: close\r\n"
            f"Content-Length: {len(VALID)}\r\n\r\n{VALID}")


def through_a_webhook(outbox):
    broken = (VALID, f"HTTP/1.1 {MARK}\r\n\r\n", f"HTTP/1.1 500 x\r\nTransfer-Encoding: chunked\r\n\r\n{MARK}\r\n")
    for told, answers in (("WEBHOOK_REFUSED", [answer(422)]), ("webhook.breaker_open", [*broken, answer(302), answer(500)]),
                          ("webhook.credentials", [answer(401)]), ("webhook.gone", [answer(410)])):
        for key in range(len(answers)):
            outbox.say("acme", f"{told}-{key}", VALID)
        with Receiver(lambda peer, n, answers=answers: peer.sendall(answers[(n - 1) % len(answers)].encode())) as receiver:
            expect_clean(work(outbox, "--webhook", receiver.url, "--allow-network", "127.0.0.0/8"), told)
        assert MARK.encode() in receiver.requests[0][2]


def test_no_value_of_a_payload_and_no_word_of_a_destination_is_in_a_metric_a_span_or_a_diagnostic():
    with Server() as server:
        outbox = Outbox(server, status=", tenant_metrics: true")
        server.stop()
        through_the_log(outbox)
        path = "/api/v1/outbox/billing/messages/" + through_a_command(outbox)
        through_a_webhook(outbox)
        assert outbox.ask(f"SELECT error_code FROM {{p}}outbox_lane WHERE error_text LIKE '%{MARK}%'") == []
        server.start("--verbose")
        server.until(lambda: outbox.metric("outbox_up") == 1)
        assert MARK.encode() in server.call("POST", path + "/reveal", body={"reason": "ticket 7"}).body
        for payload, status in ((VALID[:-2], 4), (REFUSED[1], 2)):
            assert server.call("POST", path + "/correct", body={"reason": "ticket 7", "payload": payload}).status // 100 == status
        for place in ("/metrics", "/statusz"):
            expect_clean(server.status(place).body.decode(), "acme", "erp")
        server.stop()
        expect_clean((server.store.path / "serve.log").read_text(), "reveal")


tap.run(globals())
