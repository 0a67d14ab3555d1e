"""What the Windows programs connect to: PostgreSQL and a receiver of webhooks, both with TLS."""
import functools
import hashlib
import http.server
import os
import pathlib
import secrets
import shutil
import ssl
import struct
import threading
import urllib.parse

from machine import new_folder, on_linux, run
from support import postgres

SERVER = urllib.parse.urlsplit(os.environ["TRILHA_TEST_POSTGRES_URL"])


def new_certificate() -> pathlib.Path:
    """Self-signed, for 127.0.0.1. Its key is beside it."""
    path = new_folder("certidão") / "server.crt"
    on_linux("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", f"/CN={secrets.token_hex(8)}",
             "-addext", "subjectAltName=IP:127.0.0.1,DNS:localhost", "-keyout", path.with_suffix(".key"), "-out", path)
    return path


def add_to_root_store(certificate: pathlib.Path) -> None:
    """The user's store, since Wine keeps only Linux's own certificates in the machine's."""
    der, certificate_property = ssl.PEM_cert_to_DER_cert(certificate.read_text()), 32
    key = rf"HKCU\Software\Microsoft\SystemCertificates\Root\Certificates\{hashlib.sha1(der).hexdigest().upper()}"
    run("reg", "add", key, "/f", "/v", "Blob", "/t", "REG_BINARY", "/d", (struct.pack("<III", certificate_property, 1, len(der)) + der).hex())


@functools.cache
def postgres_certificate() -> pathlib.Path:
    """Turns TLS on."""
    certificate, data = new_certificate(), pathlib.Path(postgres.query(SERVER.geturl(), "SHOW data_directory")[0][0])
    for path in certificate.parent.iterdir():
        os.chown(shutil.copy(path, data), data.stat().st_uid, data.stat().st_gid)
    postgres.query(SERVER.geturl(), "ALTER SYSTEM SET ssl = on")
    postgres.query(SERVER.geturl(), "SELECT pg_reload_conf()")
    return certificate


def turn_scram_off() -> None:
    """For Npgsql: Wine lacks the key derivation that .NET calls. Node's tests cover SCRAM in Trilha."""
    rules = pathlib.Path(postgres.query(SERVER.geturl(), "SHOW hba_file")[0][0])
    rules.write_text(rules.read_text().replace("scram-sha-256", "password"))
    postgres.query(SERVER.geturl(), "SELECT pg_reload_conf()")


def new_database() -> urllib.parse.SplitResult:
    name = f"windows_{secrets.token_hex(6)}"
    postgres.query(SERVER.geturl(), f"CREATE DATABASE {name}")
    return SERVER._replace(path=name, query="")


def receiver(certificate: pathlib.Path | None = None) -> tuple[str, list[bytes]]:
    """Returns its URL, and the growing list of the bodies that it was sent."""
    bodies: list[bytes] = []

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            bodies.append(self.rfile.read(int(self.headers.get("Content-Length", 0))))
            self.wfile.write(b"HTTP/1.0 200 OK\r\nContent-Length: 2\r\n\r\n{}")

    server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
    if certificate:
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(certificate, certificate.with_suffix(".key"))
        server.socket = context.wrap_socket(server.socket, server_side=True)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    return f"{'https' if certificate else 'http'}://127.0.0.1:{server.server_port}", bodies
