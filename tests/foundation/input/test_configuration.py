# input: one configuration for all commands.
from samples import ok, type_yaml, windows
from support import tap
from support.program import Folder
from support.stores import parsed


def databases(folder):
    return sorted(path.name for path in folder.path.glob("*.db"))


def settings(folder, **variables):
    return {s["setting"]: s["value"] for s in parsed(ok(folder.run("config", "show", "--json", **variables)).out)}


def test_store_comes_from_flag_then_environment_then_file_then_default():
    with Folder() as folder:
        folder.write("trilha.yaml", windows("store: sqlite:file.db\n---\n"))
        ok(folder.run("init", "--store", "sqlite:flag.db", TRILHA_STORE="sqlite:variable.db"))
        assert databases(folder) == ["flag.db"]
        ok(folder.run("init", TRILHA_STORE="sqlite:variable.db"))
        assert databases(folder) == ["flag.db", "variable.db"]
        for words in (("init",), ("events", "list"), ("outbox", "install"), ("outbox", "status")):
            ok(folder.run(*words))
        ok(folder.run("init", TRILHA_CONFIG=folder.write("other.yaml", "store: sqlite:other.db\n")))
        assert databases(folder) == ["file.db", "flag.db", "other.db", "variable.db"]
        ok(folder.run("init", TRILHA_CONFIG=folder.write("other.yaml", "---\n# store: sqlite:other.db\n")))
        assert "trilha.db" in databases(folder)
        assert "not the trilha.db in this folder" in ok(folder.run("events", "list")).err


def test_a_file_with_a_similar_name_gets_a_warning_unless_a_configuration_is_read():
    for name in ("trilha.yml", "TRILHA.YAML"):
        with Folder() as folder:
            folder.write(name, "store: sqlite:file.db\n")
            assert f"{name} is not read" in ok(folder.run("init")).err
            assert "is not read" not in ok(folder.run("init", TRILHA_CONFIG=name)).err
            assert databases(folder) == ["file.db", "trilha.db"]


def test_keyring_comes_from_the_file_unless_the_environment_names_one():
    with Folder() as folder:
        ok(folder.run("init"))
        ok(folder.run("registry", "apply", folder.write("t.yaml", type_yaml("a.b", "hash"))))
        folder.write("trilha.yaml", "keyring: file:a.keys\n")
        for name in ("a.keys", "b.keys"):
            ok(folder.run("keyring", "add", name))

        def token(**variables):
            ok(folder.run("publish", "--type", "a.b", "--origin", "x", "--json", stdin='{"id":"7"}', **variables))
            return parsed(folder.run("events", "replay").out)[-1]["payload"]["id"]

        assert token() == token(TRILHA_KEYRING="file:a.keys") != token(TRILHA_KEYRING="file:b.keys")


def test_variables_are_expanded_once_and_take_the_type_of_their_setting():
    with Folder() as folder:
        folder.write("trilha.yaml", "store: sqlite:${DIR}/${NAME:-log}.db\nserve:\n  api:\n    port: ${PORT}\n    allow: ${NETWORKS}\n"
                                    "  access:\n    issuer: $${DIR} $DIR ${ ${1} ${TEXT}\n  alerts:\n    command: [sh, -c, 'echo ${LATER}']\n")
        shown = settings(folder, DIR="/data", PORT="8123", NETWORKS="10.0.0.0/8, ::1", TEXT='"${DIR}": #')
        assert (shown["store"], shown["serve.api.port"], shown["serve.api.allow"]) == ("sqlite:/data/log.db", "8123", "10.0.0.0/8,::1")
        assert shown["serve.access.issuer"] == '${DIR} $DIR ${ ${1} "${DIR}": #' and shown["serve.alerts.command"] == "sh,-c,echo ${LATER}"
        outcome = folder.run("config", "check", DIR="/data", PORT="http", NETWORKS="::1", TEXT="x")
        assert outcome.status == 3 and "trilha.yaml:4:11" in outcome.err and "/serve/api/port" in outcome.err, outcome


def test_unset_variable_stops_only_the_commands_that_need_it():
    with Folder() as folder:
        folder.write("trilha.yaml", "store: ${DATABASE_URL}\n")
        for words, variables in ((("config", "check"), {}), (("init",), {}), (("init",), {"DATABASE_URL": ""})):
            outcome = folder.run(*words, **variables)
            assert outcome.status == 3 and "trilha.yaml:1:8" in outcome.err and "DATABASE_URL, which is not set" in outcome.err, outcome
        assert databases(folder) == []
        ok(folder.run("keyring", "add", "keys"))
        ok(folder.run("config", "check", "--store", "sqlite:a.db"))
        ok(folder.run("init", TRILHA_STORE="sqlite:a.db"))
        folder.write("trilha.yaml", "store: sqlite:a.db\nserve:\n  api:\n    port: ${PORT}\n")
        assert ok(folder.run("events", "list")).err == ""


def test_worker_needs_the_variables_of_its_own_source_only():
    with Folder() as folder:
        folder.write("trilha.yaml", "store: ${LOG_URL}\nsources:\n  - name: a\n    store: ${A_URL}\n  - name: b\n    store: ${B_URL}\n")
        ok(folder.run("outbox", "install", "--store", "sqlite:a.db"))
        ok(folder.run("outbox", "route", "a.*", "erp", "--store", "sqlite:a.db"))
        worker = ("worker", "run", "--destination", "erp", "--once", "--stdout")
        ok(folder.run(*worker, "--source", "a", A_URL="sqlite:a.db"))
        outcome = folder.run(*worker, "--all-sources", A_URL="sqlite:a.db")
        assert outcome.status == 3 and "B_URL" in outcome.err and "LOG_URL" not in outcome.err, outcome


def test_faulty_file_never_leads_to_the_default_store():
    with Folder() as folder:
        for text, said in (("stor: sqlite:a.db\n", "/stor is not a known setting"), ("store: [\n", "trilha.yaml"), ("store: $DATABASE_URL\n", "${NAME}")):
            folder.write("trilha.yaml", text)
            outcome = folder.run("init")
            assert outcome.status == 3 and said in outcome.err.replace(": is", " is") and databases(folder) == [], outcome
        folder.write("trilha.yaml", "store: [\n")
        ok(folder.run("init", "--store", "sqlite:a.db"))
        assert "continuing without" in ok(folder.run("events", "list", "--store", "sqlite:a.db")).err


def test_a_file_of_another_program_with_the_default_name_stops_no_command():
    manifest = "apiVersion: v1\nkind: ConfigMap\ndata:\n  trilha.yaml: |\n    store: sqlite:/data/a.db\n---\nkind: Service\nspec: {}\nstatus: {}\n"
    with Folder() as folder:
        ok(folder.run("init"))
        for text in (manifest, "services:\n  trilha:\n    image: trilha\n", "kind: Pod\nname: {{ .Release.Name }}: [\n", type_yaml("a.b")):
            folder.write("trilha.yaml", windows(text))
            ok(folder.run("events", "list"))
            assert folder.run("events", "list", TRILHA_CONFIG="trilha.yaml").status == 3
        ok(folder.run("registry", "apply", "trilha.yaml"))
        ok(folder.run("publish", "--type", "a.b", "--origin", "x", stdin='{"id":"7"}'))
        for text in ("  Store: sqlite:a.db\n", '# x\nserve: {}\n"stroe": sqlite:a.db\n', '{"serve": {},\n  "stor": "sqlite:a.db"}\n'):
            folder.write("trilha.yaml", text)
            assert folder.run("events", "list").status == 3, text


def test_name_that_does_not_fit_is_shown_what_is_allowed():
    with Folder() as folder:
        outcome = folder.run("config", "check", "--config", folder.write("c.yaml", "sources:\n  - {name: Stock, store: 'sqlite:a.db'}\n"))
        assert outcome.status == 3 and "/sources/0/name" in outcome.err and "lower-case letters (a-z)" in outcome.err, outcome


tap.run(globals())
