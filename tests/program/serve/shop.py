# serve: a site whose workers and consumers are declared in trilha.yaml.
import json
from typing import Any

from support.service import Site

WORKER = ("worker", "run", "--destination", "erp", "--once")
SOURCE, CONSUME = ("--source", "billing"), ("consume", "--colony", "mail", "--once")
Settings = dict[str, Any]


class Shop(Site):
    """Its receiver keeps each request's headers, and answers `answer`."""

    def __enter__(self) -> "Shop":
        super().__enter__()
        self.requests: list[dict[str, str]] = []
        self.answer, self.sent = 204, 0
        self.receiver.respond = lambda request: self.requests.append(request.headers) or self.answer
        self.hook = f"http://127.0.0.1:{self.receiver.server_port}/a"
        self.run("init", template=True, TRILHA_STORE=self.url)
        self.run("outbox", "install", "--schema", "billing", template=True, TRILHA_STORE=self.url)
        self.configure()
        self.run("outbox", "route", "invoice.*", "erp")
        self.register_type("invoice.issued")
        return self

    def webhook(self, **settings: object) -> None:
        entry = {"name": "erp", "webhook": {"url": self.hook, "allow_networks": ["127.0.0.1/32"], **settings}}
        self.configure(json.dumps(entry) + ", {name: other, webhook: {url: '${UNSET}'}}", sources=", {name: far, store: '${UNSET}'}")

    def deliver(self, *words: str, **variables: str) -> dict[str, str]:
        self.sent += 1
        self.send(self.sent, 1)
        self.said = self.run(*WORKER, *words, **variables).err
        return self.requests.pop()

    def consumer(self, **settings: object) -> None:
        entry = {"colony": "mail", "types": ["invoice.issued"], "command": ["sh", "-c", "cat >> got"], "each": True, "from": "start", **settings}
        self.configure(consumers=json.dumps(entry) + ", {colony: other, types: [x], command: ['${UNSET}']}")

    def publish(self, count: int = 1) -> None:
        self.run("publish", "--ndjson", stdin=(json.dumps({"tipo": "invoice.issued", "origem": "test", "payload": {"n": 1, "dropped": "x"}}) + "\n") * count)

    def rows(self, *words: str) -> list[Settings]:
        return [json.loads(line) for line in self.folder.run(*words, "--json").out.splitlines()]
