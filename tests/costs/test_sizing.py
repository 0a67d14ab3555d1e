# costs: docs/reference/tables.md names every table, and has the bytes that a row of the log takes.
"""test_sizing.py PROGRAM. TRILHA_SIZING_EVENTS sets the number of events; the page's figures are for 50000."""
import os
import random
import re
import uuid

from support import program, tap
from support.archive import KIND, Scene

PAGE = (program.ROOT / "docs/reference/tables.md").read_text(encoding="utf-8")
EVENTS = int(os.environ.get("TRILHA_SIZING_EVENTS", "10000"))
AT = "2024-01-15T10:00:00.00Z"


def test_the_page_names_every_table():
    schemas = "".join(path.read_text(encoding="utf-8") for path in program.ROOT.glob("sql/*/*schema.sql"))
    tables = set(re.findall(r"^CREATE (?:UNLOGGED )?TABLE (?:core|billing)[._](\w+)", schemas, re.MULTILINE))
    assert len(tables) > 80 and not (missing := sorted(tables - set(re.findall(r"`(\w+)`", PAGE)))), missing


def test_a_year_leaves_only_the_tables_without_a_bound():
    unbounded = re.findall(r"^\| `(\w+)` \|.*\| nothing[^|]*\| ([\d.]+) \|$", PAGE, re.MULTILINE)
    stated = float(re.search(r"a year leaves ([\d.]+) GB", PAGE)[1])
    assert round(sum(float(gb) for _, gb in unbounded), 1) == stated <= 15, unbounded


def size(log, table):
    if log.is_sqlite:
        return log.number(f"SELECT sum(pgsize) FROM dbstat WHERE name IN (SELECT name FROM sqlite_master WHERE tbl_name = 'core_{table}')")
    return log.number(f"SELECT sum(pg_total_relation_size(c.oid)) FROM pg_class c WHERE c.relkind = 'r' AND (c.oid = 'core.{table}'::regclass "
                      f"OR c.oid IN (SELECT inhrelid FROM pg_inherits WHERE inhparent = 'core.{table}'::regclass))")


def fill(log):
    dice = random.Random(1)

    def random_id():
        return str(uuid.UUID(int=dice.getrandbits(128), version=4))

    keys = [random_id() for _ in range(EVENTS // 5)]
    rows = [(random_id(), "pedido.criado", "loja", f'{{"text":"{dice.randbytes(145).hex()}"}}', AT, AT, random_id(), "acme", "order", keys[n // 5], n % 5 + 1)
            for n in range(EVENTS)]
    log.sql("INSERT INTO {core}event_log (event_id, tipo, origem, payload, criado_em, timestamp, correlacao_id, tenant_id, aggregate_type, aggregate_key, "
            "aggregate_sequence) VALUES " + ", ".join(map(str, rows)))
    progress = "1, aggregate_key, aggregate_type, tenant_id, 5, 20000" if log.is_sqlite else "hashtextextended(aggregate_key, 1), 5, event_id"
    log.sql(f"INSERT INTO {{core}}outbox_progress SELECT {progress} FROM {{core}}event_log WHERE aggregate_sequence = 5 ORDER BY sequence_number",
            "INSERT INTO {core}dead_letter_queue (event_id, sequence_number, colonia, mensagem_erro, pilha_erro, status) SELECT event_id, sequence_number, "
            f"'billing', '{'e' * 80}', '{'s' * 500}', 'resolved' FROM {{core}}event_log WHERE aggregate_sequence = 5",
            "INSERT INTO {core}audit_log (entity, entity_id, change_type, action, user_name, metadata) SELECT 'dead-letter-queue', aggregate_key, 'Updated', "
            """'trilha.dead-letter-queue.dismissed', 'ana', '{"reason":"a test order"}' FROM {core}event_log WHERE aggregate_sequence = 5""")


def test_the_page_has_the_measured_bytes():
    with Scene((), today=0) as s:
        fill(s.log)
        measured = {table: size(s.log, table) * 5 / EVENTS for table in ("outbox_progress", "dead_letter_queue", "audit_log")}
        measured["event_log"] = size(s.log, "event_log") / EVENTS
        if KIND == "partitioned":
            measured["event_key"] = size(s.log, "event_key") / EVENTS
        s.log.publish(1)
        s.log.archive("--ids", "36500d")
        measured["archived_event"] = size(s.log, "archived_event") / EVENTS
        s.log.archive("--ids", "30d")
        measured["archive_fingerprint"] = size(s.log, "archive_fingerprint") / EVENTS
    print("#", KIND, {table: round(each) for table, each in measured.items()})
    for table, each in measured.items():
        stated = re.search(rf"^\| `{table}` \|[^|]*\| ([\d,]+) \| ([\d,]*)", PAGE, re.MULTILINE)[2 if KIND == "sqlite" else 1]
        # A small table has more half-empty pages.
        assert 0.8 <= each / int(stated.replace(",", "")) <= 1.6, (table, each, stated)


tap.run(globals())
