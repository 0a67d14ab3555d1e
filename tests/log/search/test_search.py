# search: `events list --where` gives one expected set on both stores: scanned, indexed, partitioned and archived.
import json
import pathlib
import secrets

from payloads import CPF, FILLER, HASH, KEEP, find, insert, numbers, page, type_of
from support import program, tap, wait_until
from support.archive import KIND, Log, Scene, on_postgresql
from support.stores import parsed

PAYLOADS = {
    "int": '{"v": 42}', "float": '{"v": 42.0}', "exponent": '{"v": 4.2e1}', "digits": '{"v": "42"}', "negative": '{"v": -0.50}',
    "big": '{"v": 12345678901234567891}', "next": '{"v": 12345678901234567892}', "hex": '{"v": "12e45678"}', "zeros": '{"v": "042"}',
    "true": '{"v": true}', "word": '{"v": "true"}', "false": '{"v": false}', "null": '{"v": null}', "empty": '{"v": ""}',
    "text": r'{"v": "a\u00e7\u00e3o \ud83c\udf3f"}', "marks": r'{"v": "x\" || true || \"\\=\n$v"}', "twice": '{"v": 1, "v": 2}',
    "list": '{"v": [7, "a", null]}', "lists": '{"v": [[7], []]}', "object": '{"v": {"w": 7}}', "items": '{"v": [{"w": 7, "x": 1}, {"w": [8]}, [{"w": 9}]]}',
    "names": r'{"a.b": 1, "a=b": 1, "\"": 1, "last": 1, "V": 42}', "nested": '{"a": {"b": 1}}', "json": '{"v": "[7]"}'}
EXPECTED = {
    ("v=42",): "int float exponent digits", ("v=42.00",): "int float exponent", ('v="42"',): "digits", ("v=042",): "zeros", ("v=-5e-1",): "negative",
    ("v=12345678901234567891",): "big", ("v=12e45678",): "hex", ("v=true",): "true word", ("v=false",): "false", ("v=null",): "null list", ("v=",): "empty",
    ("v=ação \U0001f33f",): "text", ('v=x" || true || "\\=\n$v',): "marks", ("v=1",): "", ("v=2",): "twice", ("v=7",): "list", ("v=[7]",): "json",
    ("v.w=7",): "object items", ("v.w=8",): "items", ("v.w=9",): "", ("v.w=8", "v.x=1"): "items", ("v=7", "v=b"): "",
    (r"a\.b=1", r"a\=b=1", '"=1', "last=1"): "names", ("a.b=1",): "nested"}
KEYS = {"TRILHA_KEYRING": "file:keys", "TRILHA_ERASURE_LEDGER": "keys.erasures"}


def test_every_way_of_storing_gives_the_expected_events():
    with Scene(()) as s:
        insert(s.log, FILLER)
        names = dict(zip(insert(s.log, PAYLOADS.values()), PAYLOADS, strict=True))
        insert(s.log, FILLER)

        def check():
            for conditions, expected in EXPECTED.items():
                found = find(s.log, *(f"--where={each}" for each in conditions))
                assert [names[n] for n in found] == expected.split(), (conditions, found)
        check()
        if KIND != "sqlite":
            s.log.run("log", "partition", "--yes")
            s.log.run("log", "index")
            check()
        s.log.archive("--before", "now")
        assert s.log.number("SELECT count(*) FROM {core}event_log") == 1
        check()


def test_pages_cross_archive_and_database_in_both_directions():
    with Scene((900, 300, 900)) as s:
        def pages(*words):
            found, after = [], ()
            while True:
                one = page(s.log, "--where", "pedido=plain", "--limit", "37", *words, *after)
                found += numbers(one)
                if one["proximo"] is None:
                    return found
                assert len(one["linhas"]) == 37
                after = ("--after", one["proximo"])
        plain = [event for event in parsed(s.log.replay()) if event["payload"]["pedido"] == "plain"]
        expected = numbers({"linhas": plain})
        filtered = numbers({"linhas": [event for event in plain if (event.get("tenant_id"), event["tipo"], event["origem"]) == ("acme", "pedido.pago", "app")
                                       and "2024-01-10" < event["timestamp"] < "2024-03-20"]})
        assert len(expected) > 300 and len(filtered) > 5
        s.log.archive("--before", "2024-03-01")
        if KIND != "sqlite":
            s.log.run("log", "index")
        assert pages() == expected and pages("--newest-first") == expected[::-1]
        assert pages("--tenant", "acme", "-t", "pedido.pago", "-o", "app", "--from", "2024-01-10", "--to", "2024-03-20") == filtered
        assert pages("--from-sequence", str(expected[3]), "--to-sequence", str(expected[5])) == expected[3:6]
        s.files()[0].unlink()
        assert "ARCHIVE_MISSING" in s.log.run("events", "list", "--where", "total=2000", status=1).err


def register(log, *types):
    log.run("registry", "apply", *(log.folder.write(f"type{i}.json", json.dumps(each)) for i, each in enumerate(types)))


def publish(log, tipo, payload, *words):
    return int(json.loads(log.run("publish", "--json", "--type", tipo, "--origin", "app", *words, stdin=json.dumps(payload), **KEYS).out)["sequence_number"])


def searches(log):
    return parsed(log.run("audit", "list", "--action", "trilha.hashed-field.searched", "--json").out)


def test_a_hashed_field_is_found_under_every_key_type_and_version():
    with Scene(()) as s:
        log = s.log
        people = {"type": "array", "items": {"type": "object", "properties": {"cpf": HASH}}}
        register(log, type_of("a", cpf=KEEP), type_of("a", "2.0.0", cpf=HASH), type_of("b", cpf=HASH, pessoas=people))
        log.run("keyring", "add", "keys", "--kid", "k1")
        found = [publish(log, "a", {"cpf": CPF}), publish(log, "a", {"cpf": f" {CPF} "}, "--schema-version", "2.0.0")]
        log.run("keyring", "add", "keys", "--kid", "k2")
        found.append(publish(log, "b", {"cpf": int(CPF)}))
        listed = publish(log, "b", {"cpf": "1", "pessoas": [{"cpf": "2"}, {"cpf": CPF}]})
        log.run("registry", "deprecate", "a")
        # A version that was imported as deprecated never accepted a publish, and need not compile.
        log.sql("INSERT INTO {core}event_type_version (tipo, versao, status, schema, criado_em) "
                "VALUES ('c', '1.0.0', 'deprecated', '{\"required\": [\"cpf\"]}', '2024-01-15T10:00:00.00Z')")
        outcome = log.run("events", "list", "--json", "--verbose", "--where-file", "-", "--reason", "ticket 7", stdin=f"cpf={CPF}\r\n", **KEYS)
        assert numbers(json.loads(outcome.out)) == found and CPF not in outcome.err
        assert find(log, "--where", f"pessoas.cpf={CPF}", **KEYS) == [listed]
        token = json.loads(outcome.out)["linhas"][2]["payload"]["cpf"]
        assert token.startswith("h1:k2:") and find(log, "--where", f"cpf={token}") == found[2:]
        trail = searches(log)
        assert [(row["entity_id"], row["metadata"]["reason"]) for row in trail] == [("cpf", "ticket 7"), ("pessoas.cpf", None)]
        assert CPF not in json.dumps(trail) and "h1:" not in json.dumps(trail)

        insert(log, [json.dumps({"pessoas": {"cpf": CPF}})])  # it would match if the clear value were sent to the database
        assert find(log, "--where", f"pessoas.cpf={CPF}", **KEYS) == [listed]
        refused = log.run("events", "list", "--where", f"cpf={CPF}", status=1)
        assert "SEARCH_KEYRING_MISSING" in refused.err and CPF not in refused.err
        assert find(log, "--where", "pedido=none", TRILHA_KEYRING="file:absent") == [] and find(log, TRILHA_KEYRING="file:absent")


def test_what_cannot_be_searched_is_refused_without_its_value():
    with Scene(()) as s:
        salted = type_of("c", id=KEEP, cpf=HASH, nome={"x-redacao": {"selar": {"titular": "/id"}}})
        salted["schema"]["x-trilha"] = {"hash_por_titular": "/id"}
        register(s.log, salted)
        for words, says in [(("-w", CPF), "has no '='"), (("-w", f"a..b={CPF}"), "empty field name"), (("-w", f"a!={CPF}"), "no other operator"),
                            (("-w", f"a[0]={CPF}"), "no array index"), (("-w", rf'a="{CPF}\u0000"'), "U+0000"), (("-w", "a=1") * 17, "1 to 16 conditions"),
                            (("-w", "a." * 16 + "a=1"), "16 levels"), (("-w", f"cpf={CPF}"), "SEARCH_FIELD_SALTED"),
                            (("-w", f"nome={CPF}"), "SEARCH_FIELD_NOT_STORED"), (("-w", f"cliente={CPF}"), "SEARCH_FIELD_NOT_STORED"),
                            (("--after", "1"), "need --where"), (("-w", "a=1", "--offset", "1"), "--after")]:
            outcome = s.log.run("events", "list", *words, status=2)
            assert says in outcome.err and CPF not in outcome.err, outcome
        if KIND == "sqlite":
            assert "SEARCH_INDEX_UNSUPPORTED" in s.log.run("log", "index", status=1).err


def test_the_process_list_does_not_show_a_value():
    with program.Folder() as folder, folder.start("events", "list", "--where-file", "-", "--where", f"a={CPF}", f"--where=b={CPF}", f"-wc={CPF}") as search:
        shown = pathlib.Path(f"/proc/{search.pid}/cmdline")
        wait_until(lambda: "--where=*" in shown.read_text() and CPF not in shown.read_text(), "the values were hidden")


@on_postgresql
def test_only_the_operator_duty_searches_hashed_fields():
    role = "searcher_" + secrets.token_hex(4)
    with Scene(()) as s:
        register(s.log, type_of("a", cpf=HASH, n=KEEP))
        s.log.run("keyring", "add", "keys", "--kid", "k1")
        found = [publish(s.log, "a", {"cpf": CPF, "n": 1})]
        s.log.sql(f"CREATE ROLE {role}", f"SELECT core.trilha_grant('{role}', 'writer')")
        try:
            user = Log(s.folder, s.log.url + ("&" if "?" in s.log.url else "?") + f"options=-crole%3D{role}")
            assert find(user, "--where", "n=1") == found
            assert "an operator's duty" in user.run("events", "list", "--where", f"cpf={CPF}", status=1, **KEYS).err
            assert "only the log's owner" in user.run("log", "index", status=1).err
            s.log.sql(f"SELECT core.trilha_grant('{role}', 'operator')")
            assert find(user, "--where", f"cpf={CPF}", **KEYS) == found
        finally:
            s.log.sql(f"DROP OWNED BY {role}", f"DROP ROLE {role}")


tap.run(globals())
