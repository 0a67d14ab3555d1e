# windows: the program and the module os under Wine, below a home folder with a space and an accent.
"""tools/private-postgres run DIR -- tools/private-wine tools/test-python tests/windows/test_hazards.py BUILD_FOLDER"""
import contextlib
import functools
import json
import os
import pathlib
import pty
import select
import shutil
import signal
import socket
import sqlite3
import ssl
import subprocess
import sys
import threading
import tty
import uuid

import servers
from machine import DRIVE, VARIABLES, new_folder, windows_path
from support import tap
from support.receiver import Receiver

BUILD, PROGRAMS = pathlib.Path(sys.argv[1]).resolve(), new_folder("programas 日本")
TYPE = """tipo: order.placed
versao: 1.0.0
schema:
  type: object
  properties:
    note: {type: string, pattern: "^(?!x)(.)(?!\\\\1)", x-redacao: manter}
"""
REQUEST = json.dumps({"tipo": "order.placed", "origem": "shop", "payload": {"note": "ação"}}) + "\r\n"


class Project:
    def __init__(self, **variables):
        self.folder = new_folder("ação")
        self.variables = VARIABLES | variables

    @contextlib.contextmanager
    def start(self, *words, program="trilha", stream=subprocess.PIPE):
        with subprocess.Popen([os.environ["WINE"], windows_path(PROGRAMS / f"{program}.exe"), *words], cwd=self.folder, env=self.variables,
                              stdin=stream, stdout=stream, stderr=subprocess.STDOUT) as process:
            watchdog = threading.Timer(300, process.kill)
            watchdog.start()
            try:
                yield process
            finally:
                watchdog.cancel()
                process.kill()

    def run(self, *words, stdin="", fails=False, program="trilha"):
        with self.start(*words, program=program) as process:
            output = process.communicate(stdin.encode())[0].decode()
        assert (process.returncode != 0) == fails, (words, process.returncode, output)
        return output

    def write(self, name, text, encoding="utf-8-sig"):
        """As Notepad and PowerShell do."""
        (self.folder / name).parent.mkdir(exist_ok=True)
        (self.folder / name).write_text(text, encoding=encoding, newline="\r\n")

    def init(self):
        self.write("tipos/pedido é.yaml", TYPE)
        self.run("init")
        self.run("registry", "apply", ".\\tipos\\")
        return self

    def sql(self, statement):
        """Only while no Windows process has the file open."""
        with contextlib.closing(sqlite3.connect(self.folder / "trilha.db")) as database, database:
            return database.execute(statement).fetchall()

    def enqueue(self, destination):
        self.run("outbox", "install")
        self.run("outbox", "route", "order.*", destination)
        self.sql("INSERT INTO outbox_enqueue (tenant_id, aggregate_type, aggregate_key, message_type, version, payload, origin, correlation_id) "
                 f"""VALUES ('acme', 'order', '1', 'order.placed', '1.0.0', '{{"note": "ação"}}', 'shop', '{uuid.uuid4()}')""")


def test_the_self_test_passes_and_leaves_nothing():
    project = Project()
    findings = list(map(json.loads, project.run("doctor", "--self-test", "--json").splitlines()))
    assert [finding["level"] for finding in findings] == ["ok"] * 5 and "Wine" in findings[0]["text"], findings
    assert not list(project.folder.iterdir())


def test_the_commands_work_on_both_stores():
    for store in ("sqlite:日本.db", os.environ["TRILHA_TEST_POSTGRES_URL"]):
        project = Project(TRILHA_STORE=store).init()
        project.run("publish", "--ndjson", stdin=REQUEST)
        assert "pattern" in project.run("publish", "-t", "order.placed", "-o", "shop", stdin='{"note": "aa"}', fails=True)
        listed = project.run("events", "list", "--json")
        assert "\r" not in listed and "ação" in listed, listed
        assert "João Silva" in project.run("audit", "list", "--json")
        for command in ("install", "route order.* log", "routes", "status", "lanes"):
            project.run("outbox", *command.split(), "--schema", "shop")
        for command in ("status", "doctor", "log status", "log maintain", "dlq list", "consumers list", "registry typescript", "restore status",
                        "worker run --schema shop --destination log --bus --once"):
            project.run(*command.split())


def test_every_spelling_of_a_path_names_the_same_file():
    project = Project()
    for number, form in enumerate(("sqlite:{back}", "sqlite:{forward}", "sqlite:///{forward}", "file:///{encoded}", "file:{back}",
                                   "Data Source={back};Cache=Shared", "sqlite:.\\{name}", "sqlite:\\\\?\\{back}")):
        path = project.folder / f"{number}.db"
        forward = windows_path(path).replace("\\", "/")
        project.run("init", "--store", form.format(back=windows_path(path), forward=forward, encoded=forward.replace(" ", "%20"), name=path.name))
        assert path.stat().st_size > 0 and path.with_suffix(".db.lock").exists(), form
    assert "STORE_FOLDER_MISSING" in project.run("init", "--store", "sqlite:C:\\absent\\a.db", fails=True)
    project.run("init", "--write-sql", windows_path(project.folder / "new/migrações"))
    assert list(project.folder.glob("new/migrações/*.sql"))


def test_a_database_with_a_hard_link_is_refused_until_that_is_removed():
    project = Project().init()
    (project.folder / "second.db").hardlink_to(project.folder / "trilha.db")
    for name in ("trilha.db", "second.db"):
        assert "STORE_SECOND_NAME" in project.run("events", "list", "--store", f"sqlite:{name}", fails=True)
    (project.folder / "second.db").unlink()
    project.run("events", "list")


def test_a_quoted_folder_may_end_with_a_backslash():
    project = Project()
    project.write("my types/a.yaml", TYPE)
    project.run("init")
    assert "order.placed" in project.run("registry", "apply", '.\\my types"')  # the backslash has escaped the closing quote
    project.run("init", "--write-sql", '.\\my scripts"')
    assert list(project.folder.glob("my scripts/*.sql"))


def test_advice_sets_a_variable_as_powershell_does():
    project = Project()
    for command in ("init --dev", "doctor"):
        assert '$env:TRILHA_KEYRING="file:trilha.keyring"' in project.run(*command.split())


def test_advice_repeats_the_store_and_the_configuration_as_powershell_does():
    project = Project()
    project.write("own.yaml", "store: sqlite:own.db\n")
    for option, value, fix in (("--config", "own.yaml", "$env:TRILHA_CONFIG='own.yaml'; trilha init"),
                               ("--store", "sqlite:d'água.db", "trilha init --store 'sqlite:d''água.db'"),
                               ("--store", servers.new_database().geturl(), 'trilha init --store "$env:TRILHA_STORE"')):
        output = project.run("events", "list", option, value, fails=True)
        assert fix in output, output


def test_advice_says_which_command_needs_linux():
    project = Project().init()
    project.write("trilha.yaml", "consumers: [{colony: billing, types: [order.placed], command: [cmd]}]\n")
    findings = list(map(json.loads, project.run("doctor", "--json", fails=True).splitlines()))
    assert [each["fix"] for each in findings if "needs WSL 2" in each["text"]] == ["trilha serve"], findings


def test_advice_names_an_editor_of_windows():
    project = Project().init()
    project.write("trilha.yaml", "keyring: chaves\n")
    assert "$ notepad trilha.yaml" in project.run("doctor", fails=True)


def test_a_backup_replaces_a_file_only_when_asked():
    project = Project().init()
    copy = windows_path(project.folder / "cópia.db")
    project.run("backup", copy)
    project.run("backup", copy, fails=True)
    project.run("backup", copy, "--overwrite")
    assert [path.name for path in project.folder.glob("cópia*")] == ["cópia.db"]


def test_simultaneous_changes_of_a_keyring_lose_no_key():
    project, kids = Project(), [f"k{number}" for number in range(8)]
    path = project.folder / "chaves"
    with contextlib.ExitStack() as stack:
        for process in [stack.enter_context(project.start("keyring", "add", windows_path(path), "--kid", kid)) for kid in kids]:
            assert process.wait() == 0, process.stdout.read()
    assert sorted(line.split(":")[0] for line in path.read_text().splitlines()) == kids and path.stat().st_mode & 0o007 == 0


def test_files_from_a_windows_editor_load():
    project = Project()
    project.run("keyring", "add", "chaves", "--kid", "first")
    project.write("chaves", (project.folder / "chaves").read_text())
    project.write("trilha.yaml", f"store: sqlite:{windows_path(project.folder / 'é.db')}\nkeyring: file:.\\chaves\n")
    project.run("config", "check")
    project.init().run("keyring", "add", "chaves", "--kid", "second", "--stage")
    assert "first" in project.run("keyring", "list", "chaves") and (project.folder / "é.db").exists()


def test_files_with_the_byte_order_mark_of_powershell_give_the_same_event():
    payloads, source = [], Project()
    source.run("keyring", "add", "chaves", "--kid", "first")
    files = {"chaves": (source.folder / "chaves").read_text(), "trilha.yaml": "store: sqlite:é.db\nkeyring: file:chaves\n",
             "tipos/A.YAML": TYPE.replace("manter", "hash"), "events": REQUEST.strip()}
    for encoding in ("utf-8", "utf-8-sig"):
        project = Project()
        for name, text in files.items():
            project.write(name, text, encoding)
        for command in ("init", "registry apply tipos", "publish --ndjson events"):
            project.run(*command.split())
        payloads.append(json.loads(project.run("events", "list", "--json", "--store", "sqlite:é.db"))["linhas"][0]["payload"])
    assert payloads[0] == payloads[1] and payloads[0]["note"].startswith("h1:"), payloads


def test_kills_of_two_writers_lose_no_acknowledged_event():
    project, acknowledged = Project().init(), set()
    for turn in range(1, 9):
        with project.start("publish", program="host") as first, project.start("publish", program="host") as second:
            lines = [writer.stdout.readline() for _ in range(5 * turn) for writer in (first, second)]
            first.kill()
            lines += [second.stdout.readline() for _ in range(20)]
            second.kill()
            acknowledged |= {str(uuid.UUID(line.decode().strip())) for line in [*lines, *first.stdout, *second.stdout]}
    project.run("publish", "--ndjson", stdin=REQUEST)
    assert len(acknowledged) >= 520 and acknowledged <= {row[0] for row in project.sql("SELECT event_id FROM core_event_log")}
    assert project.sql("PRAGMA integrity_check") == [("ok",)]


def test_a_host_exits_cleanly_while_threads_publish():
    project = Project().init()
    for _ in range(5):
        project.run("exit", program="host")


def test_an_open_database_cannot_be_removed():
    Project().init().run("remove", program="host")


def test_ctrl_c_stops_a_worker_and_a_tail_in_order():
    project = Project().init()
    project.enqueue("out")
    project.run("publish", "--ndjson", stdin=REQUEST)
    for command in ("worker run --destination out --stdout", "events tail --from-start"):
        with project.start(*command.split()) as process:
            assert any("ação".encode() in line for line in process.stdout), command
            process.send_signal(signal.SIGINT)  # Wine makes it Ctrl-C
            assert process.wait() == 0, (command, process.returncode, process.stdout.read())
        assert not (project.folder / "trilha.db-wal").exists(), "the store was not closed"


def test_the_console_reads_and_shows_any_script():
    project = Project().init()

    def on_console(command, typed, expected):
        (terminal, console), shown = pty.openpty(), b""
        tty.setraw(console)
        with project.start(*command.split(), stream=console):
            os.write(terminal, typed.encode())
            while expected.encode() not in shown:
                assert select.select([terminal], [], [], 60)[0], shown
                shown += os.read(terminal, 4096)

    on_console("publish --type order.placed --origin shop --json", '{"note": "Жã"}\r\x1a\r', "event_id")
    on_console("events list --json", "", "Жã")


def test_a_refusing_or_silent_server_is_reported():
    with socket.socket() as server:
        server.bind(("127.0.0.1", 0))
        project = Project(TRILHA_STORE=f"postgresql://app@127.0.0.1:{server.getsockname()[1]}/app?connect_timeout=2")
        assert "refused" in project.run("events", "list", fails=True)
        server.listen()
        assert "timed out" in project.run("events", "list", fails=True)


def test_a_webhook_is_sent_only_to_an_allowed_and_trusted_receiver():
    project = Project()
    subprocess.run(["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=receiver", "-addext", "subjectAltName=IP:127.0.0.1",
                    "-keyout", "key.pem", "-out", "é.pem"], cwd=project.folder, check=True, capture_output=True)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(project.folder / "é.pem", project.folder / "key.pem")
    project.write("segredo", "whsec_" + "c2Vj" * 11 + "\n")
    allowed, trusted = ["--allow-network", "127.0.0.1/32"], ["--ca-file", windows_path(project.folder / "é.pem")]
    with Receiver(context, keep_alive=False) as server:
        for options, refusal in ((trusted, "WEBHOOK_ADDRESS"), (allowed, "WEBHOOK_TLS"), (allowed + trusted, "")):
            sender = Project()
            sender.enqueue("hook")
            with sender.start("worker", "run", "--destination", "hook", "--once", "--webhook", f"https://127.0.0.1:{server.server_port}/",
                              "--secret-file", windows_path(project.folder / "segredo"), *options) as worker:
                worker.communicate()
            output = sender.run("outbox", "lanes", "--json")
            bodies = [json.loads(request.body) for request in server.requests]
            assert refusal in output and bodies == ([] if refusal else [{"note": "ação"}]), (output, bodies)


def test_what_is_left_out_is_refused_with_one_code():
    project = Project().init()
    project.enqueue("out")
    share = DRIVE.parent / "dosdevices/unc/wsl$/Debian"  # Wine's shares are local folders
    share.mkdir(parents=True, exist_ok=True)
    project.write("trilha.yaml", "kafka: {brokers: ['127.0.0.1:1'], topics: [{name: orders, types: [order.*]}]}\n")
    for command in ("serve", "console", "demo", "archive list", "kafka topics", "consume -c billing -t order.placed --exec cmd",
                    "worker run --destination out --exec cmd", "worker run --destination out --kafka",
                    "init --store sqlite:\\\\wsl$\\Debian\\a.db", "outbox install --store sqlite:\\\\wsl$\\Debian\\a.db"):
        output = " ".join(project.run(*command.split(), fails=True).split())
        assert "PLATFORM_UNSUPPORTED" in output and "WSL 2" in output, (command, output)
    assert not list(share.iterdir())


def run_case(name):
    Project().run(name, program="hazards")


TARGETS = ["tests/windows/hazards.exe", "tests/windows/host.exe", "trilha.exe"]
subprocess.run(["ninja", "-C", BUILD, *TARGETS], check=True, stdout=sys.stderr)
for built in [*BUILD.glob("*.dll"), *(BUILD / target for target in TARGETS)]:
    shutil.copy(built, PROGRAMS)
tap.run({f"test_{name}": functools.partial(run_case, name) for name in Project().run(program="hazards").split()} | globals())
