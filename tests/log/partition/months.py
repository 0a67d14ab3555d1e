# partition: what the tests of partitions share. The program is the first argument.
import uuid

from support.stores import parsed

SPAN = 10**9


def insert(event_id=None, table="event_log"):
    return (f"INSERT INTO core.{table} (event_id, tipo, versao_schema, timestamp, origem, correlacao_id, payload) "
            f"VALUES ('{event_id or uuid.uuid4()}', 'pedido.criado', '1.0.0', now(), 'sql', NULL, '{{}}')")


def convert(log, *words, **more):
    return log.run("log", "partition", "--yes", *words, **more)


def let_a_month_pass(log):
    log.sql("UPDATE core.event_log_partition SET month = month - interval '1 month'")


def next_month(log):
    """Returns the steps of the month's maintenance."""
    let_a_month_pass(log)
    return [(row["step"], row["subject"]) for row in parsed(log.run("log", "maintain", "--json").out) if "subject" in row]


def status(log):
    return parsed(log.run("log", "status", "--json").out)[0]


def partitions(log):
    return [int(each["name"].removeprefix("event_log_")) for each in status(log)["partitions"]]


def findings(log):
    return [(f["level"], f["text"]) for f in parsed(log.folder.run("doctor", "--json", TRILHA_STORE=log.url).out) if f["check"] == "partitions"]


def assert_every_id_has_its_key(log):
    assert log.sql("SELECT event_id, sequence_number FROM core.event_key ORDER BY 2") == log.sql(
        "SELECT event_id, sequence_number FROM core.event_position ORDER BY 2")
