# seal: who a subject is, what sizes and error texts reveal, and how root keys are operated.
import base64
import json
import pathlib
import uuid

from support import tap
from support.restores import Scene
from support.sealed_log import ANA, BIA, KEEP, Log, schema, sealed
from support.stores import parsed

INDEX = "0" * 32


def rule(subject, **naming):
    return {"x-redacao": {"selar": {"titular": subject, **naming}}}


def type_file(log, tipo, fields, versao="1.0.0", options=None):
    definition = {"type": "object", "properties": fields, **({"x-trilha": options} if options else {})}
    return log.folder.write(f"{tipo}-{versao}.json", json.dumps({"tipo": tipo, "versao": versao, "descricao": "A type.", "schema": definition}))


def states(log):
    return [state for state, _ in log.opened()]


# --- who the subject is ---


def test_two_kinds_with_one_id_are_two_people():
    with Scene() as scene:
        log = Log(scene, {"type": "object", "x-trilha": {"hash_por_titular": "/customer"}, "properties": {
            "customer": {"type": "integer", **rule("/customer", categoria="customer")}, "phone": {"x-redacao": "hash"},
            "employee": {"type": "integer", **rule("/employee", categoria="employee")}}})
        log.publish({"customer": 17, "phone": "555"}, {"employee": 17})
        assert log.keys()["live"] == 2  # the salt comes from the customer's key
        exported = log.run("subject", "export", "17", "--kind", "employee", "--reason", "request").out
        assert '"employee":17' in exported and '"customer":17' not in exported
        assert "SUBJECT_NOT_FOUND" in log.erase("17", status=1).err
        left = log.erase("17", "--kind", "customer").err
        assert "not covered: categoria employee" in left and "categoria customer" not in left, left
        assert "not covered" not in log.run("subject", "report", "17", "--kind", "employee").err
        assert states(log) == ["apagado", "completo"]
        assert log.tombstones() == [log.run("subject", "id", "17", "--kind", "customer").out.strip()]
        assert "SUBJECT_KIND_UNKNOWN" in log.run("subject", "id", "17", "--kind", "custumer", status=1).err


def test_the_spellings_of_a_uuid_or_of_a_canonical_form_are_one_subject():
    with Scene() as scene:
        log = Log(scene, schema(cpf=rule("/cpf", categoria="cpf", forma="digitos"), mail=rule("/mail", categoria="mail", forma="minusculas"),
                                plate=rule("/plate", categoria="car", forma="alfanumerica")))
        name = "0a1b2c3d-0000-4000-8000-00000000abcd"
        log.publish({"who": name}, {"who": name.upper()}, {"cpf": "529.982.247-25"}, {"cpf": 52998224725}, {"cpf": "52998224726"},
                    {"mail": "\u00c9dna@Example.com"}, {"mail": "e\u0301dna@example.com"}, {"plate": "ABC-1D23"}, {"plate": "abc 1d23"})
        assert log.keys()["live"] == 5
        for unfit in ("A52998224725", "-", -17, 1.5):
            assert "REDACTION_SUBJECT_FORM" in log.publish({"cpf": unfit}, status=1).out
        ids = {log.run("subject", "id", cpf, "--kind", "cpf").out for cpf in ("529.982.247-25", "52998224725")}
        assert len(ids) == 1 and len(parsed(log.run("subject", "report", "\u00c9DNA@example.com", "--kind", "mail", "--json").out)) == 2
        log.erase(name.upper())
        log.erase("529 982 247 25", "--kind", "cpf")
        assert states(log) == 4 * ["apagado"] + 5 * ["completo"]


def test_registration_warns_where_subjects_can_collide():
    with Scene() as scene:
        log = Log(scene)

        def apply(tipo, fields, status, *words, versao="1.0.0"):
            done = log.run("registry", "apply", *words, type_file(log, tipo, fields, versao), status=status)
            return done.out + done.err

        numeric = {"who": {"type": "integer", **rule("/who")}}
        assert "categoria" in apply("number", numeric, 3, "--strict") and "categoria" in apply("number", numeric, 3)
        log.db.register_unchecked("number", "1.0.0", json.loads(pathlib.Path(type_file(log, "number", numeric)).read_text())["schema"])
        apply("number", numeric, 0, "--strict")  # registered already, as at each start of an application
        apply("number", numeric, 0, "--strict", versao="1.1.0")
        assert "categoria" in apply("text", {"employee": {"type": "string", **rule("/employee")}}, 3, "--strict")
        apply("uuid", {"employee": {"type": "string", "format": "uuid", **rule("/employee")}}, 0, "--strict")
        apply("named", {"id": {"type": "integer", **rule("/id", categoria="client", forma="digitos")}}, 0, "--strict")
        assert "forma" in apply("unformed", {"id": {"type": "string", **rule("/id", categoria="client")}}, 3, "--strict")
        for other in (rule("/id"), rule("/id", categoria="client", forma="digitos")):
            assert "REDACTION_SUBJECT_CONFLICT" in apply("split", {"id": rule("/id", categoria="client"), "name": other}, 3)
        for naming in ({"categoria": "Client"}, {"categoria": ""}, {"forma": "digits"}, {"kind": "client"}):
            assert "REDACTION_RULE_UNKNOWN" in apply("wrong", {"id": rule("/id", **naming)}, 3)


def test_a_version_that_weakens_erasure_or_expiry_is_flagged():
    with Scene() as scene:
        log = Log(scene)
        named = {"categoria": "client", "forma": "digitos"}
        fields = {"who": rule("/who", **named), "other": KEEP, "text": rule("/who", **named), "phone": {"x-redacao": "hash"}}
        options = {"hash_por_titular": "/who", "validade_selados": "90d", "compatibilidade": "exigir"}
        log.run("registry", "apply", type_file(log, "t", fields, options=options))
        explained = log.run("registry", "explain", "t").out
        assert "salted for /who" in explained and "expires after 90d" in explained and "kind client" in explained, explained

        def changes(new_fields=(), **new_options):
            wanted = {name: value for name, value in {**options, **new_options}.items() if value}
            path = type_file(log, "t", {**fields, **dict(new_fields)}, "1.1.0", wanted)
            done = log.folder.run("registry", "check", path, "--json", "--strict", TRILHA_STORE=log.db.url)
            found = {(each["pointer"], each["change"]) for each in json.loads(done.out)["comparisons"][0]["erasure"]}
            assert done.status == (3 if found else 0), done
            return found

        assert changes() == changes(validade_selados="30d") == changes({"text": {"x-redacao": "remover"}}) == set()
        assert changes({"text": rule("/other", **named)}) == {("/text", "subject")}
        assert changes(hash_por_titular=None) == {("/phone", "unsalted")}
        assert changes(hash_por_titular="/other") >= {("/phone", "subject")}
        assert changes(validade_selados=None) == changes(validade_selados="91d") == {("/who", "expiry"), ("/text", "expiry")}
        assert changes({"text": {"x-redacao": "hash"}}) == {("/text", "expiry")}
        assert ("/text", "unsalted") in changes({"text": {"x-redacao": "hash"}}, hash_por_titular=None)
        assert changes({"who": rule("/who"), "text": rule("/who")}) >= {("/text", "kind"), ("/text", "form"), ("/phone", "kind")}
        assert "/text has another categoria" in log.run("registry", "check", "t-1.1.0.json", status=3).out
        changes({"who": rule("/who", categoria="guest"), "text": rule("/who", categoria="guest")})
        assert "EVENT_TYPE_INCOMPATIBLE" in log.run("registry", "apply", "--json", "t-1.1.0.json", status=3).out

        # A type that requires compatibility needs a new major version for each of the other changes.
        for new_fields, new_options in (({"text": rule("/other", **named)}, {}), ({}, {"validade_selados": None}), ({}, {"hash_por_titular": None})):
            changes(new_fields, **new_options)
            assert "would be refused" in log.run("registry", "check", "t-1.1.0.json", status=3).err
            assert "new major version" in log.run("registry", "apply", "t-1.1.0.json", status=3).out
        longer = {**options, "validade_selados": "180d"}
        log.run("registry", "apply", type_file(log, "t", fields, "1.1.0", options), type_file(log, "t", fields, "1.2.0", longer), status=3)
        log.run("registry", "apply", type_file(log, "t", fields, "2.0.0", longer))
        assert "expires after 180d" in log.run("registry", "explain", "t", "2.0.0").out

        # Any other type gets warnings. It can require compatibility later, despite its weaker version.
        lenient = {**options, "compatibilidade": "avisar"}
        log.run("registry", "apply", type_file(log, "u", fields, options=lenient))
        weaker = type_file(log, "u", fields, "1.1.0", {**lenient, "validade_selados": "180d"})
        assert "weakens erasure" in log.run("registry", "check", weaker).err
        log.run("registry", "apply", "--strict", weaker, status=3)
        assert "/text expires later" in log.run("registry", "apply", weaker).err
        log.run("registry", "apply", type_file(log, "u", fields, "1.2.0", longer))


# --- what is stored ---


def test_short_values_and_null_cannot_be_told_apart_by_what_is_stored():
    with Scene() as scene:
        optional = {"anyOf": [{"type": "string", **sealed()}, {"type": "null"}]}
        log = Log(scene, schema(optional=optional, record={"type": ["object", "array", "null"], **sealed()}))
        groups = [[{"text": value} for value in (True, False, None, 7, "", "a", "Prefiro n\u00e3o responder", "x" * 60)],
                  [{"optional": value} for value in (None, "yes")],
                  [{"record": value} for value in (None, {}, [], ["hiv"], {"hiv": True, "city": "Rio"}, {"hiv": False, "city": None})]]
        # A boolean beside a text of any length, at the top and inside a sealed object.
        groups += [[{"text": "x" * size, "address": flag} for flag in (True, False)] for size in range(50, 70)]
        groups += [[{"record": {"text": "x" * size, "flag": flag}} for flag in (True, False)] for size in range(420, 500)]
        payloads = [{"who": "ana", **fields} for group in groups for fields in group] + [{"text": None, "optional": None}]
        log.publish(*payloads)
        rows = iter(log.db.sql("SELECT length(sealed), payload FROM {core}event_log ORDER BY sequence_number"))
        for group in groups:
            assert len({next(rows) for _ in group}) == 1, group
        assert log.opened() == [("completo", payload) for payload in payloads]


def test_each_stored_form_has_a_mark_that_cannot_be_changed():
    with Scene() as scene:
        log = Log(scene)
        log.publish(BIA)
        assert {text[:3] for text, in log.db.sql("SELECT wrapped FROM {core}subject_key UNION SELECT sealed FROM {core}event_log")} == {"w2.", "s2."}
        log.db.sql(f"UPDATE {{core}}subject_key SET wrapped = substr(wrapped, 4) WHERE subject_id <> '{INDEX}'")
        assert "SUBJECT_KEY_DAMAGED" in log.run("events", "replay", "--colony", "open", status=1).err


# --- error texts ---


def test_an_error_text_is_sealed_under_every_subject_and_goes_with_any():
    with Scene() as scene:
        log = Log(scene)
        log.publish({"people": [{"id": "ana", "note": "529.982.247-25"}, {"id": "bia"}]}, BIA, {"kind": "nobody"})
        consume = ("consume", "--colony", "open", "--type", "demand", "--from", "start", "--once", "--each", "--shell")
        fail = "if grep -q nobody; then echo plain failure; else echo 'Key (cpf)=(5299 8224 725) HIV'; fi >&2; exit 1"
        logged = log.run(*consume, fail).err
        assert "plain failure" in logged and "HIV" not in logged
        rows = log.db.sql("SELECT mensagem_erro, pilha_erro FROM {core}dead_letter_queue ORDER BY id")
        assert ["ERROR_TEXT_SEALED" in message for message, _ in rows] == [True, True, False]
        assert b"HIV" not in base64.urlsafe_b64decode(rows[0][1].removeprefix("e1.") + "==")
        assert [letter["pilha_erro"] for letter in parsed(log.run("dlq", "list", "--json").out)] == [None, None, "plain failure"]

        def reveal(number, **more):
            return log.run("dlq", "show", number, "--reveal", "--reason", "debugging", "--json", **more)

        letter = json.loads(reveal("1").out)
        assert "HIV" in letter["mensagem_erro"] and "HIV" in letter["pilha_erro"]
        assert "REDACTION_KEY_MISSING" in reveal("1", status=3, TRILHA_KEYRING="").err
        assert "REASON_MISSING" in log.run("dlq", "show", "1", "--reveal", status=3).err
        assert log.db.number("SELECT count(*) FROM {core}audit_log WHERE action = 'trilha.dead-letter.revealed'") == 1
        log.erase("ana")
        # A copy of the row, as in a backup, no longer opens either.
        log.db.sql(f"UPDATE {{core}}dead_letter_queue SET mensagem_erro = '{rows[0][0]}', pilha_erro = '{rows[0][1]}' WHERE id = 1")
        assert "SUBJECT_ERASED" in reveal("1", status=1).err and "HIV" in reveal("2").out
        logged = log.run("dlq", "reprocess", "--colony", "open", "--each", "--shell", fail, status=1).err
        assert "HIV" not in logged and [text.rsplit(" ", 1)[1] for text in log.letters()[:2]] == ["[ERROR_TEXT_REMOVED]", "[ERROR_TEXT_SEALED]"]
        assert "handled" in log.run("dlq", "reprocess", "--colony", "open", "--each", "--shell", "echo handled >&2").err


def test_what_a_long_lived_handler_writes_after_its_answer_is_not_kept_with_a_plain_event():
    with Scene() as scene:
        log = Log(scene)
        log.publish(ANA, {"kind": "nobody"}, BIA, {"kind": "nobody"})
        late = 'read a; echo ok 1; read b; echo "$a" >&2; echo error 2 refused; read a; echo ok 3; read b; echo "${a#*payload}"; read a'
        log.run("consume", "--colony", "open", "--type", "demand", "--from", "start", "--once", "--shell", late)
        stored = str(log.db.sql("SELECT mensagem_erro, pilha_erro FROM {core}dead_letter_queue"))
        assert "refused" in stored and "neither" in stored and "Azaleia" not in stored and "light" not in stored, stored


def test_a_restored_backup_does_not_reveal_an_erased_persons_error_text():
    with Scene() as scene:
        log = Log(scene)
        log.publish(ANA)
        log.consume("open", shell="echo HIV >&2; exit 1")
        backup = scene.backup()
        log.erase("ana")
        log.db = backup
        assert "SUBJECT_ERASED" in log.run("dlq", "show", "1", "--reveal", "--reason", "test", status=1).err


# --- root keys ---


def test_a_new_root_key_wraps_nothing_before_the_rotation():
    with Scene() as scene:
        log = Log(scene, schema(phone={"x-redacao": "hash"}))
        log.publish(BIA)
        keys, old = log.folder.path / "keys", {"TRILHA_KEYRING": "env:OLD", "OLD": (log.folder.path / "keys").read_text()}
        log.run("keyring", "add", "keys", "--kid", "two")
        first, payload = {"event_id": str(uuid.uuid4())}, {"who": "ana", "phone": "555"}
        log.publish(payload, fields=first)
        log.publish(payload, fields=first, **old)  # a retry that reaches a process with the old keyring
        log.publish(payload, **old)
        assert len(parsed(log.run("events", "replay", "--colony", "open", **old).out)) == 3
        assert log.run("events", "list", "--type", "demand", "--where", "phone=555", "--reason", "test", "--json").out.count('"h1:') == 2
        log.run("subject", "rotate")
        log.publish({"who": "eva"})
        assert log.db.sql("SELECT DISTINCT kid FROM {core}subject_key") == [("two",)]
        assert "ROOT_KEY_MISSING" in log.run("subject", "rotate", status=1, **old).err
        keys.write_text(keys.read_text().replace(old["OLD"], ""))
        assert [payload["who"] for _, payload in log.opened()] == ["bia", "ana", "ana", "eva"]


def test_a_staged_key_lets_processes_that_restart_in_turn_recognise_each_others_hashes():
    with Scene() as scene:
        log = Log(scene, schema(phone={"x-redacao": "hash"}))
        keys, payload = log.folder.path / "keys", {"who": "ana", "phone": "555"}
        for number, step in enumerate(("--stage", "--activate"), 1):
            old, event = {"TRILHA_KEYRING": "env:OLD", "OLD": keys.read_text()}, {"event_id": str(uuid.uuid4())}
            log.run("keyring", "add", "keys", "--kid", "two", step)
            log.publish(payload, fields=event)
            assert '"same"' in log.publish(payload, fields=event, **old).out
            found = log.run("events", "list", "--type", "demand", "--where", "phone=555", "--reason", "test", "--json", **old).out
            assert found.count('"h1:') == number
        assert [payload["phone"][:7] for _, payload in log.replay()] == ["h1:one:", "h1:two:"]
        assert "KEYRING_KID_UNKNOWN" in log.run("keyring", "add", "keys", "--kid", "tw", "--activate", status=1).err


def test_sealing_goes_on_after_a_lost_keyring_is_abandoned():
    with Scene() as scene:
        log = Log(scene)
        log.publish(BIA)
        (log.folder.path / "keys").unlink()
        log.run("keyring", "add", "keys", "--kid", "one")  # the same name, and another key
        assert "--abandon-lost" in log.run("doctor", status=1).out and "ROOT_KEY_MISSING" in log.run("subject", "rotate", status=1).err
        abandon = ("subject", "rotate", "--abandon-lost", "--reason", "disk failure")
        assert ": 2;" in log.run(*abandon).out and "--abandon-lost" in log.publish(ANA, status=1).out
        assert "keys abandoned: 2" in log.run(*abandon, "--yes").out and "keys abandoned: 0" in log.run(*abandon, "--yes").out
        assert "disk failure" in str(log.db.sql("SELECT metadata FROM {core}audit_log WHERE action = 'trilha.keys.abandoned'"))
        log.publish(ANA, BIA)
        assert log.consume("open", "--require-full") == [("completo", ANA), ("completo", BIA)]
        assert log.letters()[0].endswith("[SUBJECT_KEY_ABANDONED]")
        log.erase("ana")
        assert states(log) == ["redigido", "apagado", "completo"]


def test_abandoning_one_root_key_keeps_the_other_keys_and_the_subject_ids():
    with Scene() as scene:
        log = Log(scene)
        log.publish(BIA, ANA)
        bia = log.run("subject", "id", "bia").out.strip()
        log.db.sql(f"UPDATE {{core}}subject_key SET kid = 'gone' WHERE subject_id = '{bia}'")
        assert "keys abandoned: 1" in log.run("subject", "rotate", "--abandon-lost", "--reason", "test", "--yes").out
        log.publish(BIA)
        assert states(log) == ["redigido", "completo", "completo"] and log.run("subject", "id", "bia").out.strip() == bia


def test_the_ledger_follows_a_rotation_so_that_an_early_backup_needs_no_destroyed_root_key():
    with Scene() as scene:
        log = Log(scene)
        keys, unsealed = log.folder.path / "keys", scene.backup()
        log.publish(ANA)
        log.erase("ana")
        old = keys.read_text()
        log.run("keyring", "add", "keys", "--kid", "two")
        log.run("subject", "rotate")
        keys.write_text(keys.read_text().replace(old, ""))
        log.db = unsealed
        assert "applied again: 1" in log.run("restore", "begin", "--reason", "test").err


def test_a_backup_from_before_a_lost_keyring_gets_the_subject_ids_that_later_erasures_used():
    with Scene() as scene:
        log = Log(scene)
        log.publish(BIA)
        backup = scene.backup()
        (log.folder.path / "keys").unlink()
        log.run("keyring", "add", "keys", "--kid", "two")
        abandon = ("subject", "rotate", "--abandon-lost", "--reason", "test", "--yes")
        assert "new id" in log.run(*abandon).out
        log.erase("ana", "--force")
        erased = log.tombstones()
        log.db = backup
        assert "new id" not in log.run(*abandon).out
        log.run("restore", "begin", "--reason", "test")
        assert log.tombstones() == erased == [log.run("subject", "id", "ana").out.strip()]


def test_a_resealed_value_under_an_abandoned_key_does_not_end_a_replay():
    with Scene() as scene:
        log = Log(scene)
        keys = log.folder.path / "keys"
        log.publish(ANA)
        backup = scene.backup()
        log.erase("ana")
        log.db = backup
        log.publish(ANA, TRILHA_KEYRING="env:KEYS", KEYS=keys.read_text())
        log.run("subject", "reapply")
        assert states(log) == ["apagado", "completo"]
        keys.unlink()
        log.run("keyring", "add", "keys", "--kid", "two")
        log.run("subject", "rotate", "--abandon-lost", "--reason", "test", "--yes")
        assert states(log) == ["apagado", "redigido"]


if __name__ == "__main__":
    tap.run(globals())
