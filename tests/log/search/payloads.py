# search: what its tests share. The program is the first argument.
import json
import uuid

from support.archive import literal

CPF = "52998224725"
HASH, KEEP = {"x-redacao": "hash"}, {"x-redacao": "manter"}
FILLER = ['{"filler": true}'] * 900  # more than the window that a search reads before it asks the index


def type_of(name, version="1.0.0", **properties):
    return {"tipo": name, "versao": version, "schema": {"type": "object", "properties": properties}}


def insert(log, payloads, month="2024-01"):
    """Stores JSON texts with plain SQL, and returns their sequence numbers."""
    stored = f"'{month}-15T10:00:00.00Z'"
    rows = ", ".join(f"('{uuid.uuid4()}', 'raw', 'sql', {literal(payload)}, {stored}, {stored})" for payload in payloads)
    return sorted(int(n) for n, in log.sql(f"INSERT INTO {{core}}event_log (event_id, tipo, origem, payload, timestamp, criado_em) VALUES {rows} "
                                           "RETURNING sequence_number"))


def page(log, *words, **more):
    return json.loads(log.run("events", "list", "--json", *words, **more).out)


def numbers(found):
    return [int(event["sequence_number"]) for event in found["linhas"]]


def find(log, *words, **more):
    return numbers(page(log, *words, **more))
