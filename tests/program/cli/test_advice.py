"""test_advice.py PROGRAM LIBRARY: printed commands run as printed, or say what to set."""
import contextlib
import ctypes
import functools
import json
import re
import shlex
import subprocess
import sys

from known_ids import IDS, KIND, enqueue, ok, scene
from support import postgres_store, tap
from support.program import PROGRAM, ROOT, TIMEOUT_S, Folder, environment, run
from support.stores import parsed

ERROR = "SMTP_HOST is not set"
LAUNCHER = "./launch trilha"


@contextlib.contextmanager
def failing(exit_status, messages=1):
    """Messages that failed once, in one of two outboxes that no default setting leads to."""
    with scene() as store:
        ok(store, "outbox", "install")
        ok(store, "outbox", "install", "--store", store.source, "--schema", "other")
        for destination in ("erp", "mail", "sms"):  # without workers, their findings alone would fill the screen
            ok(store, "outbox", "route", "*", destination)
        for number in range(messages):
            enqueue(store, IDS[number], str(number))
        (store.path / "trilha.yaml").rename(store.path / "my site.yaml")
        store.run("worker", "run", "-d", "erp", "--once", "--store", store.source, "--schema", "billing",
                  "--exec", "sh", "-c", f"echo {ERROR} >&2; exit {exit_status}")
        store.write("launch", f"#!/bin/sh\nshift; TRILHA_COMMAND='{LAUNCHER}' exec {shlex.quote(PROGRAM)} \"$@\"\n")
        (store.path / "launch").chmod(0o755)
        yield store


def shell(store, command, succeeds=True, **variables):
    done = subprocess.run(["sh", "-c", command], cwd=store.path, env=environment(**variables), text=True,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=TIMEOUT_S, check=False)
    assert succeeds in (None, done.returncode == 0), (command, done.stdout)
    return done.stdout


def commands_in(text):
    return [quoted or line for quoted, line in re.findall(r"`([^`\n]*trilha [^`]*)`|^ +\$ (.*trilha .*)", text, re.MULTILINE)]


def follow(store, text, word, succeeds=True):
    """Runs the printed command that has this word, with only the variable that the text asks for."""
    command, *_ = [each for each in commands_in(text) if word in each] or [None]
    assert command and "\n" not in command, text
    asked = re.search(r"(set|defina)\s+TRILHA_STORE", text)
    return shell(store, command, succeeds, **({"TRILHA_STORE": store.source} if asked else {}))


def deliver(store):
    return ok(store, "worker", "run", "-d", "erp", "--once", "--stdout", "--store", store.source, "--schema", "billing")


def test_status_leads_to_the_error_and_the_retry_of_a_failed_or_dead_message():
    for exit_status in (1, 65):
        with failing(exit_status) as store:
            for where in ("--config 'my site.yaml'", f"--store {shlex.quote(store.source)}"):
                for language in ("pt_BR.UTF-8", "C.UTF-8"):
                    report = shell(store, f"{LAUNCHER} status {where}", LC_ALL=language)
                    assert ERROR not in report and all(LAUNCHER in each for each in commands_in(report)), report
                    assert ERROR in follow(store, report, "--errors")
                assert IDS[0] in follow(store, report, "doctor", succeeds=False)
            follow(store, report, f"retry {IDS[0]}")
            assert IDS[0] in deliver(store)


def test_findings_and_refusals_lead_to_one_command_that_retries():
    for where in ("--config 'my site.yaml'", "--store {}"):
        with failing(65, messages=3) as store:
            where = where.format(shlex.quote(store.source))
            outbox = where if "--config" in where else where + " --schema billing"
            refusal = shell(store, f"{LAUNCHER} outbox resend {IDS[0]} -d erp -r lost --yes {outbox}", succeeds=False)
            assert "trilha retry" in refusal and "outbox retry" not in refusal, refusal
            story = shell(store, f"{LAUNCHER} outbox show {IDS[1]} --story {outbox}")
            retry, = (each for each in commands_in(story) if f"trilha retry {IDS[1]}" in each)
            shell(store, retry, TRILHA_STORE=store.source)
            follow(store, shell(store, f"{LAUNCHER} doctor {where}", succeeds=False), "trilha retry --reason")
            assert len(parsed(deliver(store))) == 3


def test_a_hosts_retry_of_a_destination_names_its_outbox():
    with failing(65, messages=2) as store:
        for host, program in (("node", "npx trilha"), ("dotnet", "dotnet trilha")):
            text = completed("`trilha retry --destination erp --code COMMAND_REFUSED`", host, "billing")
            assert program in text and IDS[1] in follow(store, text.replace(program, LAUNCHER), "retry"), text


def test_two_commands_read_the_error_with_an_audit_row_and_end_the_backoff():
    with failing(1) as store:
        assert ERROR in ok(store, "status", "--errors", "--store", store.source)
        ok(store, "retry", IDS[0], "--store", store.source)
        trail = ok(store, "audit", "list", "--outboxes", "--json", "--config", "my site.yaml")
        assert "status --errors" in trail and "backoff ended" in trail and ERROR not in trail, trail
        assert IDS[0] in deliver(store)
        refusal = shell(store, f"{LAUNCHER} retry {IDS[0]} --store {shlex.quote(store.source)}", succeeds=False)
        follow(store, refusal, "resend")
        assert IDS[0] in deliver(store)


def test_lists_hints_and_errors_print_commands_that_run():
    with failing(1, messages=2) as store:
        for where in ("--config 'my site.yaml'", f"--store {shlex.quote(store.source)} --schema billing"):
            for words in ("outbox lanes", "outbox lanes --wide", f"outbox show {IDS[0]}"):
                assert ERROR in follow(store, shell(store, f"{LAUNCHER} {words} {where}"), "--errors")
            assert "erp" in follow(store, shell(store, f"{LAUNCHER} outbox show {IDS[2]} {where}", succeeds=False), "lanes")
            assert f"usage: {LAUNCHER}" in follow(store, shell(store, f"{LAUNCHER} outbox show {where}", succeeds=False), "--help")
        follow(store, shell(store, f"{LAUNCHER} status --config 'my site.yaml'"), "probe")
        assert len(parsed(deliver(store))) == 2
        store.write("new.yaml", f"sources: [{{name: new, store: '{store.source}', schema: fresh}}]\n")
        for where in ("--config new.yaml", f"--store {shlex.quote(store.source)} --schema third"):
            follow(store, shell(store, f"{LAUNCHER} outbox lanes {where}", succeeds=False), "install")
            shell(store, f"{LAUNCHER} outbox lanes {where}")


@tap.only_if(KIND == "postgresql")
def test_a_password_is_never_printed_and_its_variable_is_asked_for():
    with failing(65) as store:
        store.source += ("&" if "?" in store.source else "?") + "sslpassword=hunter2"
        for words in ("status", "doctor", "outbox lanes --schema billing"):
            command = f"{LAUNCHER} {words} --store {shlex.quote(store.source)}"
            report = shell(store, command, succeeds=None)
            assert "hunter2" not in report and ERROR in follow(store, report, "--errors"), report
            assert "set TRILHA_STORE" not in shell(store, command, succeeds=None, TRILHA_STORE=store.source)
        assert "set TRILHA_STORE" in shell(store, commands_in(report)[0], succeeds=False)


@tap.only_if(KIND == "sqlite")
def test_a_worker_that_starts_before_its_outbox_without_a_prefix_leaves_the_only_other_alone():
    with scene() as store:
        ok(store, "outbox", "install")
        ok(store, "outbox", "route", "*", "erp")
        enqueue(store, IDS[0], "1")
        for words in ("worker run -d erp --once --stdout", "purge run --messages 90d --retry 7d --restore 7d --reason nightly"):
            refused = store.run(*words.split(), "--store", store.source)
            assert refused.status != 0 and "pass --schema billing" in refused.err, refused
        assert IDS[0] in deliver(store)


def test_advice_names_the_outbox_that_was_chosen_as_the_only_one():
    with scene() as store:
        ok(store, "outbox", "install")
        assert "outbox lanes --schema billing" in store.run("outbox", "show", IDS[0], "--store", store.source).err


def test_a_finding_names_the_type_and_the_aggregate_in_both_languages():
    with failing(65) as store:
        for language, words in (("C", ("`invoice.issued` for invoice/0 (acme) failed once.", "PENDING SENDING RETRYING HELD DEAD")),
                                ("pt_BR.UTF-8", ("`invoice.issued` de invoice/0 (acme) falhou uma vez.", "PENDENTES ENVIANDO REPETINDO"))):
            report = " ".join(store.run("status", "--store", store.source, LC_ALL=language).out.split())
            assert all(each in report for each in words) and not re.search("lane|faixa", report), report


def test_the_log_names_a_dead_letter_but_no_key_that_could_be_personal_and_its_command_retries():
    for key, logged in (("4711", "4711"), (IDS[2], IDS[2]), ("ana@example.org", "***"), ("52998224725", "***")):
        with failing(65, messages=0) as store:
            enqueue(store, IDS[0], key)
            log = shell(store, f"{LAUNCHER} worker run -d erp --once --verbose --config 'my site.yaml' --exec sh -c 'exit 65'")
            assert f"invoice.issued for invoice/{logged} is a dead letter at erp" in log and (key in log) == (key == logged), log
            follow(store, log, "retry")
            assert IDS[0] in deliver(store)


def test_an_outage_without_tenants_is_logged_once_and_names_no_tenant():
    with failing(75, messages=0) as store:
        for number in range(9):
            enqueue(store, IDS[0][:-1] + str(number), str(number), tenant="default")
        worker = f"{LAUNCHER} worker run -d erp --config 'my site.yaml'"
        log = shell(store, f"{worker} --once --exec sh -c 'exit 75'")
        # Without a worker, that would be the lanes' first reason.
        shell(store, f"{worker} --exec sh -c 'exit 75' </dev/null >/dev/null 2>&1 & echo $! > worker.pid")
        try:
            shell(store, f"until {LAUNCHER} worker list --config 'my site.yaml' | grep -q erp; do sleep 0.1; done")
            report = " ".join(follow(store, log, "status").split())
        finally:
            shell(store, "kill $(cat worker.pid)")
        assert log.count("erp keeps failing") == 1 and "9 messages wait until erp works again" in report, log + report
        assert not re.search("tenant|default", log + report), log + report


# --- a user of the outbox alone ---

LAUNCHERS = [{"TRILHA_COMMAND": command, "LC_ALL": language} for command in ("trilha", "dotnet trilha", "npx trilha") for language in ("C", "pt_BR.UTF-8")]
MISLEADING = re.compile("trilha init|WithAudit|Nothing is stuck|Nada está travado")


@contextlib.contextmanager
def application():
    """A folder, and a database to which no migration was applied."""
    with Folder() as folder, contextlib.ExitStack() as stack:
        folder.source = stack.enter_context(postgres_store.Database()).url if KIND == "postgresql" else "sqlite:app.db"
        folder.write("app.db", "")
        yield folder


def answers(folder, commands, *where):
    for command in commands:
        for variables in LAUNCHERS:
            done = folder.run(*command.split(), *where, **variables)
            assert not MISLEADING.search(done.out + done.err), done
            yield done.out + done.err


def add_dead_letter(folder):
    where = ("--store", folder.source, "--schema", "billing")
    ok(folder, "outbox", "install", *where)
    ok(folder, "outbox", "route", "*", "erp", *where)
    enqueue(folder, IDS[0], "4711")
    ok(folder, "worker", "run", "-d", "erp", "--once", *where, "--exec", "sh", "-c", "exit 65")


@tap.only_if(KIND == "sqlite")
def test_without_a_store_the_advice_leads_to_the_applications_database():
    with application() as folder:
        add_dead_letter(folder)
        for said in answers(folder, ("status", "doctor", "status --json", "dlq list", "outbox lanes", "console", f"retry {IDS[0]}")):
            assert "--store sqlite:app.db" in said and "outbox install" not in said, said
        assert "invoice/4711" in follow(folder, folder.run("status", TRILHA_COMMAND=PROGRAM).out, "status")
        assert not (folder.path / "trilha.db").exists()
        for words in (("init",), ("outbox", "install")):
            ok(folder, *words)
            assert all("trilha.db" in said for said in answers(folder, ("status",)))


def test_after_a_forgotten_migration_the_advice_is_to_apply_it():
    with application() as folder:
        for said in answers(folder, ("status", "doctor", "status --json", "dlq list", "console"), "--store", folder.source):
            assert re.search("has no outbox|não tem outbox", said), said
        for words in ("status", "outbox lanes --schema billing"):
            done = folder.run(*words.split(), "--store", folder.source, TRILHA_COMMAND="dotnet trilha")
            assert "dotnet ef" in done.out + done.err and "outbox install" not in done.out + done.err, done


def test_the_logs_commands_lead_to_the_dead_letters_of_the_outbox():
    with application() as folder:
        add_dead_letter(folder)
        for said in answers(folder, ("dlq list", "dlq stats", "events list", "consumers list", "registry list"), "--store", folder.source):
            assert "trilha status" in said and "STORE_NOT_INITIALIZED" in said, said
        assert "invoice/4711" in follow(folder, folder.run("dlq", "list", "--store", folder.source, TRILHA_COMMAND=PROGRAM).err, "status")


# --- every command of the sources ---

def completed(text, host="node", schema="shop"):
    library, result = ctypes.CDLL(sys.argv[2]), ctypes.c_char_p()
    arguments = json.dumps({"text": text, "host": host, "schema": schema}).encode()
    assert library.trilha_async_call(None, b"completeAdvice", arguments, None, None, ctypes.byref(result), None) == 0
    return json.loads(result.value)["text"]


@functools.cache
def options_of_subcommands():
    names = re.findall(r"^  X\((\w+)\)", (ROOT / "src/program/cli/core/verbs.c").read_text(), re.MULTILINE)
    titles = [name.replace("_", " ", 1).replace("_", "-") for name in names]
    return {title: set(re.findall(r"^  (?:-., | {4})(--[a-z-]+)", run(*title.split(), "--help").out, re.MULTILINE)) for title in titles}


@functools.cache
def texts_of_sources():
    """The string literals of the C sources, with adjacent ones joined."""
    sources = (path.read_text() for path in (ROOT / "src").rglob("*.[ch]") if path.name != "advice.c")
    joined = (re.sub(r'"[ \\]*\n\s*"', "", re.sub(r"(?s)/\* .*?\*/", "", source)) for source in sources)
    return "\n".join(text for source in joined for text in re.findall(r'"((?:[^"\\\n]|\\.)*)"', source))


def quoted_commands():
    return {words for _, words in re.findall(r"([`'])trilha ([a-z].*?)\1", texts_of_sources())}


@tap.only_if(KIND == "sqlite")
def test_every_quoted_command_for_repairs_runs_or_names_what_is_missing():
    with failing(65) as store:
        for words in sorted(quoted_commands()):
            if not re.match(r"(outbox|inbox|worker|service|dlq|consumers|retry|status|doctor)\b", words):
                continue
            filled = re.sub(r"NUMBER|%lld", "1", re.sub(r"\b(%s)+", "", words)).replace("TIME", "1h")
            filled = filled.replace(" --store URL", "")  # here, the other database is this one
            text = completed(f"`trilha {re.sub(r'%[.*]*s', 'erp', filled)}`", schema="billing")
            output = follow(store, text.replace("npx trilha", LAUNCHER), "trilha", succeeds=None)
            assert "--help" not in output or re.search("is required|missing argument|: give |name what|name one message", output), (words, output)
            assert "STORE_URL" not in output and "OUTBOX_NOT_INSTALLED" not in output, (words, output)


@tap.only_if(KIND == "sqlite")
def test_every_subcommand_gets_the_location_that_it_takes():
    for title, options in options_of_subcommands().items():
        added = set(re.findall(r"--[a-z]+", completed(f"`trilha {title}`")))
        assert added <= options and ("--store" in added) == ("--store" in options), (title, added)
        assert completed(f"`trilha {title}`").startswith("`npx "), title


@tap.only_if(KIND == "sqlite")
def test_every_quoted_command_of_the_sources_has_a_known_subcommand_and_options():
    known = options_of_subcommands()
    quoted = quoted_commands()
    assert len(quoted) > 100
    for words in quoted - {title.split()[0] for title in known}:
        title = max((each for each in known if re.match(rf"{each}\b", words)), key=len, default=None)
        assert title and set(re.findall(r"--[a-z-]+", words)) <= known[title], words
    assert not re.findall(r"(?:run|execute|rode):? trilha .*", texts_of_sources()), "a command without quotes is not completed"


@tap.only_if(KIND == "sqlite")
def test_a_host_reads_its_own_options():
    for phrase, node, dotnet in (("max_in_flight allows", "maxInFlight", "MaxConcurrency"),
                                 ("add --allow-old (allow_old in the API)", "allowOld", "allowOld"),
                                 ("erasure_ledger in trilha.yaml", "TRILHA_ERASURE_LEDGER", "TRILHA_ERASURE_LEDGER")):
        assert phrase in texts_of_sources() and node in completed(phrase) and dotnet in completed(phrase, "dotnet"), phrase
    once = completed("run `trilha worker run --exec cat`, it's 'trilha help' or `trilha")
    assert once.startswith('run `npx trilha worker run --schema shop --store "$TRILHA_STORE" --exec cat` (set TRILHA_STORE'), once
    assert once.endswith("it's `npx trilha help` or `trilha") and completed(once) == once, once


@tap.only_if(KIND == "sqlite")
def test_every_phrase_that_a_host_replaces_is_still_in_a_text():
    table = (ROOT / "src/api/doctor/advice.c").read_text().split("OPTIONS[] = {")[1].split("};")[0]
    phrases = re.findall(r'\{"(.*?)",', table)
    texts = texts_of_sources() + "".join(path.read_text() for path in (ROOT / "sql").rglob("*.sql"))
    assert phrases and not (gone := [each for each in phrases if each.removeprefix("sources[].") not in texts]), gone


@tap.only_if(KIND == "sqlite")
def test_a_command_for_another_database_does_not_get_this_one():
    commands = re.findall(r"(`trilha [^`\n]*`) (?:there|lá|on (?:a|that|the) )", texts_of_sources())
    assert len(commands) > 5 and not (wrong := [each for each in commands if "TRILHA_STORE" in completed(each)]), wrong


@tap.only_if(KIND == "sqlite")
def test_the_portuguese_noun_in_a_users_text_is_no_command():
    for text in ("curso 'trilha de dados' não existe", "tenant `trilha sonora`", "'trilha logística'", "'trilha '"):
        assert completed(text) == text


if __name__ == "__main__":
    tap.run(globals())
