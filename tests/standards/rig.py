# standards: what these tests share: the pinned reference libraries, certificates, an HTTP(S) receiver, namespaces.
"""Importing it makes the packages of build-tools/test importable, which may restart the test."""
import datetime
import http.server
import importlib
import ipaddress
import ssl
import subprocess
import threading

from support import pinned_python, tap

pinned_python.activate()


def library(name):
    try:
        return importlib.import_module(name)
    except ImportError as error:
        return tap.skip(f"{name} is not installed (tools/install-tools test): {error}")


def in_namespaces(*flags):
    """The words that run a command in new namespaces, as the root of a user namespace."""
    words = ["unshare", "--user", "--map-root-user", *flags]
    if subprocess.run([*words, "true"], capture_output=True, check=False).returncode != 0:
        tap.skip("this machine allows no user namespaces")
    return words


def certificate(folder, name, host="127.0.0.1"):
    """Writes a self-signed NAME.crt and its NAME.key; returns both paths."""
    x509 = library("cryptography.x509")
    ec, hashes, pem = (library("cryptography.hazmat.primitives." + part) for part in ("asymmetric.ec", "hashes", "serialization"))
    key, now = ec.generate_private_key(ec.SECP256R1()), datetime.datetime.now(datetime.timezone.utc)
    subject = x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, name)])
    known_as = x509.IPAddress(ipaddress.ip_address(host)) if host[0].isdigit() else x509.DNSName(host)
    made = (x509.CertificateBuilder(subject, subject, key.public_key(), x509.random_serial_number(),
                                    now - datetime.timedelta(days=1), now + datetime.timedelta(days=1))
            .add_extension(x509.SubjectAlternativeName([known_as]), False).add_extension(x509.BasicConstraints(True, None), True)
            .sign(key, hashes.SHA256()))
    return (folder.write(name + ".crt", made.public_bytes(pem.Encoding.PEM)),
            folder.write(name + ".key", key.private_bytes(pem.Encoding.PEM, pem.PrivateFormat.PKCS8, pem.NoEncryption())))


def tls(pair, clients=None):
    """A server's context; with `clients` it demands a certificate from that file."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(*pair)
    if clients:
        context.verify_mode = ssl.CERT_REQUIRED
        context.load_verify_locations(clients)
    return context


class Request:
    def __init__(self, handler):
        self.path, self.headers = handler.path, {name.lower(): value for name, value in handler.headers.items()}
        self.body = handler.rfile.read(int(self.headers.get("content-length", 0)))
        self.peer = handler.connection.getpeercert() if isinstance(handler.connection, ssl.SSLSocket) else None

    def __repr__(self):
        return f"{self.path} {self.headers} {self.body[:300]}"


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    wbufsize = -1

    def do_POST(self):
        self.server.requests.append(Request(self))
        self.send_response(self.server.status)
        self.send_header("Content-Length", str(len(self.server.body)))
        self.end_headers()
        self.wfile.write(self.server.body)

    do_GET = do_POST

    def log_message(self, *_):
        pass


class Receiver(http.server.ThreadingHTTPServer):
    """Keeps each request, and answers with `status` and `body`."""
    request_queue_size = 64

    def __init__(self, context=None, status=200, body=b""):
        super().__init__(("127.0.0.1", 0), Handler)
        self.requests, self.status, self.body, self.context = [], status, body, context
        self.url = f"http{'s' if context else ''}://127.0.0.1:{self.server_port}"
        self.thread = threading.Thread(target=self.serve_forever, args=(0.01,))

    def finish_request(self, request, client_address):
        if not self.context:
            super().finish_request(request, client_address)
            return
        with self.context.wrap_socket(request, server_side=True) as secured:
            super().finish_request(secured, client_address)

    def handle_error(self, *_):  # refused handshakes
        pass

    def __enter__(self):
        self.thread.start()
        return self

    def __exit__(self, *_):
        self.shutdown()
        self.thread.join()
        self.server_close()
