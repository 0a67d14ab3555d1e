# serve: an installation that has outboxes and no event log.
import signal

from support import postgres, tap
from support.server import KIND
from support.service import Instance, Site

TO_LOG = "{name: log, types: ['*'], log: {}}"
LEDGER = "{colony: ledger, types: [invoice.issued], command: [cat]}"
WITHOUT = ", event_log: false"


def delivers_and_is_healthy(site: Site, service: Instance) -> None:
    site.send(1, 1)
    service.until(lambda: site.receiver.got and service.status("/readyz").status == 200)
    service.until(lambda: service.status("/statusz").json()["health"]["state"] == "fine")
    site.run("status")


def test_the_service_migrates_delivers_and_reloads_without_creating_a_log() -> None:
    with Site() as site:
        site.configure(site.erp(), serve=WITHOUT, source=", purge_interval_s: 3600")
        service = site.start()
        delivers_and_is_healthy(site, service)
        assert set(service.states()) == {"setup/billing", "worker/billing/erp", "purge/billing"}
        metrics = service.status("/metrics").body
        assert b"trilha_health_state" in metrics and b"trilha_store_up" not in metrics
        site.configure(site.erp(types="'*'"), serve=WITHOUT)
        service.process.send_signal(signal.SIGHUP)
        service.until(lambda: site.routes() == [("*", "erp")])
        assert "SIGHUP" in site.folder.run("serve", "--reload").err
        assert service.stop() == 0
        assert not any(service.log(f"serve.{name}") for name in ("part_failed", "report_failed", "restart_needed"))
        assert "STORE_NOT_INITIALIZED" in site.folder.run("events", "list").err


def test_a_file_that_names_no_log_needs_none_until_a_reload_adds_a_consumer() -> None:
    with Site() as site:
        site.run("outbox", "install", "--store", site.url, "--schema", "billing")
        file = f"serve: {{status: {{port: 0}}}}\nsources: [{{name: billing, store: '{site.url}', schema: billing}}]\ndestinations: [{site.erp()}]\n"
        site.folder.write("trilha.yaml", file)
        named = site.folder.run("serve", "--store", site.url)
        assert named.status != 0 and "serve.event_log" in named.err, named
        service = site.start()
        delivers_and_is_healthy(site, service)
        site.folder.write("trilha.yaml", f"{file}consumers: [{LEDGER}]\n")
        service.process.send_signal(signal.SIGHUP)
        service.until(lambda: "service" in [each["check"] for each in service.status("/statusz").json()["health"]["findings"]])
        service.until(lambda: "consumer/ledger needs the event log" in str(service.log("serve.reload_failed")))
        assert not (site.folder.path / "trilha.db").exists()


def test_a_service_whose_only_outbox_is_missing_is_not_ready() -> None:
    with Site() as site:
        site.configure(site.erp(), serve=WITHOUT)
        service = site.start(TRILHA_SERVE_MIGRATE="false")
        service.until(lambda: service.status("/statusz").json()["health"]["state"] == "broken")
        assert service.status("/readyz").status == 503


def configure_relay(site: Site, password: str) -> None:
    store = f"postgresql://{site.database.name}_relay:{password}@{site.url.partition('@')[2]}"
    site.folder.write("trilha.yaml", f"serve: {{status: {{port: 0}}}}\nsources: [{{name: billing, store: '{store}', schema: billing}}]\n"
                      f"destinations: [{site.erp()}]\n")


def start_with_the_relay_duty(site: Site) -> Instance:
    role = f"{site.database.name}_relay"
    postgres.query(site.url, f"CREATE ROLE {role} LOGIN PASSWORD 'first'")
    site.callback(postgres.query, site.url, f"DROP OWNED BY {role}; DROP ROLE {role}")
    for words in (["install"], ["route", "invoice.*", "erp"], ["grant", role, "--duty", "relay"]):
        site.run("outbox", *words, "--store", site.url, "--schema", "billing")
    configure_relay(site, "first")
    service = site.start()
    site.send(1, 1)
    service.until(lambda: site.receiver.got)
    return service


@tap.only_if(KIND == "postgresql")
def test_a_login_with_only_the_relay_duty_is_ready() -> None:
    with Site() as site:
        service = start_with_the_relay_duty(site)
        service.until(lambda: service.status("/readyz").status == 200)


@tap.only_if(KIND == "postgresql")
def test_a_password_that_the_server_does_not_know_yet_leaves_the_worker_connected() -> None:
    with Site() as site:
        service, role = start_with_the_relay_duty(site), f"{site.database.name}_relay"
        configure_relay(site, "second")
        service.process.send_signal(signal.SIGHUP)
        service.until(lambda: service.log("serve.reloaded"))
        site.send(2, 2)
        service.until(lambda: 2 in site.receiver.lanes())
        postgres.query(site.url, f"ALTER ROLE {role} PASSWORD 'second'")
        postgres.query(site.url, f"SELECT pg_terminate_backend(pid, 10000) FROM pg_stat_activity WHERE usename = '{role}'")
        site.send(3, 3)
        service.until(lambda: 3 in site.receiver.lanes())
        assert [entry["part"] for entry in service.log("serve.part_started")].count("worker/billing/erp") == 1


@tap.only_if(KIND == "postgresql")
def test_mistyped_passwords_are_reported_and_the_last_good_one_still_connects() -> None:
    with Site() as site:
        service, role = start_with_the_relay_duty(site), f"{site.database.name}_relay"
        postgres.query(site.url, f"ALTER ROLE {role} PASSWORD 'second'")
        for password in ("second", "typo1", "typo2"):
            configure_relay(site, password)
            assert service.reload()
        assert [entry["database"] for entry in service.log("serve.password_refused")] == ["billing"] * 2
        postgres.query(site.url, f"SELECT pg_terminate_backend(pid, 10000) FROM pg_stat_activity WHERE usename = '{role}'")
        site.send(2, 2)
        service.until(lambda: 2 in site.receiver.lanes())


def test_each_part_that_needs_the_log_is_refused_by_name() -> None:
    with Site() as site:
        for part, destinations, consumers, serve in (("worker/billing/log", TO_LOG, "", ""), ("consumer/ledger", "", LEDGER, ""),
                                                     ("api", site.erp(), "", ", api: {allow: [127.0.0.1]}")):
            site.configure(destinations, consumers, serve=WITHOUT + serve)
            refused = site.folder.run("config", "check")
            assert refused.status != 0 and f"{part} needs the event log" in refused.out + refused.err, refused


if __name__ == "__main__":
    tap.run(globals())
