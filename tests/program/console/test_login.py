# console: the one-time link, OpenID Connect against a real provider, and the guards of a session.
import concurrent.futures
import contextlib
import copy
import http.client
import json
import pathlib
import re
import shutil
import signal
import sqlite3
import ssl
import subprocess
import time
import urllib.parse

from support import postgres, program, tap
from support.nginx import NGINX, Nginx
from support.server import Answer, Server
from support.stores import Store

REPROCESS = "/api/events/dlq/reprocessar"


class Browser:
    """Keeps cookies, and follows redirects when asked to."""

    def __init__(self, certificate=None):
        self.cookies, self.set_cookies = {}, []
        self.tls = certificate and ssl.create_default_context(cafile=certificate)

    def call(self, url, body=None, **headers):
        parts = urllib.parse.urlsplit(url)
        sent = {"Cookie": "; ".join(f"{name}={value}" for name, value in self.cookies.items() if value)}
        if body is not None:
            sent["Content-Type"] = "application/json" if isinstance(body, dict) else "application/x-www-form-urlencoded"
        sent.update({name.replace("_", "-"): value for name, value in headers.items()})
        connection = (http.client.HTTPSConnection("127.0.0.1", parts.port, timeout=program.TIMEOUT_S, context=self.tls) if parts.scheme == "https"
                      else http.client.HTTPConnection("127.0.0.1", parts.port, timeout=program.TIMEOUT_S))
        with contextlib.closing(connection):
            connection.request("GET" if body is None else "POST", parts._replace(scheme="", netloc="").geturl(),
                               json.dumps(body) if isinstance(body, dict) else body, sent)
            response = connection.getresponse()
            for cookie in response.headers.get_all("Set-Cookie", []):
                self.set_cookies.append(cookie)
                name, _, value = cookie.partition(";")[0].partition("=")
                self.cookies[name] = value
            return Answer(response.status, {name.lower(): value for name, value in response.getheaders()}, response.read())

    def follow(self, url, body=None, until=None):
        """The last URL: the one that does not redirect, or the first that contains `until`."""
        while not (until and until in url) and "location" in (answer := self.call(url, body)).headers:
            url, body = urllib.parse.urljoin(url, answer.headers["location"]), None
        return url

    def log_in(self, origin, name, until=None):
        return self.follow(self.follow(origin + "/console/login"), f"login={name}", until)


@contextlib.contextmanager
def local_console(*words, config=None, only_outbox=None):
    where = ("--store", only_outbox) if only_outbox else ()
    with Store() as store:
        if config:
            store.write("trilha.yaml", config)
        assert store.run("outbox", "install", "--schema", "my_billing", *where).status == 0
        process = store.start("console", *words, *where, stderr="console.log")
        try:
            link = program.read_lines(process, 1)[0].decode()
            yield store, process, link, link.partition("/console/")[0]
        finally:
            process.terminate()
            process.communicate(timeout=program.TIMEOUT_S)
        assert process.returncode == 0


@contextlib.contextmanager
def provider_for(server, url, client="confidential", more=""):
    """Starts a provider, and yields the function that configures the server's console for it."""
    if not shutil.which("node") or not (program.ROOT / "tools/node/node_modules/oidc-provider").exists():
        tap.skip("needs node and oidc-provider (tools/install-tools test)")
    with subprocess.Popen(["node", pathlib.Path(__file__).with_name("provider.mjs"), url], stdin=subprocess.PIPE,
                          stdout=subprocess.PIPE, stderr=subprocess.DEVNULL) as provider:
        issuer = program.read_lines(provider, 1)[-1].decode()
        pathlib.Path(server.store.write("secret", "\ufeffse:cr+et/~?>\r\n")).chmod(0o600)

        def configure(role="operator", issuer=issuer, console=more, oidc=""):
            secret = ", client_secret_file: secret" if client == "confidential" else ""
            server.store.write("trilha.yaml", f"""
serve:
  api: {{port: 0, allow: [127.0.0.1], requests_per_minute: 100000, burst: 10000}}
  status: {{port: 0}}
  access: {{role_claim: roles, role: {role}, viewer_role: viewer, tenant_claim: tenant}}
console: {{url: "{url}/", oidc: {{issuer: "{issuer}", client_id: {client}, user_claim: email{secret}{oidc}}}{console}}}
""")
            assert server.reload(), server.log("serve.reload_failed")

        configure()
        yield configure


@contextlib.contextmanager
def with_provider(client="confidential", more=""):
    with Server() as server:
        origin = f"http://127.0.0.1:{server.api_port}"
        with provider_for(server, origin, client, more) as configure:
            yield server, origin, configure


@contextlib.contextmanager
def locked_logins(server):
    """Makes every read of a login hang. Yields a function that says whether one does."""
    url = server.database.url
    with subprocess.Popen(["psql", "-XqAt", url], stdin=subprocess.PIPE, stdout=subprocess.PIPE) as session:
        session.stdin.write(b"BEGIN; LOCK core.console_login; SELECT 1;\n")
        session.stdin.flush()
        program.read_lines(session, 1)
        yield lambda: ("t",) in postgres.query(url, "SELECT bool_or(NOT granted) FROM pg_locks WHERE relation = 'core.console_login'::regclass "
                                                      "AND database = (SELECT oid FROM pg_database WHERE datname = current_database())")


@contextlib.contextmanager
def another_instance(server):
    other = copy.copy(server)
    other.start()
    try:
        yield other
    finally:
        other.stop()


def test_the_link_works_once_and_shows_the_outboxes_of_the_store():
    with local_console() as (_, process, link, origin):
        first, second = Browser(), Browser()
        assert first.call(origin + "/api/events").status == 401
        assert first.follow(origin + "/console/login?code=wrong").endswith("login_failed=link")
        assert first.follow(origin + "/console/login?code=").endswith("login_failed=link")
        assert first.follow(link) == origin + "/console/" == first.follow(link)
        assert "HttpOnly; SameSite=Strict" in first.set_cookies[0]
        assert [row["source"] for row in first.call(origin + "/api/v1/outbox/sources").json()["linhas"]] == ["my-billing"]
        subjects = {finding["subject"] for finding in first.call(origin + "/api/v1/findings").json()["findings"]}
        assert subjects == {"log", "outbox my-billing"}
        assert second.follow(link).endswith("login_failed=link") and second.call(origin + "/api/events").status == 401
        process.send_signal(signal.SIGUSR1)
        second.follow(program.read_lines(process, 1)[0].decode())
        assert second.call(origin + "/api/events").status == 200
        cookies = dict(second.cookies)
        assert second.call(origin + "/console/logout", "", Origin=origin).status == 204
        second.cookies = cookies
        assert second.call(origin + "/api/events").status == 401 and first.call(origin + "/api/events").status == 200


def test_a_database_with_only_an_outbox_needs_no_event_log():
    with local_console(only_outbox="sqlite:outbox.db") as (store, _, link, origin):
        browser, outbox = Browser(), origin + "/api/v1/outbox/my-billing"
        browser.follow(link)
        assert browser.call(origin + "/api/v1/me").json()["capabilities"] == ["service"]
        overview = browser.call(origin + "/api/v1/overview").json()
        assert (overview["problems"], overview["log"], [row["source"] for row in overview["sources"]]) == (0, None, ["my-billing"]), overview
        assert browser.call(origin + "/api/v1/findings").status == 200
        lists = ("lanes", "messages", "tenants", "inbox", "inbox/conflicts", "delayed")
        assert {browser.call(f"{outbox}/{name}").status for name in lists} == {200}
        assert (store.path / "console.log").read_text(encoding="utf-8").count("console.viewed") == len(lists)
        assert store.run("outbox", "route", "*", "erp", "--store", "sqlite:outbox.db", "--schema", "my_billing").status == 0
        assert browser.call(outbox + "/destinations/erp/pause", {"reason": "test"}, Origin=origin).status == 200
        assert {browser.call(f"{origin}/api/{path}").status for path in ("events", "v1/event-types", "v1/gauges", "v1/log")} == {404}


def test_a_file_without_sources_keeps_its_other_sections():
    with local_console(config="archive: {to: cold}\n") as (_, _, link, origin):
        browser = Browser()
        browser.follow(link)
        assert browser.call(origin + "/api/v1/me").json()["sources"] == ["my-billing"]
        assert "archive" in {finding["check"] for finding in browser.call(origin + "/api/v1/findings").json()["findings"]}


def test_another_site_or_host_name_cannot_use_the_session():
    with local_console() as (_, _, link, origin):
        browser, body = Browser(), {"colonia": "D-1"}
        port = origin.rpartition(":")[2]
        assert browser.call(link, Host=f"rebound.example:{port}").status == 403
        browser.follow(link)
        for headers in ({}, {"Origin": "http://127.0.0.1:1"}, {"Origin": "null"}, {"Origin": origin, "Sec_Fetch_Site": "same-site"},
                        {"Origin": f"http://rebound.example:{port}", "Host": f"rebound.example:{port}"}):
            assert browser.call(origin + REPROCESS, body, **headers).status == 403, headers
            assert browser.call(origin + "/console/logout", "", **headers).status == 403, headers
        assert browser.call(origin + "/api/events", Sec_Fetch_Site="cross-site").status == 403
        assert browser.call(origin + "/api/events", Host=f"127.0.0.1.example:{port}").status == 403
        assert browser.call(origin + REPROCESS, body, Origin=origin, Sec_Fetch_Site="same-origin").status == 200


def test_pages_have_a_strict_policy_and_a_validator():
    with local_console("--read-only") as (_, _, link, origin):
        browser = Browser()
        page = browser.call(browser.follow(origin + "/"))
        policy = page.headers["content-security-policy"]
        assert page.status == 200 and "default-src 'none'" in policy and "unsafe" not in policy and "frame-ancestors 'none'" in policy
        assert browser.call(origin + "/console/", If_None_Match=page.headers["etag"]).status == 304
        assert browser.call(origin + "/console/missing.js").status == 404
        browser.follow(link)
        assert browser.call(origin + REPROCESS, {"colonia": "D-1"}, Origin=origin).status == 403


def test_a_provider_logs_in_operators_viewers_and_tenants():
    with with_provider() as (server, origin, configure):
        ana, vera, tito, stranger, body = Browser(), Browser(), Browser(), Browser(), {"colonia": "D-1"}
        assert ana.log_in(origin, "ana") == vera.log_in(origin, "vera") == tito.log_in(origin, "tito") == origin + "/console/"
        assert stranger.log_in(origin, "stranger").endswith("login_failed=role")
        assert [b.call(origin + "/api/events").status for b in (ana, vera, tito, stranger)] == [200, 200, 403, 401]
        assert [b.call(origin + REPROCESS, body, Origin=origin).status for b in (vera, ana)] == [403, 200]
        assert "ana@example.com" in server.store.run("audit", "list", "--json").out
        assert ana.call(origin + "/api/events", Host="rebound.example").status == 403
        nina = Browser()
        nina.log_in(origin, "nina")
        assert nina.call(origin + "/api/v1/me").json()["tenants"] == ["42"]
        assert Browser().log_in(origin, "olga").endswith("login_failed=tenants")
        assert 'claim \\"tenant\\"' in json.dumps(server.log("console.login_failed")[-1])
        configure()
        assert ana.call(origin + "/api/events").status == 200
        configure(role="other")
        assert ana.call(origin + "/api/events").status == 401


def test_a_code_works_once_and_only_in_the_browser_that_began_the_login():
    with with_provider("public") as (server, origin, configure):
        ana, other = Browser(), Browser()
        callback = ana.log_in(origin, "ana", until="/console/callback")
        other.follow(origin + "/console/login")
        assert other.follow(callback).endswith("login_failed=state") and Browser().follow(callback).endswith("login_failed=state")
        cookies = dict(ana.cookies)
        assert ana.follow(callback) == origin + "/console/"
        other.cookies = cookies
        assert other.follow(callback).endswith("login_failed=provider") and other.call(origin + "/api/events").status == 401
        configure(issuer=origin)
        assert Browser().follow(origin + "/console/login").endswith("login_failed=provider")
        assert "metadata" in json.dumps(server.log("console.login_failed")[-1])


def test_logins_of_two_tabs_both_finish_and_the_account_can_be_changed():
    with with_provider() as (_, origin, configure):
        browser = Browser()
        first = browser.log_in(origin, "ana", until="/console/callback")
        second = browser.follow(origin + "/console/login", until="/console/callback")
        assert browser.follow(first) == browser.follow(second) == origin + "/console/"
        assert [name for name, value in browser.cookies.items() if value and "login" in name] == []
        assert "/interaction/" in browser.follow(origin + "/console/login?account=another"), "the provider asks again"
        for setting, expected in (("provider_and_return", origin + "/console/"), ("provider", "/session/end/success")):
            configure(oidc=f", logout: {setting}")
            browser = Browser()
            browser.log_in(origin, "ana")
            at_provider = browser.call(origin + "/console/logout", "", Origin=origin).json()["location"]
            assert "id_token_hint=ey" in at_provider and browser.call(origin + "/api/events").status == 401
            form = browser.call(at_provider).body.decode()
            action, xsrf = re.search(r'action="([^"]+)".*name="xsrf" value="([^"]+)"', form).groups()
            assert expected in browser.follow(action, f"xsrf={xsrf}&logout=yes")
            assert "/interaction/" in browser.follow(origin + "/console/login"), "the provider asks again"
        configure(oidc=", logout: console")
        browser.log_in(origin, "ana")
        assert browser.call(origin + "/console/logout", "", Origin=origin).status == 204


def test_a_login_holds_on_every_instance_and_through_a_restart_until_the_logout():
    with with_provider() as (server, origin, _), another_instance(server) as other:
        ana, host = Browser(), origin.partition("//")[2]

        def status_at(instance):
            return ana.call(f"http://127.0.0.1:{instance.api_port}/api/events", Host=host).status
        callback = ana.log_in(origin, "ana", until="/console/callback")
        assert ana.call(callback.replace(host, f"127.0.0.1:{other.api_port}"), Host=host).headers["location"] == "/console/"
        assert status_at(server) == status_at(other) == 200
        other.stop()
        other.start()
        assert ana.call(f"http://127.0.0.1:{other.api_port}/api/v1/me", Host=host).json()["subject"] == "ana@example.com"
        if server.database:
            with concurrent.futures.ThreadPoolExecutor(1) as pool, locked_logins(server) as waiting:
                hung = pool.submit(ana.call, origin + "/api/v1/me")
                server.until(waiting)
                assert ana.call(origin + "/api/v1/overview").status == 200 and not hung.done()
            other.stop()
            other.start()
            with server.unreachable():
                assert ana.call(origin + "/api/v1/me").status == 200
                unverified = ana.call(f"http://127.0.0.1:{other.api_port}/api/v1/me", Host=host)
                assert (unverified.status, unverified.json()["code"]) == (503, "LOGIN_UNVERIFIED")
            server.until(lambda: status_at(server) == status_at(other) == 200 and other.status("/readyz").status == server.status("/readyz").status == 200)
        else:
            with contextlib.closing(sqlite3.connect(server.store.path / "trilha.db")) as db:
                row, = db.execute("SELECT id || value FROM core_console_login").fetchone()
            assert "eyJhbGci" not in row and not any(value in row for value in ana.cookies.values() if len(value) > 20)
        cookies = dict(ana.cookies)
        ana.call(origin + "/console/logout", "", Origin=origin)
        ana.cookies = cookies
        assert status_at(other) == status_at(server) == 401


def test_a_session_outlasts_an_outage_of_the_provider_on_an_instance_that_is_new_to_it():
    with Server() as server:
        ana, origin = Browser(), f"http://127.0.0.1:{server.api_port}"
        with provider_for(server, origin):
            ana.log_in(origin, "ana")
        with another_instance(server) as other:
            assert ana.call(f"http://127.0.0.1:{other.api_port}/api/v1/me", Host=origin.partition("//")[2]).json()["code"] == "LOGIN_UNVERIFIED"
        assert ana.call(origin + "/api/v1/me").status == 200


def test_the_shipped_proxy_serves_the_console_from_two_instances_with_or_without_a_prefix():
    if NGINX is None:
        tap.skip("nginx is not installed")
    prefixed = ("location ~ ^(", "location ~ ^/ops/trilha(")
    stripped = ("location / {\n        return 404;", "location /ops/trilha/ {\n        proxy_pass http://trilha/;")
    with Server() as server:
        for prefix, changes in (("", ()), ("/ops/trilha", (prefixed,)), ("/ops/trilha", (stripped,))):
            with (another_instance(server) as other,
                  Nginx(server, ("upstream trilha {", f"upstream trilha {{ server 127.0.0.1:{other.api_port};"), *changes) as proxy,
                  provider_for(server, url := f"https://127.0.0.1:{proxy.port}{prefix}")):
                assert other.reload()
                ana = Browser(proxy.folder / "proxy.crt")
                assert ana.follow(url + "/") == ana.log_in(url, "ana") == url + "/console/"
                assert ana.call(url + "/console/main.js").status == 200
                assert f"; Path={prefix}/;" in ana.set_cookies[-1] and ana.set_cookies[-1].startswith("__Secure-" if prefix else "__Host-")
                assert [ana.call(url + "/api/v1/me").status for _ in range(4)] == 4 * [200]
                other.stop()
                body = {"colonia": "D-1", "reason": "count"}
                assert [ana.call(url + "/api/v1/dead-letters/retry", body, Origin=url.removesuffix(prefix)).status for _ in range(2)] == 2 * [200]


def test_a_session_ends():
    with with_provider("public", ", session_s: 1") as (server, origin, _):
        ana = Browser()
        began = time.monotonic()
        assert ana.log_in(origin, "ana") == origin + "/console/"
        server.until(lambda: ana.call(origin + "/api/events").status == 401)
        assert time.monotonic() - began >= 0.9


def test_a_console_without_tls_outside_loopback_or_with_an_odd_path_is_refused():
    with Store() as store:
        for url in ("http://trilha.example", "https://trilha.example/a/../b", "https://trilha.example/a;b", "https://trilha.example//a"):
            store.write("trilha.yaml", f"console: {{url: '{url}', oidc: {{issuer: 'https://id.example', client_id: c}}}}\n")
            done = store.run("serve")
            assert done.status != 0 and "CONSOLE_URL_INVALID" in done.err, done


if __name__ == "__main__":
    tap.run(globals())
