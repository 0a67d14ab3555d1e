# standards: webhooks through tinyproxy. Every address here is loopback, and no name needs DNS.
import contextlib
import http.client
import json
import re
import selectors
import shutil
import socket
import subprocess
import threading

from outbox import Outbox, failure
from rig import certificate, tls
from support import program, tap, wait_until
from support.receiver import Receiver
from support.stores import ORDER_TYPE, order


@contextlib.contextmanager
def reserved_port():
    """Nobody listens there, and only a server that sets SO_REUSEADDR and names this port can."""
    with socket.socket() as held:
        held.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        held.bind(("127.0.0.1", 0))
        yield held.getsockname()[1]


class Proxy(program.Folder):
    def __init__(self, *settings):
        super().__init__()
        self.settings = settings

    def listens(self):
        assert self.process.poll() is None, (self.path / "log").read_text()
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", self.port)) == 0

    def __enter__(self):
        tool = shutil.which("tinyproxy") or tap.skip("tinyproxy is not installed (tools/install-deps test)")
        with reserved_port() as self.port, open(self.path / "log", "wb") as log:
            self.write("conf", "\n".join((f"Port {self.port}", "Listen 127.0.0.1", "LogLevel Connect", "Timeout 600", *self.settings, "")))
            self.process = subprocess.Popen([tool, "-d", "-c", "conf"], cwd=self.path, stdout=log, stderr=log)
            wait_until(self.listens)
        self.url = f"http://127.0.0.1:{self.port}"
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait()
        super().__exit__()

    def asked(self):
        return re.findall(r"Request \(file descriptor \d+\): (\S+ \S+)", (self.path / "log").read_text())


@contextlib.contextmanager
def tls_before(port, context):
    """Terminates TLS for one connection to the port."""
    def serve():
        with contextlib.suppress(OSError), context.wrap_socket(listener.accept()[0], server_side=True) as outer, \
                socket.create_connection(("127.0.0.1", port)) as inner:
            with selectors.DefaultSelector() as ready:
                ready.register(outer, selectors.EVENT_READ, inner)
                ready.register(inner, selectors.EVENT_READ, outer)
                while True:
                    for key, _ in ready.select():
                        if not (data := key.fileobj.recv(65536)):
                            return
                        key.data.sendall(data)

    with socket.create_server(("127.0.0.1", 0)) as listener:
        threading.Thread(target=serve, daemon=True).start()
        yield f"https://127.0.0.1:{listener.getsockname()[1]}"


def test_the_proxy_gets_the_checked_address_and_the_receiver_its_name():
    with Outbox() as outbox, Proxy() as proxy:
        server, client = certificate(outbox, "server", "shop.localhost"), certificate(outbox, "client")
        with Receiver(tls(server, clients=client[0])) as receiver:
            for number in range(12):
                outbox.enqueue(str(number % 3))
            port = receiver.server_port
            outbox.deliver(f"https://shop.localhost:{port}/hook", "--proxy", proxy.url, "--ca-file", server[0], "--client-cert", client[0],
                           "--client-key", client[1], no_proxy="*", NO_PROXY="*")
            assert [each.headers["host"] for each in receiver.requests] == [f"shop.localhost:{port}"] * 12 and not outbox.lanes(), outbox.lanes()
            assert set(proxy.asked()) == {f"CONNECT 127.0.0.1:{port}"} and len(proxy.asked()) < 12, "tunnels are reused"


def test_the_configured_proxy_serves_webhooks_but_for_its_exceptions():
    with Outbox() as outbox, Proxy() as proxy, Receiver() as receiver:
        url, tunnel = f"http://shop.localhost:{receiver.server_port}/hook", f"CONNECT 127.0.0.1:{receiver.server_port}"
        for number, (exceptions, tunnels) in enumerate((("other, .LOCALHOST", 0), ("*", 0), ("hop.localhost,shop", 1)), 1):
            outbox.write("trilha.yaml", f"proxy: {{url: '{proxy.url}', except: '{exceptions}'}}\n")
            outbox.enqueue("a")
            outbox.deliver(url)
            assert len(receiver.requests) == number and proxy.asked() == [tunnel] * tunnels


def test_the_configured_proxy_serves_telemetry_a_bucket_keys_and_the_login():
    with program.Folder() as folder, Proxy("BasicAuth ana secret") as proxy, Receiver() as receiver, reserved_port() as keys_port:
        target = f"http://127.0.0.1:{receiver.server_port}"
        settings = {"proxy": {"url": proxy.url.replace("//", "//ana:secret@")}, "telemetry": {"otlp": {"endpoint": target}},
                    "archive": {"to": "s3://events", "interval_s": 0, "s3": {"endpoint": target, "access_key_id": "a", "secret_access_key": "b"}},
                    "console": {"url": "https://console.localhost", "oidc": {"issuer": target, "client_id": "trilha"}},
                    "serve": {"api": {"port": 0, "allow": ["127.0.0.0/8"]}, "status": {"port": 0},
                              "access": {"jwks_url": f"https://127.0.0.1:{keys_port}/", "issuer": "idp"}}}
        folder.write("trilha.yaml", json.dumps(settings))
        folder.run("init")
        folder.run("registry", "apply", folder.write("order.json", json.dumps(ORDER_TYPE)))
        assert folder.run("publish", "--ndjson", stdin="".join(json.dumps(order(n)) + "\n" for n in range(2))).status == 0
        assert f"POST {target}/v1/traces" in proxy.asked() and receiver.requests
        folder.run("archive", "run", "--before", "2999-01-01", "--yes")
        assert any(f" {target}/events/" in request for request in proxy.asked())
        assert "ana:" not in folder.run("config", "show").out
        with folder.start("serve", stderr="serve.log") as service:
            try:
                port = re.search(rb"port (\d+)", program.read_lines(service, 1)[0])[1]
                with contextlib.closing(http.client.HTTPConnection("127.0.0.1", int(port), timeout=program.TIMEOUT_S)) as connection:
                    connection.request("GET", "/console/login", headers={"Host": "console.localhost"})
                    connection.getresponse()
                wait_until(lambda: {f"CONNECT 127.0.0.1:{keys_port}", f"GET {target}/.well-known/openid-configuration"} <= set(proxy.asked()))
            finally:
                service.terminate()


def test_the_guard_refuses_before_the_proxy_hears_of_it():
    with Proxy() as proxy, Receiver() as receiver:
        for host, options in (("127.0.0.1", ()), ("shop.localhost", ()), ("127.0.0.1", ("--proxy-resolves",)), ("0x7f.1", ("--proxy-resolves",)),
                              ("[::ffff:127.0.0.1]", ("--proxy-resolves",)), ("LocalHost", ("--proxy-resolves",))):
            lane = failure(f"http://{host}:{receiver.server_port}/", "--proxy", proxy.url, *options, allowed=False)
            assert lane["error_code"] == "WEBHOOK_ADDRESS", (host, lane)
        assert not proxy.asked() and not receiver.requests


def test_a_name_that_only_the_proxy_knows_is_passed_on_request():
    with Outbox() as outbox, Receiver() as receiver, Proxy(f"Upstream http 127.0.0.1:{receiver.server_port}") as proxy:
        outbox.enqueue()
        outbox.deliver("http://shop.invalid/hook", "--proxy", proxy.url, "--proxy-resolves", allowed=False)
        assert proxy.asked() == ["POST http://shop.invalid/hook"] and receiver.requests[0].body == b'{"total": 1}' and not outbox.lanes()


def test_credentials_reach_the_proxy_and_nobody_else():
    with Outbox() as outbox, Proxy("BasicAuth ana s3cret") as proxy, Receiver() as receiver:
        lane = failure(receiver.url, "--proxy", proxy.url)
        assert lane["error_code"] == "WEBHOOK_PROXY" and "407" in lane["error_text"], lane
        lane = failure(receiver.url, TRILHA_WEBHOOK_PROXY=proxy.url.replace("//", "//ana:wr0ng@"))
        assert lane["error_code"] == "WEBHOOK_PROXY" and "wr0ng" not in str(lane) and not receiver.requests, lane
        url = proxy.url.replace("//", "//ana:s3cret@")
        assert "TRILHA_WEBHOOK_PROXY" in outbox.deliver(receiver.url, "--proxy", url, status=2).err
        assert "s3cret" not in outbox.deliver(receiver.url, status=2, TRILHA_WEBHOOK_PROXY=url.replace("http", "ftp")).err
        outbox.enqueue()
        outbox.deliver(receiver.url, TRILHA_WEBHOOK_PROXY=url)
        assert "proxy-authorization" not in receiver.requests[0].headers and not outbox.lanes()


def test_a_proxy_that_refuses_or_is_down_is_named_and_is_not_the_fault_of_the_message():
    with Proxy("ConnectPort 443") as proxy, Receiver() as receiver, reserved_port() as nobody:
        for url, why in ((proxy.url, "403"), (f"http://127.0.0.1:{nobody}", "unreachable")):
            lane = failure(receiver.url, "--proxy", url, "--permanent-status", "403")
            assert lane["error_code"] == "WEBHOOK_PROXY" and why in lane["error_text"] and lane["status"] != "DeadLettered", lane
        assert not receiver.requests


def test_a_proxy_behind_tls_is_verified():
    with Outbox() as outbox, Proxy() as proxy, Receiver() as receiver:
        pair = certificate(outbox, "proxy")
        with tls_before(proxy.port, tls(pair)) as url:
            assert failure(receiver.url, "--proxy", url)["error_code"] and not proxy.asked()
        with tls_before(proxy.port, tls(pair)) as url:
            outbox.enqueue()
            outbox.deliver(receiver.url, "--proxy", url, "--proxy-ca-file", pair[0])
        assert len(receiver.requests) == len(proxy.asked()) == 1


if __name__ == "__main__":
    tap.run(globals())
