"""What trusted publishing adds to a registry, and Verdaccio lacks: GitHub's identity tokens, and their exchange for a token of the registry."""
import base64
import contextlib
import http.client
import http.server
import json
import threading
from collections.abc import Iterator

# A private repository gets no provenance, for which npm would call other servers.
IDENTITY = f"e30.{base64.b64encode(json.dumps({'repository_visibility': 'private'}).encode()).decode()}.signature"


class TrustingRegistry(http.server.ThreadingHTTPServer):
    """Passes all other requests on to Verdaccio."""

    def __init__(self, verdaccio: str, token: str) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.verdaccio, self.token, self.has_publisher = verdaccio.removeprefix("http://"), token, False
        self.url = f"http://127.0.0.1:{self.server_port}"
        self.workflow = {"GITHUB_ACTIONS": "true", "ACTIONS_ID_TOKEN_REQUEST_URL": f"{self.url}/identity?v=2", "ACTIONS_ID_TOKEN_REQUEST_TOKEN": "runner",
                         "NPM_CONFIG_PROVENANCE": "", "RELEASE_NPM_REGISTRY": self.url, "RELEASE_NPM_TOKEN": ""}


class Handler(http.server.BaseHTTPRequestHandler):
    server: TrustingRegistry

    def answer(self, body: bytes) -> tuple[int, bytes]:
        bearer = self.headers.get("Authorization", "").removeprefix("Bearer ")
        if self.path.startswith("/identity") and bearer == "runner":
            return 200, json.dumps({"value": IDENTITY}).encode()
        if self.path == "/-/npm/v1/oidc/token/exchange/package/trilha":
            if self.server.has_publisher and bearer == IDENTITY:
                return 201, json.dumps({"token": self.server.token}).encode()
            return 404, b'{"message": "no trusted publisher"}'
        with contextlib.closing(http.client.HTTPConnection(self.server.verdaccio)) as connection:
            connection.request(self.command, self.path, body, {name: value for name, value in self.headers.items() if name.lower() != "accept-encoding"})
            response = connection.getresponse()
            return response.status, response.read()

    def do_GET(self) -> None:
        status, body = self.answer(self.rfile.read(int(self.headers.get("Content-Length", 0))))
        self.send_response(status)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def do_PUT(self) -> None:
        self.do_GET()

    def do_POST(self) -> None:
        self.do_GET()

    def log_message(self, *_: object) -> None:
        pass


@contextlib.contextmanager
def trusting_registry(verdaccio: str, token: str) -> Iterator[TrustingRegistry]:
    with TrustingRegistry(verdaccio, token) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield server
        finally:
            server.shutdown()
