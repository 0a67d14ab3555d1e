# dotnet: examples/dotnet-interop on the self-contained libtrilha. `make test-dotnet` runs it, on a PostgreSQL server of its own.
import base64
import functools
import hmac
import json
import os
import pathlib
import time
import uuid
from collections.abc import Callable

from example import PROJECTS, SECRET, SERVER, App, Site, built, run

import postgres  # isort: skip
import tap  # isort: skip

EXITS_PER_STORE = 100


def test_it_builds_without_warnings_and_is_formatted() -> None:
    for name in PROJECTS:
        run("dotnet", "format", built() / name, "--no-restore", "--verify-no-changes")


def test_its_structs_match_the_headers() -> None:
    with Site("sqlite") as site:
        app = App(site).ready()
        app.command("layout\nexit")
        app.expect_exit()
        assert "offsetof(trilha_async_item, envelope)" in (site.folder / "layout.c").read_text()
        run("cc", "-fsyntax-only", "-I", built() / "example/libtrilha/include", "-include", "trilha/async.h", site.folder / "layout.c")


def test_a_wrong_setting_ends_it_with_the_cause() -> None:
    with Site("sqlite") as site:
        app = App(site, ConnectionString="Data Source=app.db;Password=S3CRET0")
        app.expect_exit(1)
        assert app.logged("encrypted") and not app.logged("S3CRET")
        App(site, ConnectionString="", WebhookSecret="").expect_exit(2)


def signed(body: bytes, age_s: int = 0) -> dict[str, str]:
    at = int(time.time()) - age_s
    signature = base64.b64encode(hmac.digest(base64.b64decode(SECRET.removeprefix("whsec_")), f"m.{at}.".encode() + body, "sha256")).decode()
    return {"webhook-id": "m", "webhook-timestamp": str(at), "webhook-signature": f"v1,AAAA v1,{signature}", "Content-Type": "application/cloudevents+json"}


def test_only_a_fresh_signed_and_structured_webhook_has_an_effect() -> None:
    with Site("sqlite") as site:
        app, message = App(site, ConnectionString="").ready(), str(uuid.uuid4())
        body = json.dumps({"id": message, "tenantid": "acme", "data": {"total": 1}}).encode()
        for headers, status in (({}, 401), (signed(body, 3600), 401), (signed(body, -3600), 401), (signed(body.replace(b"acme", b"else")), 401),
                                (signed(body) | {"Content-Type": "application/json"}, 415)):
            assert app.request("/inbox", body, headers)[0] == status, headers
        assert not site.archived()
        for each, status in ((body, 204), (body, 204), (body.replace(b": 1}", b": 2}"), 422), (body.replace(message.encode(), b"7"), 422), (b"{", 422)):
            assert app.request("/inbox", each, signed(each))[0] == status, each
        assert list(site.archived()) == [message]


def a_webhook_and_the_relay_bring_the_same_messages_with_one_effect(site: Site) -> None:
    payload = ' {"total": "10.50", "customer": "João"}\n'
    site.trilha("outbox", "install")
    for destination in ("archive", "hook"):
        site.trilha("outbox", "route", "invoice.*", destination)
    messages = site.enqueue([1] * 20, payload)
    receiver, secret = App(site, ConnectionString="").ready(), site.folder / "secret"
    secret.touch(0o600)
    secret.write_text(SECRET)
    site.trilha("worker", "run", "--once", "--destination", "hook", "--webhook", f"http://{receiver.address}/inbox", "--structured",
                "--secret-file", secret, "--allow-network", "127.0.0.1/32")
    assert site.archived() == dict.fromkeys(messages, payload)
    assert "libtrilha" not in pathlib.Path(f"/proc/{receiver.process.pid}/maps").read_text()
    app = App(site)
    app.until(lambda: app.logged(r"Repeated (\S+) of acme") == messages and not site.lanes())
    assert not app.logged("Archived")


def health_shows_a_dead_letter_and_other_invoices_go_on(site: Site) -> None:
    app = App(site).ready()
    app.until(lambda: app.request("/health")[0] == 200)
    site.enqueue(["bad"], '{"pages": 1}')
    good = site.enqueue(["good"])
    app.until(lambda: site.lanes() == {("X", "1")})
    status, body = app.request("/health")
    assert status == 503 and any("dead" in finding["kind"] for finding in json.loads(body)["checks"]["trilha"]["findings"]), body
    assert list(site.archived()) == good


def delivery_resumes_when_the_archive_can_be_written_again(site: Site) -> None:
    (site.folder / "archive").touch()
    app = App(site).ready()
    messages = site.enqueue(range(3))
    app.until(lambda: ("DESTINATION_DOWN",) in site.query("SELECT error_code FROM billing.outbox_lane"))
    (site.folder / "archive").unlink()
    app.until(lambda: set(site.archived()) == set(messages))


def sigterm_under_load_loses_and_repeats_nothing(site: Site) -> None:
    first = App(site, DrainMs="25000").ready()
    messages = site.enqueue((n % 20 for n in range(1000)), '{"total": 1, "pages": 5}')
    first.until(lambda: len(first.logged("Archived")) >= 20)
    first.process.terminate()
    first.expect_exit()
    assert site.lanes() <= {("R", "0")} and set(first.logged(r"Rendering (\S+)")) == set(site.archived())
    second = App(site)
    second.until(lambda: not site.lanes())
    second.process.terminate()
    second.expect_exit()
    handled = first.logged(r"Rendering (\S+)") + second.logged(r"Rendering (\S+)")
    for lane in (messages[n::20] for n in range(20)):
        assert [each for each in handled if each in lane] == lane


def sigterm_cancels_an_endless_handler_without_using_an_attempt(site: Site) -> None:
    app = App(site, DrainMs="300").ready()
    site.enqueue([1], '{"total": 1, "pages": 60000}')
    app.until(lambda: app.logged("Rendering") and site.lanes() == {("L", "0")})
    app.process.terminate()
    app.expect_exit()
    assert site.lanes() == {("R", "0")} and not site.archived()


def exits_with_an_open_handle_under_load_are_clean(site: Site) -> None:
    """Each round has its own tenant, since an exit may leave leases that fill a tenant's quota."""
    site.trilha("outbox", "install")
    site.trilha("outbox", "route", "invoice.*", "archive")
    for turn in range(EXITS_PER_STORE):
        site.enqueue((n % 8 for n in range(160)), tenant=f"tenant-{turn}")
        app = App(site)
        app.until(functools.partial(app.logged, "Archived"))
        app.command("exit")
        app.expect_exit()


def serve_tls() -> pathlib.Path:
    """Returns the server's certificate."""
    data = pathlib.Path(postgres.query(SERVER, "SHOW data_directory")[0][0])
    run("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", "/CN=server",
        "-addext", "subjectAltName=IP:127.0.0.1", "-keyout", data / "server.key", "-out", data / "server.crt")
    for path in data.glob("server.*"):
        os.chown(path, data.stat().st_uid, data.stat().st_gid)
    postgres.query(SERVER, "ALTER SYSTEM SET ssl = on")
    postgres.query(SERVER, "SELECT pg_reload_conf()")
    return data / "server.crt"


def test_a_rotated_password_needs_no_restart_over_verified_tls() -> None:
    with Site("postgresql") as site:
        certificate, token = serve_tls(), site.folder / "token"
        token.write_text("S3CRET0\n")
        site.connection = site.connection.replace("Password=S3CRET0", "SSL Mode=VerifyFull")
        untrusting = App(site, PasswordFile=str(token))
        untrusting.expect_exit(1)
        assert untrusting.logged("certificate verify failed")
        site.query(f"ALTER ROLE {site.name} SET log_statement = 'all'")
        site.variables["SSL_CERT_FILE"] = str(certificate)
        app = App(site, PasswordFile=str(token)).ready()
        assert app.request("/inbox", b"{}", signed(b"{}"))[0] == 422  # .NET loads the system's OpenSSL for this
        sessions = f"FROM pg_stat_activity WHERE usename = '{site.name}'"

        def listens() -> int:
            return (certificate.parents[1] / "log").read_text().count("LISTEN trilha_outbox")
        app.until(listens)
        site.query(f"ALTER ROLE {site.name} PASSWORD 'S3CRET1'")
        app.until(lambda: not site.query(f"SELECT pg_terminate_backend(pid, 10000) {sessions}"))
        messages, before = site.enqueue([1] * 10), listens()
        app.until(lambda: app.logged("relay.store_away"))
        assert app.request("/health")[0] == 503 and site.lanes() == {("R", "0")}
        token.write_text("S3CRET1\n")
        app.until(lambda: app.logged(r"Archived (\S+)") == messages and listens() > before and app.request("/health")[0] == 200)
        assert not app.logged("S3CRET")


def on_a_site(store: str, check: Callable[[Site], None]) -> None:
    with Site(store) as site:
        check(site)


for check in (a_webhook_and_the_relay_bring_the_same_messages_with_one_effect, health_shows_a_dead_letter_and_other_invoices_go_on,
              delivery_resumes_when_the_archive_can_be_written_again, sigterm_under_load_loses_and_repeats_nothing,
              sigterm_cancels_an_endless_handler_without_using_an_attempt, exits_with_an_open_handle_under_load_are_clean):
    for store in ("sqlite", "postgresql"):
        globals()[f"test_{store}: {check.__name__}"] = functools.partial(on_a_site, store, check)
tap.run(globals())
