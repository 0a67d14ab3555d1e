# support: nginx in front of a server, configured by packaging/nginx-trilha.conf.
import http.client
import os
import random
import shutil
import ssl
import subprocess
import time

from support import program
from support.server import Answer
from support.tls_server import make_certificate

AROUND = """
daemon off;
{user}
worker_processes 1;
pid {folder}/nginx.pid;
error_log {folder}/nginx.log;
events {{ worker_connections 64; }}
http {{
    access_log off;
    client_body_temp_path {folder}/body;
    proxy_temp_path {folder}/proxy;
    fastcgi_temp_path {folder}/fastcgi;
    uwsgi_temp_path {folder}/uwsgi;
    scgi_temp_path {folder}/scgi;
    include {folder}/server.conf;
}}
"""


class Nginx:
    """The shipped configuration with this test's ports and certificate, and with these other (old, new) replacements."""

    def __init__(self, server, *changes):
        self.server, self.folder, self.changes = server, server.store.path, changes

    def __enter__(self):
        make_certificate(self.folder, "proxy")
        user = "user root;" if os.getuid() == 0 else ""
        (self.folder / "nginx.conf").write_text(AROUND.format(folder=self.folder, user=user), encoding="utf-8")
        shipped = (program.ROOT / "packaging/nginx-trilha.conf").read_text(encoding="utf-8")
        for _ in range(20):  # another may take a port that looks free
            self.port = random.randrange(15000, 30000)
            text = shipped
            for old, new in (("listen 443 ssl", f"listen 127.0.0.1:{self.port} ssl"), ("/etc/trilha/proxy", f"{self.folder}/proxy"),
                             ("127.0.0.1:8080", f"127.0.0.1:{self.server.api_port}"), *self.changes):
                assert text.count(old) >= 1, old
                text = text.replace(old, new)
            (self.folder / "server.conf").write_text(text, encoding="utf-8")
            self.process = subprocess.Popen(  # pylint: disable=consider-using-with
                [NGINX, "-p", self.folder, "-e", self.folder / "nginx.log", "-c", self.folder / "nginx.conf"], stdin=subprocess.DEVNULL,
                stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
            if self.listens():
                return self
            self.process.wait(timeout=60)
        raise AssertionError((self.folder / "nginx.log").read_text(encoding="utf-8"))

    def listens(self):
        end = time.monotonic() + 60
        while self.process.poll() is None and time.monotonic() < end:
            try:
                self.ask("/nothing")
                return True
            except OSError:
                time.sleep(0.05)
        return False

    def __exit__(self, *_):
        self.process.terminate()
        self.process.wait(timeout=60)

    def ask(self, path, method="GET", client="127.0.0.1", body=None, **headers):
        context = ssl.create_default_context(cafile=self.folder / "proxy.crt")
        connection = http.client.HTTPSConnection("127.0.0.1", self.port, timeout=60, context=context, source_address=(client, 0))
        try:
            connection.request(method, path, body=body, headers={"Authorization": "Bearer " + self.server.token, **headers})
            response = connection.getresponse()
            return Answer(response.status, {name.lower(): value for name, value in response.getheaders()}, response.read())
        finally:
            connection.close()


NGINX = shutil.which("nginx", path=os.environ.get("PATH", "") + ":/usr/sbin")
