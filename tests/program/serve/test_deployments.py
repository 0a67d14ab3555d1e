# serve: instances with different files keep each other's routes, and a renamed destination gets each message once.
import contextlib
import json
import threading
from collections.abc import Iterator

from support import tap
from support.receiver import Request
from support.server import KIND
from support.service import Instance, LaneReceiver, Site

AUDIT = "{name: audit, types: ['*'], exec: {command: [sh, -c, 'cat >/dev/null']}}"
LANES = range(3)


class IdReceiver(LaneReceiver):
    def __init__(self) -> None:
        super().__init__()
        self.ids: list[str] = []

    def respond(self, request: Request) -> int:
        self.ids.append(request.headers["webhook-id"])
        return super().respond(request)


class Fleet(Site):
    def __enter__(self) -> "Fleet":
        super().__enter__()
        self.receiver = self.enter_context(IdReceiver())
        self.sent: list[str] = []
        return self

    def hook(self, name: str, types: str = "'invoice.*'", more: str = "", path: str = "a") -> str:
        return f"{{name: {name}, types: [{types}], {more}webhook: {self.receiver.webhook(path)}}}"

    def deploy(self, destinations: str, *words: str) -> Instance:
        self.configure(destinations)
        instance = self.start(*words)
        workers = sum(name.startswith("worker/") for name in instance.parts())
        instance.until(lambda: sum(f":{instance.process.pid}:" in worker for worker, _ in self.heartbeats()) == workers)
        return instance

    def send_round(self) -> None:
        n = len(self.sent) // len(LANES) + 1
        self.sent += [self.send(lane, n) for lane in LANES]

    @contextlib.contextmanager
    def traffic(self) -> Iterator[None]:
        ends = threading.Event()

        def send() -> None:
            while not ends.wait(0.1):
                self.send_round()

        sender = threading.Thread(target=send)
        sender.start()
        try:
            yield
        finally:
            ends.set()
            sender.join()

    def expect_each_once(self, instance: Instance) -> None:
        instance.until(lambda: len(self.receiver.got) >= len(self.sent) and self.outbox("lanes") == [])
        assert self.receiver.lanes() == {lane: list(range(1, len(self.sent) // len(LANES) + 1)) for lane in LANES}
        assert sorted(self.receiver.ids) == sorted(self.sent)

    def outbox(self, *words: str) -> list[dict[str, object]]:
        return [json.loads(line) for line in self.run("outbox", *words, "--json", "--source", "billing").out.splitlines()]

    def heartbeats(self) -> set[tuple[str, str]]:
        listed = self.run("worker", "list", "--json", "--source", "billing").out
        return {(row["worker"], row["seen_at"]) for row in map(json.loads, listed.splitlines())}

    def await_heartbeats(self, instance: Instance) -> None:
        """Each worker has then had its turn to remove a route."""
        before = self.heartbeats()
        instance.until(lambda: not before & self.heartbeats())


def test_an_old_instance_that_restarts_keeps_a_new_route_and_a_rollback_removes_it() -> None:
    with Fleet() as site:
        before = f"{site.hook('erp', 'other')}, {AUDIT}"
        new = site.deploy(f"{site.hook('erp', 'other, invoice.issued')}, {AUDIT}")
        with site.traffic():
            assert site.deploy(before).stop() == 0
            old = site.deploy(before)
            site.await_heartbeats(old)
        site.expect_each_once(new)
        assert new.stop() == 0
        old.until(lambda: site.routes() == [("*", "audit"), ("other", "erp")])


def test_a_rename_takes_one_deployment_and_can_be_rolled_back() -> None:
    with Fleet() as site:
        before, after = site.hook("erp"), site.hook("sap", "'invoice.*', added", "formerly: erp, ")
        old = site.deploy(before)
        with site.traffic():
            new = site.deploy(after)
            site.await_heartbeats(new)
            assert site.routes() == [("added", "sap"), ("invoice.*", "erp")]
            assert old.stop() == 0
            new.until(lambda: site.routes() == [("added", "sap"), ("invoice.*", "sap")])
            back = site.deploy(before)
            assert new.stop() == 0
            back.until(lambda: [pattern for pattern, _ in site.routes()] == ["invoice.*"])
        site.send_round()
        site.expect_each_once(back)
        assert not old.log("serve.part_failed") + new.log("serve.part_failed") + back.log("serve.part_failed")


def test_a_renamed_destination_gets_the_waiting_messages_first_and_then_needs_no_line() -> None:
    with Fleet() as site:
        assert site.deploy(site.hook("erp")).stop() == 0
        site.send_round()
        site.send_round()
        site.receiver.gate.clear()
        new = site.deploy(site.hook("sap", more="formerly: erp, "))
        assert site.routes() == [("invoice.*", "sap")]
        site.send_round()
        site.receiver.gate.set()
        site.expect_each_once(new)
        site.configure(site.hook("sap"))
        assert new.reload()
        site.send_round()
        site.expect_each_once(new)


def test_a_resend_and_a_reconciliation_leave_out_no_former_name() -> None:
    with Fleet() as site:
        def resend(name: str, *words: str) -> object:
            return site.outbox("resend", "--destination", name, "--reason", "test", "--yes", *words)[0]["messages"]

        def refusal(*words: str, status: int = 1) -> str:
            refused = site.folder.run(*words, "--source", "billing", "--destination", "sap")
            assert refused.status == status, refused
            return refused.err

        for destination in (site.hook("erp"), site.hook("sap", more="formerly: erp, ")):
            service = site.deploy(destination)
            site.send_round()
            site.expect_each_once(service)
            assert service.stop() == 0
        # The rename becomes two hours old, so the next build serves only the new name.
        earlier = "since = since - interval '2 h'" if KIND == "postgresql" else "since_us = since_us - 7200000000"
        site.ask(f"UPDATE {{p}}outbox_move SET {earlier} WHERE step > 0")

        def follow_the_advice(*selection: str) -> None:
            site.receiver.got.clear()
            site.receiver.ids.clear()
            service = site.deploy(site.hook("sap"))
            for words in ((), ("--reason", "test", "--yes")):
                assert "resend the same selection to 'erp'" in refusal("outbox", "resend", *selection, *words)
            assert site.outbox("lanes") == [] and resend("erp", *selection) == len(LANES)
            assert "Restart the workers" in refusal("outbox", "resend", *selection)
            assert service.stop() == 0
            service = site.deploy(site.hook("sap"))
            assert resend("sap", *selection) == len(LANES)
            site.expect_each_once(service)
            assert service.stop() == 0

        assert resend("sap", "--since", "1h", "--tenant", "another") == 0
        follow_the_advice("--since", "1h")
        follow_the_advice("--since", "1h")  # the first resend of the former name does not count again

        (site.folder.path / "received").write_text("")
        reconcile = ("restore", "reconcile", "--since", "2020-01-01T00:00:00Z", "--received", "received")
        assert "RECEIVED_EMPTY" in refusal(*reconcile, status=3)
        listed = site.run(*reconcile, "--allow-empty", "--source", "billing", "--destination", "sap").out
        assert sorted(listed.splitlines()[:-1]) == sorted(f"{message} Lost" for message in site.sent)
        follow_the_advice("--lost")


def test_what_a_former_name_keeps_or_accepted_is_not_missed() -> None:
    with Fleet() as site:
        def lost(*way: str) -> list[str]:
            listed = site.run("restore", "reconcile", "--source", "billing", "--destination", "billing", "--since", "2020-01-01T00:00:00Z", *way)
            return sorted(line.removesuffix(" Lost") for line in listed.out.splitlines()[:-1])

        def deliver(destinations: str) -> None:
            service = site.deploy(destinations)
            site.send_round()
            site.expect_each_once(service)
            assert service.stop() == 0

        deliver(site.hook("shop", "a, invoice.issued"))
        deliver(f"{site.hook('shop', 'invoice.issued')}, {site.hook('billing', 'a', 'formerly: shop, ')}")
        assert ("a", "billing") in site.routes()
        assert site.outbox("resend", "--destination", "billing", "--since", "1h")[0]["messages"] == 0
        (site.folder.path / "received").write_text("")
        assert lost("--received", "received") == []

        deliver(site.hook("billing", "a, invoice.issued", "formerly: shop, "))
        at = ("accepted_at", "now()") if KIND == "postgresql" else ("accepted_us", "1")
        for consumer, message in (("shop", site.sent[0]), ("billing", site.sent[1]), ("billing", site.sent[-1])):
            site.ask(f"INSERT INTO {{p}}inbox_message (tenant_id, consumer, message_id, payload_sha256, {at[0]}) "
                     f"VALUES ('t', '{consumer}', '{message}', '{'0' * 64}', {at[1]})")
        assert lost("--inbox", site.url, "--inbox-schema", "billing") == sorted(site.sent[2:-1])


def test_a_rename_without_its_line_refuses_the_start_and_the_reload() -> None:
    with Fleet() as site:
        service = site.deploy(site.hook("erp", path="S3CRET"))
        site.configure(f"{AUDIT}, {site.hook('sap', path='S3CRET')}")
        for words in ((), ("--only", "worker")):
            refused = site.folder.run("serve", *words)
            assert refused.status == 1 and "formerly: erp" in refused.err and "S3CRET" not in refused.err, refused
        assert not service.reload() and "formerly: erp" in service.log("serve.reload_failed")[0]["error"]
        assert site.routes() == [("invoice.*", "erp")]
        site.configure(site.hook("sap", more="formerly: erp, ", path="S3CRET"))
        with site.traffic():
            assert service.reload()
            service.until(lambda: site.routes() == [("invoice.*", "sap")])
        site.send_round()
        site.expect_each_once(service)
        assert "S3CRET" not in str(site.ask("SELECT place FROM {p}outbox_known_handler"))


def move_a_type_and_roll_back(types_of_billing: list[str]) -> None:
    with Fleet() as site:
        before = ", ".join([site.hook("shop", "a, invoice.issued"), *(site.hook("billing", name) for name in types_of_billing)])

        def after(line: str, path: str = "a") -> str:
            return f"{site.hook('shop', 'a')}, {site.hook('billing', ', '.join([*types_of_billing, 'invoice.issued']), line, path)}"

        def routed_to() -> list[str]:
            return [name for pattern, name in site.routes() if pattern == "invoice.issued"]

        old = site.deploy(before)
        site.configure(after(""))
        assert not old.reload() and "formerly: shop" in old.log("serve.reload_failed")[0]["error"]
        with site.traffic():
            new = site.deploy(after("formerly: shop, "))
            site.await_heartbeats(new)
            assert routed_to() == ["shop"] and old.stop() == 0
            new.until(lambda: routed_to() == ["billing"])
            site.configure(after("", path="b"))
            assert not new.reload() and new.log("serve.reload_failed")[0]["code"] == "HANDLER_NAME_TAKEN"
            back = site.deploy(before)
            assert new.stop() == 0
        site.send_round()
        site.expect_each_once(back)
        assert ("a", "shop") in site.routes() and not new.log("serve.part_failed") + back.log("serve.part_failed")


def test_one_type_moves_to_a_new_destination_of_its_receiver() -> None:
    move_a_type_and_roll_back([])


def test_one_type_moves_to_a_destination_that_its_receiver_already_has() -> None:
    move_a_type_and_roll_back(["b"])


def test_a_destination_is_split_into_two_new_ones() -> None:
    with Fleet() as site:
        before = site.hook("shop", "a, invoice.issued")
        old = site.deploy(before)
        with site.traffic():
            new = site.deploy(f"{site.hook('stock', 'a', 'formerly: shop, ')}, {site.hook('billing', 'invoice.issued', 'formerly: shop, ')}")
            site.await_heartbeats(new)
            assert old.stop() == 0
            new.until(lambda: site.routes() == [("a", "stock"), ("invoice.issued", "billing")])
            back = site.deploy(before)
            assert new.stop() == 0
        site.send_round()
        site.expect_each_once(back)


def test_another_destination_for_the_same_types_or_receiver_is_no_rename() -> None:
    with Fleet() as site:
        service = site.deploy(site.hook("erp", "a, b"))
        for destinations, routes in (
                ([site.hook("erp", "a, b"), site.hook("twin", "a")], "a:erp a:twin b:erp"),
                ([site.hook("erp", "a, b"), site.hook("twin", "a"), site.hook("more", "c")], "a:erp a:twin b:erp c:more"),
                ([site.hook("erp", "a", path="moved"), site.hook("other", "b", path="other")], "a:erp a:twin b:other c:more")):
            site.configure(", ".join(destinations))
            assert service.reload(), service.log("serve.reload_failed")
            service.until(lambda routes=routes: [":".join(route) for route in site.routes()] == routes.split())
        assert not service.log("serve.part_failed")


def test_a_type_that_changes_its_destination_at_a_reload_always_has_one() -> None:
    with Fleet() as site:
        def files(erp: str, crm: str) -> str:
            return f"{site.hook('erp', erp)}, {site.hook('crm', crm, path='b')}, {AUDIT}"

        service = site.deploy(files("a, invoice.issued", "b"))
        with site.traffic():
            for erp, crm, at in 2 * [("a", "b, invoice.issued", "crm"), ("a, invoice.issued", "b", "erp")]:
                site.configure(files(erp, crm))
                assert service.reload()
                service.until(lambda at=at: [name for pattern, name in site.routes() if pattern == "invoice.issued"] == [at])
        service.until(lambda: set(site.receiver.ids) == set(site.sent))


def test_instances_that_run_only_some_parts_change_routes_too() -> None:
    with Fleet() as site:
        assert site.deploy(site.hook("erp", "a, b")).stop() == 0
        assert site.deploy(f"{site.hook('erp', 'b, c')}, {AUDIT}", "--only", "worker/*/erp").stop() == 0
        assert site.routes() == [("*", "audit"), ("b", "erp"), ("c", "erp")]
        site.deploy(site.hook("erp", "c, d"), "--skip", "worker")
        assert site.routes() == [("*", "audit"), ("c", "erp"), ("d", "erp")]


def test_a_former_name_is_harmless_in_a_new_outbox() -> None:
    with Fleet() as site:
        service = site.deploy(site.hook("sap", more="formerly: erp, "))
        site.send_round()
        site.expect_each_once(service)
        assert site.routes() == [("invoice.*", "sap")] and not service.log("relay.route_missing")


def test_a_new_destination_starts_from_the_past_once() -> None:
    with Fleet() as site:
        service = site.deploy(AUDIT)
        site.send_round()
        site.send_round()
        site.configure(f"{AUDIT}, {site.hook('erp', more='from: start, ')}")
        with site.traffic():
            assert service.reload()
            service.until(lambda: service.log("relay.backfill_ended"))
        site.expect_each_once(service)
        assert service.stop() == 0 and not service.log("serve.from_ignored")
        again = site.deploy(f"{AUDIT.replace('types', 'from: start, types')}, {site.hook('erp', more='from: start, ')}")
        site.send_round()
        site.expect_each_once(again)
        assert [entry["destination"] for entry in again.log("serve.from_ignored")] == ["audit"]


def test_config_check_refuses_a_former_name_or_a_start_that_cannot_work() -> None:
    with Fleet() as site:
        for destinations, text in (
                ("{name: a, formerly: b, log: {}}", "list them in `types`"),
                ("{name: a, from: start, log: {}}", "list them in `types`"),
                ("{name: a, types: [t], formerly: a, log: {}}", "its previous name"),
                ("{name: a, types: [t], formerly: B, log: {}}", "lower-case"),
                ("{name: a, types: [t], formerly: b, log: {}}, {name: b, log: {}}", "remove that entry"),
                ("{name: a, types: [t], formerly: b, log: {}}, {name: b, types: [u], exec: {command: [cat]}}", "another receiver"),
                ("{name: a, types: [t], formerly: c, log: {}}, {name: b, types: [u], formerly: c, kafka: {}}", "the same formerly"),
                ("{name: a, types: [t], from: yesterday, log: {}}", "from must be start")):
            site.configure(destinations)
            outcome = site.folder.run("config", "check")
            assert outcome.status == 3 and text in outcome.err, outcome
        site.configure("{name: a, types: [t], formerly: b, log: {}}, {name: c, types: [t], from: 2026-03-01T00:00:00Z, log: {}}")
        site.run("config", "check")


if __name__ == "__main__":
    tap.run(globals())
