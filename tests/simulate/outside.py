"""The handlers and the webhook's receiver. They run in the simulator, which therefore sees each delivery and chooses its result."""
import base64
import hashlib
import hmac
import http.server
import json
import socketserver
import threading
import urllib.parse

from model import ABSENT, DELAYED, GRANTED, LOG, SEALED, WEBHOOK, Call, Violation, canaries_in, require

# Passes the event to the simulator, which answers with an exit status and a text for standard error.
HANDLER = ('IFS= read -r event; exec 3<>"/dev/tcp/127.0.0.1/$0"; printf "%s %s %s\\n" "$1" "$2" "$event" >&3; '
           'read -r status text <&3 || exit 1; [ -z "$text" ] || printf "%s\\n" "$text" >&2; [ "$status" != hang ] || exec sleep 60; exit "$status"')


class Server(socketserver.ThreadingTCPServer):
    daemon_threads, request_queue_size = True, 256

    def handle_error(self, request, client_address):
        """A killed process resets its connections."""


class Outside:
    """`handlers[colony]` is a function of (item, event) that returns None to succeed, or an exit status and a text.
    `receiver` is a function of (item, accept) that returns an HTTP status and a body; `accept()` runs the inbox and returns its status."""

    def __init__(self, model, inbox):
        self.model, self.inbox, self.lock = model, inbox, threading.RLock()
        self.handlers, self.receiver, self.ordered_by = {}, None, {}
        self.secret, self.errors, self.generation = b"s" * 32, [], 0
        self.on_request = None  # is called for each request of a running process, outside the lock
        self.servers = [Server(("127.0.0.1", 0), each) for each in (self.handler_protocol(), self.webhook_protocol())]
        for server in self.servers:
            threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()

    @property
    def url(self):
        return f"http://127.0.0.1:{self.servers[1].server_address[1]}/{self.generation}"

    def ignore_running_processes(self):
        """A killed process can leave requests and handlers behind, which must not arrive during a later step."""
        with self.lock:
            self.generation += 1

    def close(self):
        for server in self.servers:
            server.shutdown()
            server.server_close()

    def command(self, colony):
        return ["bash", "-c", HANDLER, str(self.servers[0].server_address[1]), str(self.generation), colony]

    def guarded(self, generation, function, *arguments, otherwise):
        """Keeps an exception for the main thread."""
        with self.lock:
            try:
                return function(*arguments) if int(generation) == self.generation else otherwise
            except Exception as error:
                self.errors.append(error)
                return otherwise

    def identify(self, sink, id, tenant, payload):
        """Checks what any delivery must satisfy, and returns its item."""
        item = self.model.by_id.get(id)
        require(item and (item.state != ABSENT or item.recovered), 1, "something was delivered that was never committed", f"{sink} got {item or id}")
        require(item.state != DELAYED or item.recovered, 2, "a delayed message was delivered early", item)
        require(item.is_in(tenant, payload) or item in self.model.being_erased, 5, "a delivery has another tenant or payload", (item, tenant, payload))
        readable = canaries_in(json.dumps(payload))
        require(not (readable and item.erased), 4, f"an erased value was delivered to {sink}", item)
        has_text = item.type == SEALED or (item.mentions and sink == WEBHOOK)
        if sink in self.model.colonies and sink != GRANTED:
            require(not readable, 4, "a colony without a grant got a sealed value", item)
        elif has_text and item not in self.model.being_erased and not item.erased and not (item.abandoned and sink == GRANTED):
            require(readable == {item.number}, 4, f"a value that was not erased did not reach {sink}", (item, payload))
        return item

    def handle(self, colony, event):
        item = self.identify(colony, event["event_id"], event.get("tenant_id"), event["payload"])
        self.model.done[LOG].add(item)
        failure = self.handlers[colony](item, event) if colony in self.handlers else None
        self.model.record(Call(colony, item, failure is None, self.model.colonies[colony], self.ordered_by.get(colony, "log")))
        return failure or (0, "")

    def is_signed(self, headers, body):
        signed = f"{headers['webhook-id']}.{headers['webhook-timestamp']}.".encode() + body
        return "v1," + base64.b64encode(hmac.digest(self.secret, signed, "sha256")).decode() in headers.get("webhook-signature", "").split()

    def identify_message(self, id, tenant, payload):
        item = self.identify(WEBHOOK, id, tenant, payload)
        require(item.note in (None, payload.get("note")) or item.erased or item in self.model.being_erased, 1,
                "a message was sent without its correction", item)
        overtaken = [other for other in self.model.owed(WEBHOOK) if other.lane == item.lane and other.position < item.position]
        if overtaken and item not in self.model.done[WEBHOOK]:
            raise Violation(2, "a message was sent before an earlier one of its aggregate", f"{item} before {overtaken[0]}")
        return item

    def handle_message(self, _, envelope):
        """A hosted relay's handler uses the receiver's inbox."""
        item = self.identify_message(envelope["message_id"], envelope["tenant_id"], envelope["payload"])
        headers = {"ce-subject": envelope["aggregate_key"], "ce-sequence": envelope["aggregate_sequence"], "ce-previoussequence": envelope["previous_sequence"]}
        status = self.accept(item, headers, json.dumps(envelope["payload"]).encode(), envelope["payload_sha256"])
        self.model.record_answer(item, status)
        return {200: 0, 422: 65}.get(status, 1), ""

    def receive(self, headers, body):
        item = self.identify_message(headers["ce-id"], headers["ce-tenantid"], json.loads(body))
        if not self.is_signed(headers, body):
            answer = 401, ""
        elif self.receiver:
            answer = self.receiver(item, lambda: self.accept(item, headers, body))
        else:
            answer = self.accept(item, headers, body), ""
        self.model.record_answer(item, answer[0])
        return answer

    def accept(self, item, headers, body, sha256=None):
        """Books the effect in the transaction of an ordered inbox, and answers as docs/guide/inbox.md says."""
        call = self.inbox.call("{erp}inbox_accept_ordered", tenant_id=item.tenant, consumer=item.outbox, message_id=item.id,
                               payload_sha256=sha256 or hashlib.sha256(body).hexdigest(), aggregate_type="order",
                               aggregate_key=urllib.parse.unquote(headers["ce-subject"]), aggregate_sequence=int(headers["ce-sequence"]),
                               previous_sequence=int(headers.get("ce-previoussequence", 0)))
        [(outcome,)] = self.inbox.sql(call, f"INSERT INTO effect SELECT {item.number} FROM {{erp}}inbox_answer WHERE outcome = 'new'",
                                      "DELETE FROM {erp}inbox_answer RETURNING outcome")
        if outcome == "conflict" and b"trilha_apagado" in body:
            return 200
        return {"new": 200, "duplicate": 200, "conflict": 422, "held": 409}[outcome]

    def effects(self):
        return [self.model.items[int(number) - 1] for number, in self.inbox.sql("SELECT number FROM effect ORDER BY rowid")]

    def handler_protocol(self):
        outside = self

        class Protocol(socketserver.StreamRequestHandler):
            def handle(self):
                line = self.rfile.readline().decode()
                if line.endswith("}\n"):  # otherwise the consumer was killed while it wrote
                    generation, colony, event = line.split(" ", 2)
                    handle = outside.handle_message if colony == WEBHOOK else outside.handle
                    status, text = outside.guarded(generation, handle, colony, json.loads(event), otherwise=(1, ""))
                    self.wfile.write(f"{status} {text}\n".encode())
        return Protocol

    def webhook_protocol(self):
        outside = self

        class Protocol(http.server.BaseHTTPRequestHandler):
            protocol_version, wbufsize = "HTTP/1.1", -1

            def do_POST(self):
                body = self.rfile.read(int(self.headers["Content-Length"]))
                if len(body) < int(self.headers["Content-Length"]):
                    raise ConnectionResetError
                if outside.on_request and int(self.path[1:]) == outside.generation:
                    outside.on_request()
                status, text = outside.guarded(self.path[1:], outside.receive, self.headers, body, otherwise=(503, ""))
                self.send_response(status)
                if status == 429:
                    self.send_header("Retry-After", "600")
                self.send_header("Content-Length", str(len(text.encode())))
                self.end_headers()
                self.wfile.write(text.encode())

            def log_message(self, *_):
                pass
        return Protocol
