# serve: one process runs what trilha.yaml declares, and its parts fail independently.
import json

from support import postgres, postgres_store, tap
from support.outboxes import SECRET
from support.server import KIND
from support.service import Site

OF_THE_STORE = ["partitions/log"] if KIND == "postgresql" else []
TO_LOG = "{name: log, types: ['*'], log: {}}"
LEDGER = "{colony: ledger, types: [invoice.issued], from: start, each: true, command: [sh, -c, 'cat >> ledger']}"


def test_one_file_and_one_process_make_an_installation_on_a_store_that_does_not_exist():
    with Site() as site:
        site.configure(f"{site.erp()}, {TO_LOG}, {{name: crm, types: [invoice.issued], exec: {{command: [sh, -c, 'cat >> crm']}}}}", LEDGER,
                       source=", purge_interval_s: 1, messages_days: 0, restore_days: 0")
        service = site.start()
        assert service.announced.startswith("no API;")
        assert site.routes() == [("*", "log"), ("invoice.*", "erp"), ("invoice.issued", "crm")]
        site.register_type("invoice.issued")
        site.send(1, 1)
        service.until(lambda: site.lines("ledger") and site.lines("crm") and site.receiver.got)
        assert site.receiver.got == [("/a", 1, 1, SECRET)]
        assert site.lines("ledger")[0]["payload"] == site.lines("crm")[0]["payload"] == {"lane": 1, "n": 1}
        service.until(lambda: service.log("serve.purged"))
        assert site.messages() == 0
        assert set(service.states()) == {"setup/billing", "worker/billing/erp", "worker/billing/log", "worker/billing/crm", "consumer/ledger",
                                         "purge/billing", *OF_THE_STORE}
        assert service.stop() == 0 and not service.log("serve.part_failed")


def test_of_several_instances_one_purges_in_each_interval():
    def purged_at_start(days):
        site.configure("{name: crm, types: ['*'], exec: {command: [sh, -c, 'cat >> crm']}}",
                       source=f", purge_interval_s: 3600, messages_days: 0, restore_days: 0, aggregates_days: {days}")
        instance = site.start()
        instance.until(lambda: instance.states()["purge/billing"] == "waiting")
        return instance, instance.log("serve.purged")

    with Site() as site:
        first, _ = purged_at_start(1)
        first.until(site.routes)
        site.send(1, 1)
        first.until(lambda: site.ask("SELECT count(*) FROM {p}outbox_delivery") == [("1",)])
        assert purged_at_start(1)[1] == [] and site.messages() == 1
        assert purged_at_start(2)[1] and site.messages() == 0, "a changed period applies at once"


def test_config_check_warns_of_an_unsigned_webhook_and_succeeds():
    with Site() as site:
        site.configure("{name: erp, types: ['*'], webhook: {url: 'http://127.0.0.1:1/', allow_networks: [127.0.0.0/8]}}")
        checked = site.run("config", "check")
        assert checked.status == 0 and checked.err.count("erp: the webhook has no secret") == 1, checked


def test_the_service_names_each_variable_of_the_worker_that_it_ignores():
    with Site() as site:
        site.configure("{name: erp, types: ['*'], webhook: {url: 'http://127.0.0.1:1/', allow_networks: [127.0.0.0/8]}}")
        instance = site.start(TRILHA_WEBHOOK_SECRETS=SECRET, TRILHA_WEBHOOK_AUTHORIZATION="Bearer hunter2")
        instance.until(lambda: instance.log("webhook.unsigned"))
        assert "secret_file" in instance.log("webhook.unsigned")[0]["message"]
        ignored = {entry["message"].split()[3] for entry in instance.log("webhook.variable_ignored")}
        assert ignored == {"TRILHA_WEBHOOK_SECRETS:", "TRILHA_WEBHOOK_AUTHORIZATION:"}, ignored


def test_config_check_says_when_it_found_no_file():
    with Site() as site:
        (site.folder.path / "trilha.yaml").unlink(missing_ok=True)
        assert "no file was read" in site.folder.run("config", "check").out


def test_a_failing_part_is_shown_and_restarted_while_the_others_go_on():
    with Site() as site:
        site.configure(f"{site.erp()}, {{name: crm, types: ['*'], exec: {{command: [./crm]}}}}, {{name: epr, log: {{}}}}",
                       "{colony: ledger, types: [invoice.issued], command: [./missing]}")
        service = site.start()
        site.send(1, 1)
        service.until(lambda: site.receiver.got and len([entry for entry in service.log("serve.part_failed") if entry["part"] == "consumer/ledger"]) > 1)
        pauses = [entry["restart_in_ms"] for entry in service.log("serve.part_failed") if entry["part"] == "consumer/ledger"]
        assert pauses[:2] == [1000, 2000], pauses
        service.until(lambda: {name: part["last_error"] for name, part in service.parts().items() if part["state"] == "failed"} == {
            "worker/billing/crm": "COMMAND_FAILED", "consumer/ledger": "COMMAND_FAILED", "worker/billing/epr": "DESTINATION_UNKNOWN"})
        assert any("did you mean erp?" in entry["error"] for entry in service.log("serve.part_failed"))
        assert service.metric('trilha_part_up{part="worker/billing/crm"}') == 0
        assert service.metric('trilha_part_up{part="worker/billing/erp"}') == 1
        service.until(lambda: service.status("/readyz").status == 200)
        site.folder.write("crm.new", "#!/bin/sh\ncat >> crm.got\n")
        (site.folder.path / "crm.new").chmod(0o755)
        (site.folder.path / "crm.new").rename(site.folder.path / "crm")
        service.until(lambda: site.lines("crm.got"))
        assert service.metric('trilha_part_up{part="worker/billing/crm"}') == 1


def test_parts_are_switched_off_for_one_instance_and_a_mistyped_part_is_refused():
    with Site() as site:
        site.configure(f"{site.erp()}, {TO_LOG}", LEDGER, serve=", skip: ['worker/*/log']")
        assert set(site.start().states()) == {"setup/billing", "worker/billing/erp", "consumer/ledger", *OF_THE_STORE}
        assert set(site.start("--only", "worker").states()) == {"worker/billing/erp"}
        refused = site.folder.run("serve", "--skip", "wroker")
        assert refused.status == 3 and "'wroker' matches no part" in refused.err and "worker/billing/erp" in refused.err, refused


@tap.only_if(KIND == "postgresql")
def test_messages_are_delivered_while_the_event_log_is_unreachable_at_the_start():
    with postgres_store.Database() as log, Site() as site:
        allow = f"ALTER DATABASE {log.name} ALLOW_CONNECTIONS "
        postgres.query(postgres_store.SERVER, allow + "false")
        site.configure(site.erp(), store=log.url)
        service = site.start(wait=False)
        service.until(lambda: service.log("serve.log_unreachable") and service.log("serve.route_changed"))
        site.send(1, 1)
        service.until(lambda: site.receiver.got)
        postgres.query(postgres_store.SERVER, allow + "true")
        service.await_listeners()
        assert service.states()["worker/billing/erp"] == "running"


@tap.only_if(KIND == "sqlite")
def test_config_check_opens_the_named_files_and_validates_the_parts():
    with Site() as site:
        site.configure(site.erp(), LEDGER)
        site.run("config", "check")
        site.configure(site.erp(), "{colony: a, types: [b.c], command: [./missing]}", serve=", access: {keys: [gone.pub]}")
        (site.folder.path / "erp.secret").chmod(0o666)
        outcome = site.folder.run("config", "check", "--json")
        assert outcome.status == 3 and [json.loads(line)["pointer"] for line in outcome.out.splitlines()] == [
            "serve.access.keys", "destinations[0].webhook.secret_file", "consumers[0].command"], outcome
        site.run("config", "check", "--no-files")
        for destinations, source, text in (
                ("{name: erp}", "", "has no transport"), ("{name: erp, log: {}, exec: {command: [cat]}}", "", "keep one"),
                ("{name: erp, log: {}}, {name: erp, log: {}}", "", "declared twice"), ("{name: erp, log: {}, sources: [x]}", "", "names the source x"),
                ("{name: epr, log: {}}", ", destinations: [erp]", "no source sends to destination epr"),
                ("{name: erp, types: ['a*b'], log: {}}", "", "only at its end"), ("{name: erp, webhook: {url: 'ftp://a'}}", "", "worker/billing/erp"),
                ("{name: erp, log: {}}", ", lease_ms: 1000", "lease")):
            site.configure(destinations, source=source)
            outcome = site.folder.run("config", "check")
            assert outcome.status == 3 and text in outcome.err, outcome
        assert not (site.folder.path / "app.db").exists()


if __name__ == "__main__":
    tap.run(globals())
