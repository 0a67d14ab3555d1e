# serve: each reader gets one language, and every state that is shown is accepted as input.
import json
import re
import urllib.parse

from support import program, tap
from support.outboxes import Outbox
from support.server import Server
from support.stores import order, parsed

BASE = "/api/v1/outbox/billing"
ENGLISH, PORTUGUESE = {"LC_ALL": "en_US.UTF-8"}, {"LC_ALL": "pt_BR.UTF-8"}
CONSOLE = (program.ROOT / "console/src/core/words.js").read_text(encoding="utf-8")


def ok(server, *words, **locale):
    outcome = server.store.run(*words, **locale)
    assert outcome.status == 0, outcome
    return outcome.out


def spellings(value):
    """A state's value, and the console's labels for it."""
    labels = re.search(rf"^    {value}: \['([^']+)', '([^']+)'", CONSOLE, re.M).groups()
    return [value, *labels, labels[1].upper().replace(" ", "_")]


def test_every_state_that_is_shown_selects_its_rows():
    with Server() as server:
        outbox = Outbox(server)
        dead = outbox.say("acme", "1", '{"refused":1}')
        outbox.work()
        ready = outbox.say("acme", "2")

        def check(typed, expected):
            assert [row["message_id"] for row in parsed(ok(server, "outbox", "lanes", "--status", typed, "--json"))] == expected, typed
            answer = server.get(f"{BASE}/lanes?status={urllib.parse.quote(typed)}")
            assert answer.status == 200 and [row["message_id"] for row in answer.json()["linhas"]] == expected, (typed, answer)

        for value, expected in (("DeadLettered", [dead]), ("Pending", [ready]), ("Failed", []), ("Dispatching", [])):
            for typed in spellings(value):
                check(typed, expected)
        for locale in (ENGLISH, PORTUGUESE):
            for typed, expected in zip(ok(server, "outbox", "status", **locale).split()[1:6], ([ready], [], [], [], [dead]), strict=True):
                check(typed, expected)
        for earlier in ("em nova tentativa", "LEASED", "WAITING"):
            check(earlier, [])
        ok(server, "outbox", "pause", "-d", "erp", "-r", "maintenance")
        check("held", [ready])
        check("ready", [])
        assert server.store.run("outbox", "lanes", "--status", "asleep").status == 2 and server.get(BASE + "/lanes?status=asleep").status == 400
        ok(server, "outbox", "reconcile", dead, "-d", "erp", "--says", "desconhecida no destino")
        assert json.loads(ok(server, "outbox", "show", dead, "--receipts", "--json"))["fact"] == "Unknown"
        assert server.store.ndjson([order(1)]).status == 0
        ok(server, "consume", "-c", "a", "-t", "pedido.criado", "--from", "start", "--once", "--each", "--exec", "false")
        for value, count in (("pendente", 1), ("unresolved", 1), ("retrying", 0), ("resolved", 0), ("failed_permanent", 0)):
            for typed in spellings(value):
                assert len(parsed(ok(server, "dlq", "list", "--status", typed, "--json"))) == count, typed
                for path in ("/api/v1/dead-letters", "/api/v1/dead-letters/search"):
                    assert len(server.get(f"{path}?status={urllib.parse.quote(typed)}").json()["linhas"]) == count, (path, typed)


def test_each_reader_gets_one_language_and_json_stays_as_stored():
    with Server() as server:
        outbox = Outbox(server)
        ok(server, "outbox", "route", "*", "log")
        message = outbox.say("acme", "1", '{"refused":1}')
        outbox.work()
        ok(server, "worker", "run", "-d", "log", "--once", "--bus", "--log", outbox.url)
        assert server.store.ndjson([order(1)]).status == 0
        ok(server, "consume", "-c", "a", "-t", "pedido.criado", "--from", "start", "--once", "--each", "--exec", "false")
        event = server.store.events()["linhas"][0]["event_id"]
        for words in (("outbox", "lanes"), ("outbox", "lanes", "--wide"), ("outbox", "show", message), ("outbox", "status"), ("dlq", "list"),
                      ("dlq", "show", "1"), ("dlq", "stats"), ("events", "list"), ("events", "show", event), ("consumers", "list")):
            english, portuguese = ok(server, *words), ok(server, *words, **PORTUGUESE)
            assert not re.search(r"(?i)\b(colonia|tipo|origem|tentativas|pendentes?|redigido|grupo|não)\b", english), english
            assert not re.search(r"(?i)\b(destination|attempts|status|colony|type|state|deadlettered|failed|ended|stopped)\b", portuguese), portuguese
        assert "the event type is not registered" in ok(server, "outbox", "lanes")
        assert "código de saída 65" in ok(server, "outbox", "lanes", **PORTUGUESE)
        stored = ok(server, "outbox", "lanes", "--json")
        assert "Tipo de evento não registrado no Registry" in stored and "exit status 65" in stored
        assert ok(server, "outbox", "lanes", "--json", **PORTUGUESE) == stored

        publish = ("publish", "--type", "no.such", "--origin", "shop")
        assert "Tipo de evento não registrado no Registry" in server.store.run(*publish, stdin="{}").err  # a script, with no language
        assert "trilha: the event type is not registered [" in server.store.run(*publish, stdin="{}", **ENGLISH).err
        assert "trilha: event not found [" in re.sub("\x1b.*?m", "", server.store.run_in_terminal("events", "show", message, "--store", outbox.url).out)
        assert "this outbox" not in server.store.run("outbox", "show", event, **PORTUGUESE).err

        missing = {language: server.get(f"/api/events/{message}", Accept_Language=language).json() for language in ("en-GB", "pt-BR", "*")}
        assert {problem["detail"] for problem in missing.values()} == {"Evento não encontrado"}
        assert [problem.get("localized_detail") for problem in missing.values()] == ["event not found", None, None]
        assert server.get(f"{BASE}/messages/{event}", Accept_Language="pt-BR").json()["localized_detail"].startswith("este outbox não tem")


def test_a_translation_keeps_every_part_of_its_text():
    source = (program.ROOT / "console/src/core/texts.js").read_text(encoding="utf-8").split("const compile")[0]
    texts = [text[1:-1] for text in re.findall(r"""'(?:[^'\\\n]|\\.)*'|"(?:[^"\\\n]|\\.)*\"""", re.sub(r"(?m)^ *(//|/\*|import).*", "", source))]
    assert len(texts) > 200
    for original, translation in zip(texts[::2], texts[1::2], strict=True):
        assert original.count("%") == translation.count("%") <= 6, original


if __name__ == "__main__":
    tap.run(globals())
