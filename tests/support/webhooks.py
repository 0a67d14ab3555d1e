# support: a producer of webhooks, and a receiver that can answer with any bytes.
import contextlib
import socket
import sqlite3
import threading

from support.program import Folder
from support.stores import parsed

STORE = ("--store", "sqlite:app.db", "--schema", "billing")
CORRELATION = "a8767a61-82e6-4978-b826-563ee88b6727"


class Producer(Folder):
    """An outbox `billing` whose messages go to `shop`, and a worker that delivers them."""

    def __enter__(self):
        super().__enter__()
        for words in (("install",), ("route", "*", "shop")):
            assert self.run("outbox", *words, *STORE, template=True).status == 0
        return self

    def say(self, key="42", payload='{"total": 1}', tenant="acme"):
        with contextlib.closing(sqlite3.connect(self.path / "app.db", isolation_level="IMMEDIATE")) as db, db:
            db.execute("INSERT INTO billing_outbox_enqueue (tenant_id, aggregate_type, aggregate_key, message_type, version, payload, origin, "
                       "correlation_id) VALUES (?, 'invoice', ?, 'invoice.issued', '1.0.0', ?, 'billing', ?)",
                       (tenant, key, payload, CORRELATION))

    def work(self, url, *more, allowed="127.0.0.0/8", **env):
        words = ("--allow-network", allowed) if allowed else ()
        outcome = self.run("worker", "run", *STORE, "--destination", "shop", "--once", "--webhook", url, *words, *more, **env)
        assert outcome.status == 0, outcome
        return outcome

    def lane(self):
        """The only lane with work."""
        lane, = parsed(self.run("outbox", "lanes", "--json", *STORE).out)
        return lane


class Receiver:
    """Accepts connections one after another, reads one request from each and lets `answer(socket, request)` do the rest."""

    def __init__(self, answer=None, context=None):
        self.answer, self.context, self.requests = answer or reply(204), context, []
        self.socket = socket.create_server(("127.0.0.1", 0))
        self.port = self.socket.getsockname()[1]
        self.url = f"http{'s' if context else ''}://127.0.0.1:{self.port}/hook"
        self.thread = threading.Thread(target=self.serve)

    def __enter__(self):
        self.thread.start()
        return self

    def __exit__(self, *_):
        self.socket.shutdown(socket.SHUT_RDWR)
        self.thread.join()
        self.socket.close()

    def serve(self):
        while True:
            try:
                peer, _ = self.socket.accept()
            except OSError:  # closed
                return
            with contextlib.suppress(OSError):  # what the other side does is its own affair; what was heard is judged
                with peer:
                    peer.settimeout(30)
                    self.hear(self.context.wrap_socket(peer, server_side=True) if self.context else peer)

    def hear(self, peer):
        with contextlib.suppress(OSError), peer:
            data = b""
            while b"\r\n\r\n" not in data:
                piece = peer.recv(65536)
                if not piece:
                    return
                data += piece
            head, _, body = data.partition(b"\r\n\r\n")
            lines = head.decode("ascii").split("\r\n")
            headers = {name.lower(): value.strip() for name, _, value in (line.partition(":") for line in lines[1:])}
            while len(body) < int(headers["content-length"]):
                body += peer.recv(65536)
            self.requests.append((lines[0], headers, body))
            self.answer(peer, len(self.requests))


def reply(status, *headers, body=b""):
    lines = (f"HTTP/1.1 {status} Whatever", f"Content-Length: {len(body)}", "Connection: close", *headers, "", "")
    return lambda peer, _: peer.sendall("\r\n".join(lines).encode() + body)
