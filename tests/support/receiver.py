# support: an HTTP or HTTPS server on loopback that receives webhooks and exports.
import http.server
import ssl
import sys
import threading


class Request:
    """`headers` has lower-case names, and joins repeated values with commas. `peer` is the client's certificate."""

    def __init__(self, handler):
        self.path, self.headers = handler.path, {name.lower(): ",".join(handler.headers.get_all(name)) for name in handler.headers}
        self.body = handler.rfile.read(int(self.headers.get("content-length", 0)))
        self.peer = handler.connection.getpeercert() if isinstance(handler.connection, ssl.SSLSocket) else None

    def __repr__(self):
        return f"{self.path} {self.headers} {self.body[:300]}"


class Handler(http.server.BaseHTTPRequestHandler):
    wbufsize = -1

    def setup(self):
        super().setup()
        self.protocol_version = "HTTP/1.1" if self.server.keep_alive else "HTTP/1.0"

    def do_POST(self):
        status, body = self.server.respond(Request(self)), self.server.body
        self.send_response(status)
        if status == 429 and self.server.retry_after is not None:
            self.send_header("Retry-After", str(self.server.retry_after))
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    do_GET = do_POST

    def log_message(self, *_):
        pass


class Receiver(http.server.ThreadingHTTPServer):
    """Keeps each request in `requests`, and answers with `status` and `body`. Override or replace `respond` to do something else.

    It serves from its creation until close(), or the end of its `with`. An answer of 429 carries `retry_after`."""
    request_queue_size = 512

    def __init__(self, context=None, status=200, body=b"", *, keep_alive=True, retry_after=None):
        super().__init__(("127.0.0.1", 0), Handler)
        self.requests, self.status, self.body = [], status, body
        self.context, self.keep_alive, self.retry_after = context, keep_alive, retry_after
        self.url = f"http{'s' if context else ''}://127.0.0.1:{self.server_port}"
        threading.Thread(target=self.serve_forever, args=(0.02,), daemon=True).start()

    def respond(self, request):
        """Returns the answer's status. Each connection has its own thread."""
        self.requests.append(request)
        return self.status

    def finish_request(self, request, client_address):
        if not self.context:
            super().finish_request(request, client_address)
            return
        with self.context.wrap_socket(request, server_side=True) as secured:
            super().finish_request(secured, client_address)

    def handle_error(self, request, client_address):
        if not isinstance(sys.exc_info()[1], OSError):  # tests refuse handshakes and kill senders on purpose
            super().handle_error(request, client_address)

    def close(self):
        self.shutdown()
        self.server_close()

    def __exit__(self, *_):
        self.close()
