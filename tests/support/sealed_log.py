# support: a log with sealed fields, its people and its restricted roles.
import contextlib
import json
import secrets
import urllib.parse
import uuid

from support import postgres
from support.lifecycle import Database
from support.stores import parsed

TOMBSTONE = "trilha.titular_apagado"
KEEP = {"x-redacao": "manter"}


def sealed(subject="/who", **more):
    return {"x-redacao": {"selar": {"titular": subject}, **more}}


def schema(options=None, **more):
    person = {"type": "object", "properties": {"id": sealed("/people/*/id"), "note": sealed("/people/*/id")}}
    fields = {"who": sealed(), "text": sealed(), "address": sealed(), "kind": KEEP, "a/b~": sealed(),
              "people": {"type": "array", "items": person}, **more}
    return {"type": "object", "properties": fields, **({"x-trilha": options} if options else {})}


class Log:
    """A log with the type `demand`, and the colony `open` that may open it."""

    def __init__(self, scene, definition=None, template=True, **env):
        self.scene, self.db, self.folder = scene, scene.app, scene.folder
        self.env = {"TRILHA_KEYRING": "file:keys", **({} if self.db.is_sqlite else {"TRILHA_ERASURE_LEDGER": "keys.erasures"}), **env}
        self.run("keyring", "add", "keys", "--kid", "one")
        self.run("init", template=template)
        kind = {"tipo": "demand", "versao": "1.0.0", "descricao": "A demand.", "schema": definition or schema()}
        self.run("registry", "apply", self.folder.write("demand.json", json.dumps(kind)))
        self.grant("open")

    def run(self, *words, **more):
        return self.db.run(*words, **{**self.env, **more})

    def grant(self, colony):
        self.run("subject", "grant", colony, "--type", "demand", "--reason", "test")

    def publish(self, *payloads, status=0, fields=None, **more):
        lines = "".join(json.dumps({"tipo": "demand", "origem": "test", "payload": p, **(fields or {})}) + "\n" for p in payloads)
        return self.run("publish", "--ndjson", "--json", stdin=lines, status=status, **more)

    def replay(self, *words):
        return [(e["payload_estado"], e["payload"]) for e in parsed(self.run("events", "replay", "--type", "demand", *words).out)]

    def opened(self):
        return self.replay("--colony", "open")

    def consume(self, colony, *words, shell="cat >> got", **more):
        got = self.folder.path / "got"
        got.write_text("")
        self.run("consume", "--colony", colony, "--type", "demand", "--from", "start", "--once", *words, "--each", "--shell", shell, **more)
        return [(e["payload_estado"], e["payload"]) for e in parsed(got.read_text())]

    def erase(self, subject, *words, **more):
        return self.run("subject", "erase", subject, "--reason", "request", "--yes", *words, **more)

    def letters(self):
        return [text for text, in self.db.sql("SELECT mensagem_erro FROM {core}dead_letter_queue ORDER BY id")]

    def tombstones(self):
        return [e["payload"]["titular_id"] for e in parsed(self.run("events", "replay", "--type", TOMBSTONE).out)]

    def keys(self, **more):
        return json.loads(self.run("subject", "keys", "--json", **more).out)

    def forge(self, original, **columns):
        """Copies an event by raw SQL under a new id, with other values in some columns."""
        row = {"tipo": "tipo", "versao_schema": "versao_schema", "timestamp": "timestamp", "origem": "origem", "payload": "payload",
               "sealed": "sealed", "event_id": f"'{uuid.uuid4()}'", **columns}
        self.db.sql(f"INSERT INTO {{core}}event_log ({', '.join(row)}) SELECT {', '.join(row.values())} FROM {{core}}event_log "
                    f"WHERE sequence_number = {original}")


ANA = {"who": "ana", "text": "Buraco na Rua Azaleia \u00e9 \"fundo\"", "address": {"n": [1, None, {}]}, "kind": "road", "a/b~": 1.5}
BIA = {"who": "bia", "text": "no light", "kind": "lamp"}
BOTH = {"kind": "meeting", "people": [{"id": "ana", "note": "first"}, {"id": "bia", "note": "second"}]}


@contextlib.contextmanager
def logins(database, *others):
    """The database as a login for each set of duties. The logins have the same duties in the other databases."""
    prefix, found = f"seal_{secrets.token_hex(4)}", {}
    url = urllib.parse.urlsplit(database.url)
    try:
        for name, duties in {"reader": ["reader"], "writer": ["writer"], "operator": ["operator"], "both": ["writer", "operator"]}.items():
            database.sql(f"CREATE ROLE {prefix}_{name} LOGIN PASSWORD '{prefix}'")
            found[name] = Database(database.folder, url._replace(netloc=f"{prefix}_{name}:{prefix}@{url.netloc.rpartition('@')[2]}").geturl())
            for each in (database, *others):
                for duty in duties:
                    each.run("grant", f"{prefix}_{name}", "--duty", duty)
        yield found
    finally:
        for name, login in found.items():
            postgres.disconnect(login.url)
            for each in others:
                each.sql(f"DROP OWNED BY {prefix}_{name}")
            database.sql(f"DROP OWNED BY {prefix}_{name}", f"DROP ROLE {prefix}_{name}")
