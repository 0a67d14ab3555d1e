# input: files as people save them and as containers mount them.
import base64
import json
import os
import shutil
import sqlite3
import subprocess

from samples import PUBLISH, ok, request, type_yaml, windows
from support import postgres, tap
from support.postgres_store import Database
from support.program import PROGRAM, TIMEOUT_S, Folder, environment
from support.stores import FOREIGN_MAPPING, Producer, Store, parsed

OTHER_ENCODINGS = ("utf-16", "utf-16-le", "utf-16-be", "utf-32", "cp1252")
TWO = [request("Maceió 😀"), request("}]")]
NDJSON = "".join(json.dumps(r, ensure_ascii=False) + "\n" for r in TWO)
PRETTY = "".join(json.dumps(r, indent=2) + "\n" for r in TWO)
KEYRING = "k1:" + base64.b64encode(bytes(range(32))).decode() + "\n"


def stored(store):
    return [event["payload"] for event in parsed(store.run("events", "replay").out)]


def test_requests_are_stored_alike_in_every_layout():
    forms = [windows(NDJSON), json.dumps(TWO), json.dumps(TWO, indent=2), PRETTY, windows(PRETTY),
             NDJSON.replace("\n", "\r").encode(), PRETTY.replace("\n", "\r").encode()]
    with Store() as store:
        for form in forms:
            ok(store.run("publish", "--ndjson", store.write("requests", form)))
        assert stored(store) == [r["payload"] for r in TWO] * len(forms)


def test_fault_in_an_indented_request_is_reported_once_at_its_line_of_the_file():
    with Store() as store:
        outcome = store.run("publish", "--ndjson", stdin=PRETTY + PRETTY.replace('"loja",', '"loja"', 1))
        assert outcome.status == 1 and "line 15: line 18, column 3" in outcome.out and "3 published, 0 repeated, 1 failed" in outcome.err, outcome


def test_truncated_array_fails_and_keeps_the_complete_requests():
    with Store() as store:
        outcome = store.run("publish", "--ndjson", stdin=json.dumps(TWO)[:-1])
        assert outcome.status == 1 and "no closing bracket" in outcome.out, outcome
        assert len(stored(store)) == 2


def test_payload_with_a_byte_order_mark_is_stored():
    with Store() as store:
        ok(store.run(*PUBLISH, store.write("payload.json", windows('{"pedido": "ç"}\n'))))
        assert stored(store) == [{"pedido": "ç"}]


def assert_encoding_is_refused(outcome):
    said = outcome.out + outcome.err
    assert outcome.status != 0 and "save the file as UTF-8" in said and "FILE_ENCODING" in said, outcome


def test_every_reader_refuses_other_encodings_and_changes_nothing():
    line = json.dumps(request("Maceió"), ensure_ascii=False) + "\n"
    with Store() as store:
        ok(store.run("registry", "apply", store.write("t.yaml", type_yaml("a.hashed", "hash"))))
        ok(store.run("outbox", "install"))
        ok(store.run("outbox", "route", "a.*", "erp"))
        readers = ((line, "publish", "--ndjson", "file"), ('{"pedido": "ç"}', *PUBLISH, "file"), (type_yaml("a.refused"), "registry", "apply", "file"),
                   ('{"title": "ç"}', "schema", "validate", "--schema", "file", store.write("empty.json", "{}")),
                   (line, "schema", "validate", "--schema", "empty.json", "--jsonl", "file"),
                   ("# ação\nstore: sqlite:other.db\n", "init", "--config", "file"), ("# ação\n" + FOREIGN_MAPPING, "outbox", "import", "file"),
                   ("# ação\n" + KEYRING, "keyring", "add", "file", "--kid", "k2"), ("# ação\n", "token", "issue", "file"),
                   ("# ação\n" + KEYRING, "publish", "--type", "a.hashed", "--origin", "x", "--keyring", "file:file", store.write("id.json", '{"id":"7"}')),
                   ("whsec_ç", "worker", "run", "--destination", "erp", "--once", "--webhook", "http://127.0.0.1:9/", "--secret-file", "file"))
        for encoding in OTHER_ENCODINGS:
            for text, *words in readers:
                os.chmod(store.write("file", text.encode(encoding)), 0o600)
                assert_encoding_is_refused(store.run(*words))
                assert (store.path / "file").read_bytes() == text.encode(encoding)
            assert_encoding_is_refused(store.run("publish", "--ndjson", stdin=(json.dumps(request("a")) + "\n" + line).encode(encoding)))
        assert stored(store) == [] and "a.refused" not in store.run("registry", "list").out and not (store.path / "other.db").exists()


def test_a_configuration_in_another_encoding_is_refused_also_if_it_is_not_named():
    with Store() as store:
        store.write("trilha.yaml", "keyring: file:keys\n".encode("utf-16"))
        assert_encoding_is_refused(store.run(*PUBLISH, "--store", "sqlite:trilha.db", stdin='{"pedido": "1"}'))
        (store.path / "trilha.yaml").unlink()
        assert stored(store) == []


def test_a_configuration_in_another_encoding_is_refused_by_commands_that_can_do_without_one():
    own_store, retry = ("--store", "sqlite:trilha.db"), ("retry", "--destination", "erp", "--code", "X", "--reason", "r")
    with Store() as store:
        ok(store.run("outbox", "install"))
        store.write("trilha.yaml", "kafka: {brokers: ['127.0.0.1:9']}\n".encode("utf-16"))
        for named in ((), ("--config", "trilha.yaml")):
            for command in (("kafka", "topics"), ("kafka", "lag", *own_store), (*retry, *own_store)):
                assert_encoding_is_refused(store.run(*command, *named))
        (store.path / "trilha.yaml").unlink()


def test_a_long_file_whose_last_line_is_not_utf8_publishes_nothing():
    with Store() as store:
        text = (json.dumps(request("a")) + "\n") * 3000 + json.dumps(request("Maceió"), ensure_ascii=False)
        outcome = store.run("publish", "--ndjson", store.write("requests", text.encode("cp1252")))
        assert_encoding_is_refused(outcome)
        assert "line 3001" in outcome.err and stored(store) == [], outcome


def test_several_values_given_as_one_point_to_the_flag():
    with Store() as store:
        for text in (NDJSON, PRETTY, json.dumps(TWO)):
            outcome = store.run(*PUBLISH, stdin=text)
            assert outcome.status == 3 and "--ndjson" in outcome.err, outcome
        assert "--ndjson" not in store.run(*PUBLISH, stdin='{"pedido": 1}').err
        assert "--jsonl" in store.run("schema", "validate", "--schema", store.write("any.json", "{}"), "-", stdin=NDJSON).err


def test_output_of_a_replay_is_recognised():
    with Store() as store:
        ok(store.publish({"pedido": "1"}))
        outcome = store.run("publish", "--ndjson", stdin=store.run("events", "replay").out)
        assert outcome.status == 1 and "sequence_number" in outcome.out and "events replay" in outcome.out, outcome


def test_every_yaml_document_is_registered_and_a_fault_names_its_document():
    with Store() as store:
        text = "---\n" + type_yaml("a.one") + "---\n# nothing here\n---\n" + type_yaml("a.two") + "---\n"
        assert ok(store.run("registry", "apply", store.write("both.yaml", windows(text)))).out == "a.one@1.0.0: added\na.two@1.0.0: added\n"
        assert ok(store.run("registry", "apply", "-", stdin=text)).out.count(": unchanged") == 2
        outcome = store.run("registry", "apply", store.write("bad.yaml", type_yaml("a.three") + "---\ntipo: a.four\n"))
        assert outcome.status == 3 and 'document at line 8: "versao" is missing' in outcome.err, outcome
        assert "a.three" not in store.run("registry", "list").out


def test_every_file_of_a_folder_is_registered_or_named():
    with Store() as store:
        store.write("types/ONE.YAML", type_yaml("a.one"))
        store.write("types/two.Yml", type_yaml("a.two"))
        store.write("types/three.yaml.txt", type_yaml("a.three"))
        store.write("types/.four.yaml", type_yaml("a.four"))
        outcome = ok(store.run("registry", "apply", "types"))
        assert outcome.out == "a.one@1.0.0: added\na.two@1.0.0: added\n", outcome
        assert "skipped types/three.yaml.txt" in outcome.err and "skipped types/.four.yaml" in outcome.err, outcome
        (store.path / "types/gone.yaml").symlink_to("nowhere")
        outcome = store.run("registry", "apply", "types")
        assert outcome.status == 1 and "types/gone.yaml" in outcome.err, outcome


def mount(folder, volume, name, content):
    """One file of a Kubernetes volume. Returns the real file."""
    real = folder.write(f"{volume}/..2026_06_15/{name}", content)
    (folder.path / volume / "..data").symlink_to("..2026_06_15")
    (folder.path / volume / name).symlink_to(f"..data/{name}")
    return real


def test_mounted_folder_of_types_is_read_once():
    with Store() as store:
        mount(store, "types", "one.yaml", type_yaml("a.one"))
        assert ok(store.run("registry", "apply", "types")).out == "a.one@1.0.0: added\n"


def test_short_version_and_bare_schema_are_shown_the_right_form():
    with Store() as store:
        for version in ("1.0", '"1.0"'):
            outcome = store.run("registry", "apply", store.write("t.yaml", type_yaml("a.b").replace("1.0.0", version)))
            assert outcome.status == 3 and "1.0.0" in outcome.out + outcome.err, outcome
        outcome = store.run("registry", "apply", store.write("t.json", '{"title": "T", "type": "object", "properties": {}}'))
        assert outcome.status == 3 and 'under "schema"' in outcome.err, outcome


def test_yaml_copied_from_a_web_page_is_refused_with_the_cause():
    with Folder() as folder:
        for text, cause in ((f"```yaml\n{type_yaml('a.b')}```\n", "Markdown code fence"), (type_yaml("a.b").replace(" ", "\u00a0", 1), "no-break space")):
            outcome = folder.run("registry", "apply", folder.write("t.yaml", text))
            assert outcome.status == 3 and "line 1" in outcome.err and cause in outcome.err, outcome


def test_schema_validate_reads_every_form():
    with Folder() as folder:
        schema = folder.write("S.YAML", windows("required: [id]\n"))
        for name, content, lines in (("a.NDJSON", windows('{"id":1}\n{}\n'), [1, 2]), ("b.jsonl", '[\n{"id":1},\n{}\n]', [2, 3]),
                                     ("c.jsonl", '{\n"id":1\n}\n{\n}', [1, 4]), ("d.YML", "id: 1\n---\nx: 1\n", [1, 3])):
            results = parsed(folder.run("schema", "validate", "--json", "--schema", schema, folder.write(name, content)).out)
            assert [(r["line"], r["valid"]) for r in results] == list(zip(lines, (True, False), strict=True)), (name, results)


def test_keyring_saved_on_windows_gives_the_same_tokens_and_can_be_extended():
    with Store() as store:
        ok(store.run("registry", "apply", store.write("t.yaml", type_yaml("a.b", "hash"))))
        for content in (KEYRING, windows(KEYRING)):
            os.chmod(store.write("keyring", content), 0o600)
            ok(store.run("publish", "--type", "a.b", "--origin", "x", "--keyring", "file:keyring", stdin='{"id":"7"}'))
        first, *others = stored(store)
        assert first != {"id": "7"} and others == [first]
        assert [k["kid"] for k in parsed(store.run("keyring", "list", "keyring", "--json").out)] == ["k1"]
        ok(store.run("keyring", "add", "keyring", "--kid", "k2"))
        assert (store.path / "keyring").read_text().splitlines()[0] == KEYRING.strip()


def test_private_key_and_webhook_secret_saved_on_windows_are_read():
    with Folder() as folder:
        ok(folder.run("init"))
        ok(folder.run("token", "issue", "dev.pem"))
        folder.write("dev.pem", windows((folder.path / "dev.pem").read_text()))
        assert ok(folder.run("token", "issue", "dev.pem")).out.count(".") == 2
        ok(folder.run("outbox", "install"))
        ok(folder.run("outbox", "route", "a.*", "erp"))
        os.chmod(folder.write("secret", windows("whsec_" + KEYRING[3:])), 0o600)
        ok(folder.run("worker", "run", "--destination", "erp", "--once", "--webhook", "http://127.0.0.1:9/", "--secret-file", "secret"))


@tap.only_if(os.geteuid() == 0)  # only root can make root's files
def test_secret_that_root_mounts_for_the_group_is_read_by_an_unprivileged_process():
    group = 2000
    with Folder() as folder:
        real = mount(folder, "secrets", "keyring", KEYRING)
        for path in (folder.path, folder.path / "secrets", os.path.dirname(real)):
            os.chmod(path, 0o755)
        program = shutil.copy(PROGRAM, folder.path)  # the build folder may be closed to other users
        os.chmod(program, 0o755)

        def keys(owner, mode):
            os.chown(real, owner, group)
            os.chmod(real, mode)
            return subprocess.run([program, "keyring", "list", "secrets/keyring"], cwd=folder.path, env=environment(), user=1000,
                                  group=1000, extra_groups=[group], capture_output=True, text=True, timeout=TIMEOUT_S, check=False)

        assert "KEYRING_MODE" in keys(1000, 0o440).stderr and "KEYRING_MODE" in keys(0, 0o444).stderr
        assert keys(0, 0o440).stdout.startswith("k1")
        ok(folder.run("keyring", "add", real, "--kid", "k2"))
        assert (os.stat(real).st_gid, os.stat(real).st_mode & 0o777) == (group, 0o440)


def test_correction_saved_on_windows_is_what_the_destination_gets():
    with Producer() as producer:
        worker = ("worker", "run", "--store", "sqlite:billing.db", "--schema", "billing", "--destination", "log", "--once")
        producer.say("billing")
        ok(producer.run(*worker, "--exec", "sh", "-c", "exit 65"))
        message = parsed(producer.outbox("billing", "lanes", "--json").out)[0]["message_id"]
        ok(producer.outbox("billing", "correct", message, producer.write("new.json", windows('{"city": "Belém"}\n')), "--reason", "x"))
        assert [sent["payload"] for sent in parsed(producer.run(*worker, "--stdout").out)] == [{"city": "Belém"}]


def test_name_in_a_mapping_that_does_not_fit_is_shown_what_is_allowed():
    with Producer() as producer:
        outcome = producer.outbox("billing", "import", producer.write("old.yaml", FOREIGN_MAPPING.replace("old-outbox", "Old Outbox")))
        assert outcome.status == 3 and "/name" in outcome.err and "lower-case letters" in outcome.err, outcome


def imported(folder, store, execute, column, values, condition):
    """How many of three rows the condition selects: one has the first of `values`, one the second, one NULL."""
    execute("DROP TABLE IF EXISTS old_outbox")
    execute(f"CREATE TABLE old_outbox (id integer PRIMARY KEY, entity text, kind text, body text, sent {column})")
    for number, value in enumerate((*values, "NULL")):
        execute(f"INSERT INTO old_outbox VALUES ({number}, 'k', 'nota.emitida', '{{}}', {value})")
    folder.write("old.yaml", windows(FOREIGN_MAPPING.replace("status: pending", f"sent: {condition}")))
    return parsed(ok(folder.run("outbox", "import", "old.yaml", "--json", *store)).out)[0]["total"]


def check_boolean_conditions(folder, url, execute):
    store = ("--store", url, "--schema", "billing")
    ok(folder.run("outbox", "install", *store))
    ok(folder.run("outbox", "route", "nota.*", "erp", *store))
    ok(folder.run("outbox", "hold", "nota.*", "--holder", "old-relay", "--reason", "x", *store))
    for column, values, condition, count in (("boolean", ("false", "false"), "false", 2), ("boolean", ("true", "false"), "true", 1),
                                             ("boolean", ("true", "false"), "0", 1), ("smallint", ("0", "2"), "false", 1),
                                             ("text", ("'f'", "'t'"), "false", 1), ("smallint", ("0", "1"), "null", 1)):
        assert imported(folder, store, execute, column, values, condition) == count, (column, values, condition)


def test_boolean_condition_of_an_import_matches_on_sqlite():
    with Folder() as folder:
        db = sqlite3.connect(folder.path / "app.db", isolation_level=None)
        check_boolean_conditions(folder, "sqlite:app.db", db.execute)
        db.close()


def test_boolean_condition_of_an_import_matches_on_postgresql():
    with Folder() as folder, Database() as database:
        check_boolean_conditions(folder, database.url, lambda sql: postgres.query(database.url, sql))


def test_keys_with_carriage_returns_as_line_ends_are_read():
    with Folder() as folder:
        ok(folder.run("init"))
        ok(folder.run("token", "issue", "dev.pem"))
        folder.write("dev.pem", (folder.path / "dev.pem").read_bytes().replace(b"\n", b"\r"))
        assert ok(folder.run("token", "issue", "dev.pem")).out.count(".") == 2


def test_carriage_return_between_records_is_found_at_the_end_of_a_read_and_inside_a_record_is_white_space():
    first = json.dumps(request("a")).replace(", ", ",\r")
    padded = first[:-1].ljust(65536 - 2) + "}\r"  # the program reads 64 KiB at a time
    with Store() as store:
        ok(store.run("publish", "--ndjson", store.write("requests", (padded + json.dumps(request("b")) + "\r").encode())))
        assert stored(store) == [{"pedido": "a"}, {"pedido": "b"}]


tap.run(globals())
