# standards: webhooks as the official Standard Webhooks verifier and the CloudEvents SDK read them, and their options.
import datetime
import json
import pathlib
import subprocess
import urllib.parse

from outbox import SECRET, Outbox, failure
from rig import certificate, in_namespaces, tls
from support import program, tap
from support.receiver import Receiver
from support.server import Server


def read_with(package: str, headers: dict[str, str], body: bytes, secret: str = "") -> dict | None:
    if not (program.ROOT / "tools/node/node_modules" / package).exists():
        tap.skip(f"{package} is not installed (tools/install-tools test)")
    request = json.dumps({"headers": headers, "body": body.decode(), "secret": secret}).encode()
    return json.loads(subprocess.check_output(["node", pathlib.Path(__file__).with_name("webhook_readers.cjs"), package], input=request))


def verified(request, secret=SECRET):
    """The payload, or None if the verifier refuses the request."""
    return read_with("standardwebhooks", request.headers, request.body, secret)


def cloudevent(headers, body):
    """The SDK makes up an id, a version or a time that is missing, so those are also checked as they were sent."""
    event = read_with("cloudevents", headers, body)
    sent = {name.removeprefix("ce-"): value for name, value in headers.items()} if "ce-id" in headers else json.loads(body)
    assert (sent["id"], sent["specversion"]) == (event["id"], "1.0")
    assert datetime.datetime.fromisoformat(urllib.parse.unquote(sent["time"])).tzinfo is not None
    return event


def test_the_official_verifier_and_the_sdk_read_both_modes():
    older = "whsec_" + "b2xk" * 8
    with Outbox() as outbox, Receiver() as receiver:
        for mode in ((), ("--structured",)):
            outbox.enqueue(key='nº 1 "50%"', payload='{"texto": "ção"}', tenant="São Paulo")
            outbox.deliver(receiver.url, *mode, TRILHA_WEBHOOK_SECRETS=f"{SECRET} {older}")
        binary, structured = receiver.requests
        assert verified(binary) == verified(binary, older) == verified(structured)["data"] == {"texto": "ção"}
        assert structured.body.endswith(',"data":{"texto": "ção"}}'.encode()), "data comes last, byte for byte"
        for request in receiver.requests:
            event = cloudevent(request.headers, request.body)
            assert (event["id"], event["source"], event["type"]) == (request.headers["webhook-id"], "billing", "invoice.issued")
            assert (event["subject"], event["tenantid"], event["data"]) == ('nº 1 "50%"', "São Paulo", {"texto": "ção"})
        structured.body = structured.body.replace(b"Paulo", b"Pedro")
        assert verified(structured) is None, "in structured mode the signature covers the tenant"


def test_invoice_42_and_customer_42_differ():
    with Outbox() as outbox, Receiver() as receiver:
        outbox.enqueue(aggregate="invoice")
        outbox.enqueue(aggregate="customer")
        outbox.deliver(receiver.url)
        events = [cloudevent(request.headers, request.body) for request in receiver.requests]
        assert {(each["aggregatetype"], each["subject"], each["partitionkey"], each["sequence"])
                for each in events} == {("invoice", "42", "42", "1"), ("customer", "42", "42", "1")}


def test_the_api_answers_the_batch_type_with_events_that_the_sdk_reads():
    single, batch = "application/cloudevents+json", "application/cloudevents-batch+json"
    with Server() as server:
        published = server.store.ndjson([{"tipo": "pedido.criado", "origem": "loja", "payload": {"pedido": "P-1"},
                                          "aggregate_type": "pedido", "aggregate_key": "42"}])
        assert published.status == 0, published
        answer = server.get("/api/events", Accept=batch)
        assert answer.headers["content-type"] == batch, answer
        event = cloudevent({"content-type": single}, json.dumps(answer.json()[0]).encode())
        assert (event["aggregatetype"], event["subject"], event["data"]) == ("pedido", "42", {"pedido": "P-1"})
        for accept, wanted in ((batch, batch), (f"{batch}, {single};q=0.05", single), (f"{single};q=0.0, {batch}", batch),
                               (f"{batch}; q=0", "application/json")):
            one = server.get("/api/events/" + event["id"], Accept=accept)
            assert one.headers["content-type"] == wanted and isinstance(one.json(), list) == (wanted == batch), (accept, one)


def test_a_webhook_without_a_secret_warns_once():
    with Outbox() as outbox, Receiver() as receiver:
        outbox.enqueue("1")
        outbox.enqueue("2")
        assert outbox.deliver(receiver.url, TRILHA_WEBHOOK_SECRETS="").err.count("webhook.unsigned") == 1 and len(receiver.requests) == 2
        assert "webhook.unsigned" not in outbox.deliver(receiver.url).err


def test_a_correction_that_may_repeat_an_effect_gets_a_new_wire_id_only_on_request():
    with Outbox() as outbox, Receiver(status=500) as receiver:
        outbox.enqueue()
        outbox.deliver(receiver.url, "--id-per-revision", "--attempts", "1")
        receiver.status = 422
        message = receiver.requests[0].headers["ce-id"]
        for total, options in ((2, ("--id-per-revision",)), (3, ())):
            outbox.command("correct", message, "-", "--reason", "wrong total", stdin=json.dumps({"total": total}))
            outbox.deliver(receiver.url, *options)
        assert [(each.headers["webhook-id"], each.headers["ce-id"], verified(each)["total"]) for each in receiver.requests] == [
            (message, message, 1), (message + "_r2", message, 2), (message, message, 3)]


def test_only_the_origin_of_a_url_is_shown_or_stored():
    secret = "/services/s3cret?code=s3cret&sig=s3cret"
    for status in (401, 404, 410):
        with Outbox() as outbox, Receiver(status=status, body=f"Cannot POST {secret.replace('&', '&amp;')}".encode()) as receiver:
            outbox.enqueue()
            url = receiver.url + secret
            log = outbox.deliver(url).err
            assert status == 404 or f"url={receiver.url}" in log, log
            outbox.write("trilha.yaml", json.dumps({
                "sources": [{"name": "billing", "store": "sqlite:app.db", "schema": "billing"}],
                "destinations": [{"name": "shop", "webhook": {"url": url, "allow_networks": ["127.0.0.1"]}}],
                "telemetry": {"otlp": {"endpoint": receiver.url + "/s3cret"}},
                "serve": {"access": {"jwks_url": url.replace("http:", "https:"), "issuer": "idp"}}}))
            shown = [outbox.run(*words) for words in (("config", "show"), ("config", "show", "--json"), ("config", "check"), ("doctor",), ("status",))]
            assert shown[0].status == 0 and receiver.url in shown[0].out, shown[0]
            stored = b"".join(path.read_bytes() for path in outbox.path.glob("app.db*"))
            assert b"Cannot POST" in stored and b"s3cret" not in stored
            assert "s3cret" not in log + "".join(each.out + each.err for each in shown), (log, shown)


def test_a_refused_url_is_not_quoted():
    with Outbox() as outbox:
        for url in ("ftp://127.0.0.1/s3cret", "https://ana:s3cret@127.0.0.1/", "127.0.0.1/s3cret", "https://127.0.0.1/s3cret#x", "https://127.0.0.1/ s3cret"):
            outcomes = [outbox.deliver(url, status=2)]
            for section in ({"destinations": [{"name": "shop", "webhook": {"url": url}}]}, {"telemetry": {"otlp": {"endpoint": url}}},
                            {"serve": {"access": {"jwks_url": url, "issuer": "idp"}}}):
                outbox.write("wrong.yaml", json.dumps({"sources": [{"name": "billing", "store": "sqlite:app.db", "schema": "billing"}], **section}))
                outcomes += [outbox.run("config", verb, "--config", "wrong.yaml") for verb in ("check", "show")]
            assert not [each for each in outcomes if "s3cret" in each.out + each.err], (url, outcomes)


def test_extra_headers_come_from_flags_and_the_environment():
    with Outbox() as outbox, Receiver() as receiver:
        outbox.enqueue()
        outbox.enqueue()
        outbox.deliver(receiver.url, "--header", "X-Route: a, b", "--header", "User-Agent: billing", TRILHA_WEBHOOK_HEADERS="X-Api-Key: s3cret\r\nTeam:pay\n")
        assert [[each.headers[name] for name in ("x-route", "user-agent", "x-api-key", "team")] for each in receiver.requests] == [
            ["a, b", "billing", "s3cret", "pay"]] * 2
        for wrong in ("s3cret", "A b: s3cret", "A: s3cret\r\nB: c", "A: ", "Webhook-Id: s3cret", "CE-tenantid: s3cret", "host: s3cret",
                      "Authorization: s3cret"):
            outcome = outbox.deliver(receiver.url, "--header", wrong, status=2, TRILHA_WEBHOOK_AUTHORIZATION="Bearer x")
            assert "header" in outcome.err and "s3cret" not in outcome.err, outcome
        assert "32" in outbox.deliver(receiver.url, status=2, TRILHA_WEBHOOK_HEADERS="A: b\n" * 40).err


def test_the_operator_chooses_which_statuses_are_permanent():
    with Receiver() as receiver:
        for receiver.status, chosen, permanent in ((404, "400, 403-405", True), (410, "410", True), (422, "400,404", False), (400, "none", False)):
            lane = failure(receiver.url, "--permanent-status", chosen, "--attempts", "1000")
            assert (lane["status"] == "DeadLettered") == (lane["error_code"] == "WEBHOOK_REFUSED") == permanent, (chosen, lane)
            assert "webhook.gone" not in lane["log"], lane
        with Outbox() as outbox:
            for wrong in ("200", "4xx", "400,", "404-400", "600"):
                assert f"'{wrong}'" in outbox.deliver(receiver.url, "--permanent-status", wrong, status=2).err


def test_a_receiver_that_demands_a_client_certificate_gets_it():
    with Outbox() as outbox:
        server, client, other = (certificate(outbox, name) for name in ("server", "client", "other"))
        both = outbox.write("both.pem", "".join(pathlib.Path(path).read_text() for path in client))
        with Receiver(tls(server, clients=client[0])) as receiver:
            trust = ("--ca-file", server[0])
            for wrong in ((), ("--client-cert", other[0], "--client-key", other[1])):
                assert failure(receiver.url, *trust, *wrong)["error_code"] and not receiver.requests
            for words, why in ((("--client-cert", client[0], "--client-key", other[1]), "does not belong"), (("--client-cert", client[0]), "private key"),
                               (("--client-cert", client[1]), "no PEM certificate"), (("--client-key", client[1]), "without its certificate")):
                assert why in outbox.deliver(receiver.url, *trust, *words, status=2).err
            for words in (("--client-cert", client[0], "--client-key", client[1]), ("--client-cert", both)):
                outbox.enqueue()
                outbox.deliver(receiver.url, *trust, *words)
            assert [each.peer["subject"] for each in receiver.requests] == [((("commonName", "client"),),)] * 2


def test_a_ca_file_replaces_the_certificates_of_the_system():
    """In a mount namespace of its own, where the system's folder trusts the receiver."""
    with Outbox() as outbox:
        server, other = certificate(outbox, "server"), certificate(outbox, "other")
        outbox.write("system/ca-certificates.crt", pathlib.Path(server[0]).read_text())
        subprocess.run(["openssl", "rehash", outbox.path / "system"], check=True)
        inside = [*in_namespaces("--mount"), "sh", "-c", 'mount --bind system /etc/ssl/certs && exec "$@"', "sh", program.PROGRAM]
        with Receiver(tls(server)) as receiver:
            for words in ((), ("--ca-file", other[0])):
                outbox.enqueue()
                subprocess.run([*inside, *outbox.worker(receiver.url, *words)], cwd=outbox.path, env=program.environment(), check=True,
                               capture_output=True, timeout=program.TIMEOUT_S)
            assert len(receiver.requests) == 1 and outbox.lanes()[0]["error_code"] == "WEBHOOK_TLS"


if __name__ == "__main__":
    tap.run(globals())
