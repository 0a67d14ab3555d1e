# support: instances of `trilha serve` that run a whole installation from one file, and a receiver for their webhooks.
import contextlib
import json
import re
import threading

from support import postgres_store, program
from support.outboxes import SECRET, Outbox, signed
from support.receiver import Receiver
from support.server import KIND, Server
from support.stores import ORDER_TYPE


class LaneReceiver(Receiver):
    """`got` lists (path, lane, n, secret) in order of arrival; `gate` holds the answers back."""

    def __init__(self):
        super().__init__()
        self.got, self.secrets, self.gate = [], [SECRET], threading.Event()
        self.gate.set()

    def respond(self, request):
        headers, body = request.headers, request.body.decode()
        signers = [secret for secret in self.secrets if headers.get("webhook-signature") ==
                   signed(body, secret, message=headers.get("webhook-id"), at=headers.get("webhook-timestamp"))["webhook_signature"]]
        payload = json.loads(body)
        self.got.append((request.path, payload["lane"], payload["n"], signers[0] if signers else None))
        self.gate.wait()
        return 204

    def webhook(self, path):
        return f"{{url: 'http://127.0.0.1:{self.server_port}/{path}', allow_networks: [127.0.0.0/8], secret_file: erp.secret}}"

    def lanes(self):
        return {lane: [n for _, other, n, _ in self.got if other == lane] for _, lane, _, _ in list(self.got)}


class Instance(Server):
    """One process on the installation's file."""

    def __init__(self, site, name):
        super().__init__()
        self.store, self.database, self.name = site.folder, site.database, name

    def start(self, *words, wait=True, **variables):
        self.process = self.store.start("serve", *words, stderr=f"{self.name}.log", **variables)
        if wait:
            self.await_listeners()

    def await_listeners(self):
        self.announced = program.read_lines(self.process, 1)[0].decode()
        ports = [int(port) for port in re.findall(r"port (\d+)", self.announced)]
        assert ports, (self.store.path / f"{self.name}.log").read_text()
        self.api_port, self.status_port = ports[0], ports[-1]

    def log(self, name):
        lines = (self.store.path / f"{self.name}.log").read_text(encoding="utf-8").rpartition("\n")[0].splitlines()
        return [entry for entry in (json.loads(line) for line in lines if line.startswith("{")) if entry["name"] == name]

    def parts(self):
        return {part["name"]: part for part in self.status("/statusz").json()["parts"]}

    def states(self):
        return {name: part["state"] for name, part in self.parts().items()}


class Site(contextlib.ExitStack):
    """An empty folder and an empty database."""
    say, ask, messages = Outbox.say, Outbox.ask, Outbox.messages

    def __enter__(self):
        super().__enter__()
        self.database = self.enter_context(postgres_store.Database()) if KIND == "postgresql" else None
        self.folder = self.enter_context(program.Folder())
        self.url = self.database.url if self.database else f"sqlite:{self.folder.path}/app.db"
        self.receiver = self.enter_context(LaneReceiver())
        self.instances = 0
        self.secret(SECRET)
        return self

    def secret(self, secret):
        self.folder.write("erp.secret", secret + "\n")
        (self.folder.path / "erp.secret").chmod(0o600)

    def configure(self, destinations="", consumers="", source="", serve="", store=None, sources=""):
        self.folder.write("trilha.yaml", f"store: '{store or self.url}'\nserve: {{migrate: true, status: {{port: 0}}{serve}}}\n"
                          f"sources: [{{name: billing, store: '{self.url}', schema: billing{source}}}{sources}]\n"
                          f"destinations: [{destinations}]\nconsumers: [{consumers}]\n")

    def erp(self, path="a", types="'invoice.*'"):
        return f"{{name: erp, types: [{types}], webhook: {self.receiver.webhook(path)}}}"

    def start(self, *words, **more):
        self.instances += 1
        instance = Instance(self, f"serve{self.instances}")
        self.callback(lambda: instance.process and instance.stop())
        self.callback(self.receiver.gate.set)
        instance.start(*words, **more)
        return instance

    def run(self, *words, **more):
        outcome = self.folder.run(*words, **more)
        assert outcome.status == 0, outcome
        return outcome

    def send(self, lane, n):
        return self.say("acme", str(lane), json.dumps({"lane": lane, "n": n}))

    def register_type(self, name):
        schema = {"type": "object", "properties": {key: {"type": "integer", "x-redacao": "manter"} for key in ("lane", "n")}}
        self.folder.write("type.json", json.dumps({**ORDER_TYPE, "tipo": name, "schema": schema}))
        self.run("registry", "apply", "type.json")

    def lines(self, name):
        path = self.folder.path / name
        return [json.loads(line) for line in path.read_text().rpartition("\n")[0].splitlines()] if path.exists() else []

    def routes(self):
        listed = self.run("outbox", "routes", "--json", "--store", self.url, "--schema", "billing").out
        return sorted((route["type_pattern"], route["destination"]) for route in map(json.loads, listed.splitlines()))
