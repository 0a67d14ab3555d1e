# standards: certificates and keys as editors save them are read, or the cause is named.
import json
import pathlib

from outbox import Outbox
from rig import certificate, tls
from support import tap
from support.receiver import Receiver
from support.stores import Store
from tokens import Api, jwk, token

UNREADABLE = ((lambda text: text.encode("utf-16"), "save the file as UTF-8"), (lambda text: text.replace("\n", "\r").encode(), "CR alone"))


def test_a_webhook_names_the_cause_before_it_sends_and_accepts_a_byte_order_mark():
    with Outbox() as outbox:
        pair = certificate(outbox, "shop")
        text = pathlib.Path(pair[0]).read_text()
        outbox.enqueue()
        with Receiver(tls(pair)) as receiver:
            for save, cause in UNREADABLE:
                said = outbox.deliver(receiver.url, "--ca-file", outbox.write("ca.pem", save(text)), status=3).err
                assert "ca.pem" in said and cause in said, said
            outbox.deliver(receiver.url, "--ca-file", outbox.write("ca.pem", text.replace("\n", "\r\n").encode("utf-8-sig")))
            assert len(receiver.requests) == 1 and outbox.lanes() == []


def test_the_configuration_names_the_cause_and_stops_no_command():
    with Store() as store, Receiver() as collector:
        text = pathlib.Path(certificate(store, "ca")[0]).read_text()
        assert store.run("token", "issue", "dev.pem").status == 0
        store.write("trilha.yaml", f"serve: {{access: {{keys: [dev.pem.pub], jwks_ca: jwks.pem}}}}\n"
                                   f"telemetry: {{otlp: {{endpoint: '{collector.url}', certificate: otlp.pem}}}}\n")
        for save, cause in UNREADABLE:
            for name in ("jwks.pem", "otlp.pem"):
                store.write(name, save(text))
            checked, published = store.run("config", "check"), store.publish({"pedido": "1"})
            assert checked.status == 0 and "jwks.pem" in checked.err and "otlp.pem" in checked.err and cause in checked.err, checked
            assert published.status == 0 and "otlp.pem" in published.err and cause in published.err, published


def test_a_key_set_is_read_with_or_without_a_byte_order_mark():
    with Api() as api:
        for kind, algorithm, encoding in (("EdDSA", "EdDSA", "utf-8-sig"), ("ES256", "ES256", "utf-8"), ("RSA", "RS256", "utf-8-sig")):
            assert api.answers(token(algorithm, kind)) == [401]
            api.write("keys: [keys.json]")
            api.store.write("keys.json", json.dumps({"keys": [jwk(kind)]}, indent=2).replace("\n", "\r\n").encode(encoding))
            assert api.reload(), api.log("serve.reload_failed")
            assert api.answers(token(algorithm, kind)) == [200]


if __name__ == "__main__":
    tap.run(globals())
