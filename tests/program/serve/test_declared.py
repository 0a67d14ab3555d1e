# serve: what trilha.yaml declares also reaches `worker run`, `consume`, `dlq reprocess` and `doctor`, below their flags.
import contextlib
import json
import sqlite3
import ssl
import time

from shop import CONSUME, SOURCE, WORKER, Settings, Shop
from support import program, tap, wait_until
from support.outboxes import SECRET
from support.tls_server import make_certificate

SCHEMA = json.loads((program.ROOT / "docs/trilha.schema.json").read_text())["properties"]


def test_a_new_setting_needs_a_decision_on_what_commands_inherit() -> None:
    destination = SCHEMA["destinations"]["items"]["properties"]
    assert set(destination) == {"name", "types", "formerly", "from", "sources", "max_in_flight", "service", "webhook", "exec", "kafka", "log",
                                "timeout_ms", "max_attempts", "retry_for_ms", "initial_backoff_ms", "max_backoff_ms", "concurrency", "rate_limit"}
    assert set(destination["webhook"]["properties"]) == {
        "url", "secret_file", "secrets", "authorization", "headers", "allow_networks", "structured", "id_per_revision", "permanent_statuses",
        "ca_file", "client_certificate", "client_key", "proxy", "proxy_ca_file", "proxy_resolves"}
    assert set(SCHEMA["consumers"]["items"]["properties"]) == {
        "colony", "group", "types", "command", "name", "require_full", "each", "from", "timeout_ms", "lease_ms", "batch", "concurrency",
        "order_by", "window", "retry_attempts", "retry_delay_ms", "retry_max_delay_ms"}


def test_credentials_reach_only_the_declared_url_and_a_flag_keeps_its_format() -> None:
    with Shop() as shop:
        for secret in ({"secret_file": "erp.secret"}, {"secrets": SECRET}):
            shop.webhook(**secret, authorization="Bearer file", headers=["X-Key: file", "X-Site: a"], structured=True)
            for words in (SOURCE, ("--schema", "billing"), (*SOURCE, "--webhook", shop.hook), ("--schema", "billing", "--webhook", shop.hook)):
                got = shop.deliver(*words)
                assert (got["authorization"], got["x-key"]) == ("Bearer file", "file") and got["webhook-signature"], words
                assert ("cloudevents" in got["content-type"]) == ("--webhook" not in words)
        got = shop.deliver(*SOURCE, "--webhook", shop.hook, "--header", "x-key: flag", "--secret-file", "erp.secret", TRILHA_WEBHOOK_AUTHORIZATION="own")
        assert (got["authorization"], got["x-key"], got["x-site"]) == ("own", "flag", "a")
        assert shop.deliver(*SOURCE, TRILHA_WEBHOOK_AUTHORIZATION="of another receiver")["authorization"] == "Bearer file"
        got = shop.deliver(*SOURCE, "--webhook", shop.hook + "x", "--allow-network", "127.0.0.1/32")
        assert not {"authorization", "x-key", "webhook-signature"} & set(got) and "another URL" in shop.said
        copy = shop.folder.run(*WORKER, "--store", "sqlite:copy.db", "--schema", "billing")
        assert copy.status == 2 and "--source billing" in copy.err, "a copy must not reach the receiver"
        assert shop.deliver("--store", "sqlite:./app.db", "--schema", "billing", "--webhook", shop.hook)["webhook-signature"]
        assert "spells it differently" in shop.said


def test_statuses_reach_a_worker() -> None:
    with Shop() as shop:
        shop.answer = 409
        for words in (SOURCE, (*SOURCE, "--webhook", shop.hook)):
            shop.webhook(permanent_statuses=[409], id_per_revision=True)
            first = shop.deliver(*words)
            shop.run("outbox", "correct", *SOURCE, first["ce-id"], shop.folder.write("new.json", "{}"), "--reason", "test")
            assert first["ce-id"] in shop.said and "WEBHOOK_REFUSED" in shop.said
            shop.run(*WORKER, *words)
            assert shop.requests.pop()["webhook-id"] == first["webhook-id"] + "_r2"
            for answer in (500, 409):  # after a 500, only id_per_revision changes the id
                shop.answer = answer
                shop.run("outbox", "correct", *SOURCE, first["ce-id"], shop.folder.write("new.json", f'{{"n": {shop.answer}}}'), "--reason", "test")
                shop.run(*WORKER, *words)
            assert shop.requests[-1]["webhook-id"] == first["webhook-id"] + ("_r3" if "--webhook" in words else "_r4")
            shop.requests.clear()


def test_no_declared_setting_stops_a_worker_that_names_its_webhook() -> None:
    with Shop() as shop:
        flags = (*SOURCE, "--webhook", shop.hook)
        shop.folder.write("shared", SECRET)
        (shop.folder.path / "shared").chmod(0o644)
        mistakes: list[Settings] = [{"secret_file": "absent"}, {"secret_file": "shared"}, {"secrets": "placeholder"}, {"headers": ["X-Key: "]},
                                    {"client_certificate": "absent", "client_key": "absent"}, {"client_key": "absent"},
                                    {"proxy": "ftp://127.0.0.1:1"}, {"proxy_resolves": True}, {"proxy_ca_file": "absent"}]
        for mistake in mistakes:
            shop.webhook(**mistake, authorization="file")
            assert shop.folder.run(*WORKER, *SOURCE).status != 0, mistake
            assert shop.deliver(*flags)["authorization"] == "file"
            assert all(f"without the {name}" in shop.said for name in mistake if "proxy" not in name), shop.said
        assert shop.deliver(*flags, "--header", "Authorization: own")["authorization"] == "own"
        shop.webhook(headers=["Authorization: file"], ca_file="absent")
        assert shop.deliver(*flags, TRILHA_WEBHOOK_AUTHORIZATION="own")["authorization"] == "own" and "without the ca_file" in shop.said


def test_both_certificates_reach_a_worker() -> None:
    with Shop() as shop:
        make_certificate(shop.folder.path, "both")
        context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH, cafile=shop.folder.path / "both.crt")
        context.load_cert_chain(shop.folder.path / "both.crt", shop.folder.path / "both.key")
        context.verify_mode = ssl.CERT_REQUIRED
        shop.receiver.socket = context.wrap_socket(shop.receiver.socket, server_side=True)
        shop.hook = shop.hook.replace("http:", "https:")
        shop.webhook(ca_file="both.crt", client_certificate="both.crt", client_key="both.key")
        assert shop.deliver(*SOURCE) and shop.deliver(*SOURCE, "--webhook", shop.hook)


def test_an_entry_that_cannot_be_read_stops_only_a_command_that_needs_it() -> None:
    with Shop() as shop:
        shop.webhook(secrets="${UNSET}")
        assert shop.folder.run(*WORKER, *SOURCE).status == 3
        assert shop.deliver(*SOURCE, "--webhook", shop.hook, "--allow-network", "127.0.0.1/32") and "continuing without" in shop.said


def test_a_declared_program_or_log_needs_no_flag_and_the_limit_holds_with_one() -> None:
    alone = ["sh", "-c", "mkdir busy && cat >> got && sleep 0.05 && rmdir busy"]
    with Shop() as shop:
        shop.configure(json.dumps({"name": "erp", "max_in_flight": 1, "exec": {"command": alone}}))
        for words in ((), ("--exec", *alone)):
            for lane in range(4):
                shop.send(lane, 1)
            shop.run(*WORKER, *words)
        assert len(shop.lines("got")) == 8
        shop.configure("{name: erp, log: {}}")
        shop.send(1, 2)
        shop.run(*WORKER, "--all-sources")
        assert len(shop.rows("events", "list")) == 1


def test_a_declared_rate_holds_over_runs_and_a_conflict_names_the_destination() -> None:
    entry = {"name": "erp", "rate_limit": {"max": 2, "period_ms": 3600000}, "exec": {"command": ["sh", "-c", "cat >> got"]}}
    with Shop() as shop:
        shop.configure(json.dumps(entry))
        for lane in range(4):
            shop.send(lane, 1)
        for _ in range(2):
            shop.run(*WORKER)
        assert len(shop.lines("got")) == 2
        shop.configure(json.dumps({**entry, "max_attempts": 3, "retry_for_ms": 1000}))
        refused = shop.folder.run(*WORKER)
        assert refused.status != 0 and "handler 'erp' has a maximum of attempts" in refused.err, refused.err


def test_require_full_keeps_a_partial_event_from_every_handler() -> None:
    with Shop() as shop:
        shop.consumer(require_full=True, group="g")
        shop.publish()
        shop.run(*CONSUME, "--group", "g")
        shop.consumer(require_full=True, group="g", command=["${UNSET}"])
        shop.publish()
        shop.run(*CONSUME, "--group", "g", "--type", "invoice.issued", "--each", "--shell", "cat >> got")
        assert shop.folder.run("dlq", "reprocess", "--colony", "mail", "--each", "--shell", "cat >> got").status == 1
        assert [row["status"] for row in shop.rows("dlq", "list")] == ["pendente"] * 2 and not shop.lines("got")


def test_retries_reach_each_handler_and_a_short_time_limit_only_the_declared_one() -> None:
    with Shop() as shop:
        shop.consumer(command=["sh", "-c", "cat >> calls; exec sleep 25"], name="declared", timeout_ms=1000, retry_attempts=2, retry_delay_ms=1)
        for words, calls in (((), 2), (("--type", "invoice.issued", "--each", "--shell", "cat >> calls; exit 1"), 2), (("--retry-attempts", "1"), 1)):
            shop.publish()
            shop.run(*CONSUME, *words)
            numbers = [event["sequence_number"] for event in shop.lines("calls")]
            assert numbers.count(numbers[-1]) == calls, words
            assert shop.rows("dlq", "list")[-1]["handler_nome"] == ("sh" if "--shell" in words else "declared")
        assert shop.rows("dlq", "reprocess", "--colony", "mail", "--id", "1", "--each", "--shell", "sleep 1.5")[0]["reprocessados"] == 1


def test_the_lease_and_a_long_time_limit_reach_each_handler() -> None:
    waits = "until [ -e done ]; do sleep 0.05; done"
    for words in ((), ("--type", "invoice.issued", "--from", "start", "--each", "--shell", waits)):
        with Shop() as shop, contextlib.closing(sqlite3.connect(shop.folder.path / "app.db")) as database:
            shop.consumer(command=["sh", "-c", waits], lease_ms=4000, timeout_ms=90_000)
            shop.publish()
            process = shop.folder.start(*CONSUME, *words)
            shop.callback(process.communicate)
            shop.callback(shop.folder.write, "done", "")
            [(ends_us, limit_ms)] = wait_until(lambda: database.execute("SELECT boot_us, limit_ms FROM core_consumer_lease WHERE limit_ms > 0").fetchall())
            assert ends_us / 1e6 <= time.clock_gettime(time.CLOCK_BOOTTIME) + 4 and limit_ms == 90_000


def test_order_and_start_come_from_the_file_only_without_a_handler_flag() -> None:
    with Shop() as shop:
        shop.publish(2)
        shop.consumer(concurrency=2, order_by="none", window=5, command=["sh", "-c", "cat >> got; until [ $(wc -l < got) = 2 ]; do sleep 0.05; done"])
        assert "--window" in shop.folder.run(*CONSUME, "--concurrency", "6").err
        shop.run(*CONSUME, "--type", "invoice.issued", "--batch", "5", "--each", "--shell", "cat >> got")
        assert not shop.lines("got")
        shop.publish(2)
        shop.run(*CONSUME)
        assert len(shop.lines("got")) == 2 and not shop.rows("dlq", "list")
        shop.consumer(batch=5)
        assert "--batch" in shop.folder.run(*CONSUME, "--concurrency", "2").err


def test_doctor_prescribes_no_worker_for_a_renamed_destination_and_reads_the_transports() -> None:
    with Shop() as shop:
        shop.configure(f"{{name: renamed, webhook: {{url: '{shop.hook}', allow_networks: [127.0.0.1/32]}}}}")
        shop.send(1, 1)
        said = shop.folder.run("doctor", "--json").out
        assert "worker run" not in said and "outbox route 'invoice.*' erp --remove" in said
        assert "renamed is unsigned" in shop.folder.run("doctor").out
        shop.configure("{name: erp, log: {}}")
        shop.run("restore", "begin", "--reason", "test")
        assert "--destination erp --log URL" in shop.folder.run("doctor", "--json").out


if __name__ == "__main__":
    tap.run(globals())
