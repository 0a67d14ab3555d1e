# doctor: `trilha doctor` finds each fault, and its own command repairs it; `trilha status` fits one screen.
import contextlib
import json
import os
import re
import shlex
import sqlite3
import subprocess
import uuid

from support import postgres, tap
from support.program import PROGRAM, TIMEOUT_S, Folder, environment
from support.stores import CORRELATION, ORDER_TYPE, TYPES, parsed

SERVER = os.environ.get("TRILHA_TEST_POSTGRES_URL")
AWKWARD = "it's $(touch pwned).yaml"


class Installation(Folder):
    """A log and the outbox `billing` in one database, with one route and no worker."""

    def __init__(self, kind):
        super().__init__()
        self.kind, self.name = kind, "doctor_" + uuid.uuid4().hex
        self.url = "sqlite:app.db" if kind == "sqlite" else postgres_url(self.name)
        self.prefix = "billing_" if kind == "sqlite" else "billing."

    def __enter__(self):
        if self.kind != "sqlite":
            postgres.query(SERVER, f"CREATE DATABASE {self.name}")
        self.write("trilha.yaml", json.dumps({"store": self.url}))
        self.write("type.json", json.dumps(ORDER_TYPE))
        self.ok("init", "--store", self.url, template=True)
        self.ok("registry", "apply", "type.json")
        self.ok("outbox", "install", "--schema", "billing", "--store", self.url, template=True)
        return self

    def __exit__(self, *error):
        if self.kind != "sqlite":
            postgres.disconnect(self.url)
            postgres.query(SERVER, f"DROP DATABASE {self.name} WITH (FORCE)")
        super().__exit__(*error)

    def ok(self, *words, **more):
        done = self.run(*words, **more)
        assert done.status == 0, done
        return done.out

    def sql(self, text):
        if self.kind != "sqlite":
            return postgres.query(self.url, text)
        with contextlib.closing(sqlite3.connect(self.path / "app.db", isolation_level=None, timeout=TIMEOUT_S)) as db:
            return db.execute(text).fetchall()

    def enqueue(self, key="1", kind="nota.emitida"):
        values = f"'acme', 'nota', '{key}', '{kind}', '1.0.0', '{{}}', 'billing', '{CORRELATION}'"
        self.sql(f"SELECT billing.outbox_enqueue({values})" if self.kind != "sqlite" else
                 "INSERT INTO billing_outbox_enqueue (tenant_id, aggregate_type, aggregate_key, message_type, version, payload, "
                 f"origin, correlation_id) VALUES ({values})")

    def publish(self):
        self.ok("publish", "--type", "pedido.criado", "--origin", "loja", stdin='{"pedido": "1"}')

    def fail_once(self, colony):
        done = self.run("consume", "--colony", colony, "--type", "pedido.criado", "--from", "start", "--once", "--each", "--exec", "false")
        assert json.loads(self.ok("dlq", "stats", "--json")), done

    def findings(self, check, *words, level="problem"):
        done = self.run("doctor", "--json", *words)
        every = parsed(done.out)
        assert done.status == int(any(f["level"] == "problem" for f in every)), done
        assert all(f["fix"] for f in every if f["level"] in ("problem", "warning")), every
        return [f for f in every if f["check"] == check and f["level"] == level]

    def fix(self, finding, more=""):
        variables = environment()
        variables["PATH"] = os.path.dirname(PROGRAM) + os.pathsep + variables["PATH"]
        done = subprocess.run(["sh", "-c", finding["fix"] + more], cwd=self.path, env=variables, capture_output=True, text=True,
                              timeout=TIMEOUT_S, check=False)
        assert done.returncode == 0, (finding, done)


def postgres_url(database):
    base, _, query = SERVER.partition("?")
    return base.rpartition("/")[0] + "/" + database + ("?" + query if query else "")


def outbox_faults_are_found_and_repaired(kind):
    with Installation(kind) as i:
        assert i.run("doctor").status == 0 and "problems: 0" in i.ok("doctor")
        i.ok("outbox", "route", "*", "erp", "--schema", "billing")
        assert i.findings("workers", level="warning") and not i.findings("workers")
        i.enqueue()
        i.enqueue()
        assert "no worker delivers to erp. At least 1 message waits" in i.findings("workers")[0]["text"]
        i.run("worker", "run", "--schema", "billing", "-d", "erp", "--attempts", "1", "--once", "--exec", "false")
        dead, = i.findings("lanes")
        row, = json.loads(i.ok("status", "--json"))["destinations"]
        assert (row["source"], row["destination"], row["backlog"], row["dead"]) == ("billing", "erp", 2, 1)
        i.fix(dead)
        assert not i.findings("lanes")

        i.sql(f"UPDATE {i.prefix}outbox_aggregate SET last_sequence = 1")
        i.fix(*i.findings("counters"))
        assert not i.findings("counters")
        *reconcile, finish = i.findings("restore")
        assert reconcile and all("restore reconcile" in finding["fix"] for finding in reconcile)
        for words in (("install",), ("route", "*", "crm")):
            i.ok("outbox", *words, "--schema", "sales")
        i.ok("restore", "begin", "--reason", "all parts")
        fixes = [finding["fix"] for finding in i.findings("restore")]
        assert "restore finish" in fixes[-1] and not any("restore finish" in fix for fix in fixes[:-1]), fixes
        i.fix(finish)
        assert not i.findings("restore")
        i.enqueue()


def test_a_backlog_counts_only_the_destinations_own_messages():
    for kind in ("sqlite", "postgresql") if SERVER else ("sqlite",):
        with Installation(kind) as i:
            for pattern, destination in (("nota.emitida", "erp"), ("nota.enviada", "mail")):
                i.ok("outbox", "route", pattern, destination, "--schema", "billing")
            for message_type in ("nota.emitida", "nota.enviada", "nota.enviada"):
                i.enqueue(kind=message_type)
            assert {row["destination"]: row["backlog"] for row in json.loads(i.ok("status", "--json"))["destinations"]} == {"erp": 1, "mail": 2}
            if kind == "postgresql":
                assert "erp=1,mail=2" in str(i.sql("SELECT string_agg(destination || '=' || backlog, ',') FROM billing.outbox_tenants(NULL, 9)"))
                assert "erp" not in str(i.sql("SELECT destination FROM billing.outbox_tenants(NULL, 9, 'mail')"))


def log_faults_are_found_and_repaired(kind):
    with Installation(kind) as i:
        i.publish()
        i.fail_once("D-1")
        letters, = i.findings("dead letters")
        refusal = i.run(*shlex.split(letters["fix"])[1:])  # no consumer runs
        command = re.search(r"`([^`]*dlq reprocess[^`]*) --exec PROGRAM`", refusal.err)
        assert refusal.status == 1 and command, refusal
        i.fix({"fix": command[1]}, " --each --exec true")
        assert not i.findings("dead letters")
        i.publish()
        assert "no process consumes pedido.criado for D-1" in i.findings("cursors", level="warning")[0]["text"]
        assert i.run("doctor", "--strict").status == 1
        colony, = json.loads(i.ok("status", "--json"))["colonies"]
        assert (colony["colonia"], colony["state"], colony["dead_letters"]) == ("D-1", "stopped", 0) and colony["lag_events"] > 0


def test_outbox_faults_are_found_and_repaired_on_sqlite():
    outbox_faults_are_found_and_repaired("sqlite")


def test_log_faults_are_found_and_repaired_on_sqlite():
    log_faults_are_found_and_repaired("sqlite")


@tap.only_if(SERVER)
def test_outbox_faults_are_found_and_repaired_on_postgresql():
    outbox_faults_are_found_and_repaired("postgresql")


@tap.only_if(SERVER)
def test_log_faults_are_found_and_repaired_on_postgresql():
    log_faults_are_found_and_repaired("postgresql")


@tap.only_if(SERVER)
def test_rights_sequences_identity_and_an_old_transaction_are_found_on_postgresql():
    with Installation("postgresql") as i:
        i.sql("GRANT INSERT ON billing.outbox_lane TO PUBLIC")
        i.fix(*i.findings("rights"))
        assert not i.findings("rights")
        i.publish()
        i.publish()
        i.sql("SELECT setval(pg_get_serial_sequence('core.event_log', 'sequence_number'), 1)")
        i.fix(*i.findings("counters"))
        assert not i.findings("counters")
        (pid,), = i.sql("BEGIN; SELECT pg_backend_pid()")
        old = i.findings("transactions", "--old-transaction", "0", level="warning")
        assert old[0]["fix"] == f"psql -c 'SELECT pg_terminate_backend({pid})'", old
        i.sql("ROLLBACK")


@tap.only_if(SERVER)
def test_an_old_snapshot_of_another_role_is_found_without_the_right_to_see_its_transaction():
    with Installation("postgresql") as i:
        i.sql(f"CREATE ROLE {i.name} LOGIN PASSWORD 'secret'")
        i.ok("grant", i.name, "--duty", "reader")
        reader = ("--store", f"{i.url}{'&' if '?' in i.url else '?'}user={i.name}&password=secret")
        for begin in ("BEGIN ISOLATION LEVEL REPEATABLE READ", "BEGIN; SELECT txid_current()"):
            (pid,), = i.sql(f"{begin}; SELECT pg_backend_pid()")
            postgres.query(SERVER, "DO $$BEGIN FOR n IN 1..300 LOOP PERFORM txid_current(); COMMIT; END LOOP; END$$")
            old = i.findings("transactions", *reader, "--old-transaction", "1", level="warning")
            assert any(f"process {pid} of another role" in finding["text"] for finding in old), old
            assert not i.findings("transactions", *reader, "--old-transaction", "86400", level="warning")
            i.sql("ROLLBACK")
    postgres.query(SERVER, f"DROP ROLE {i.name}")


def test_a_missing_store_and_a_missing_outbox_are_installed_by_their_fixes():
    i = Installation("sqlite")
    with contextlib.ExitStack() as stack:
        stack.push(i)
        i.write(AWKWARD, "store: sqlite:log.db\nsources:\n  - {name: billing, store: 'sqlite:app.db', schema: billing}\n")
        missing = i.findings("migrations", "--config", AWKWARD)
        assert [f["subject"] for f in missing] == ["log", "outbox billing"] and not list(i.path.glob("*.db"))
        for finding in missing:
            i.fix(finding)
        assert i.run("doctor", "--config", AWKWARD).status == 0 and not (i.path / "pwned").exists()


def test_the_configuration_its_files_and_the_keyring_are_checked():
    with Installation("sqlite") as i:
        i.ok("keyring", "add", "used.keys", "--kid", "used")
        i.ok("keyring", "add", "other.keys", "--kid", "other")
        i.ok("init", "--dev", "--keyring", "file:used.keys")
        i.ok("registry", "apply", TYPES)
        assert "no keyring" in i.findings("keys", level="warning")[0]["text"]
        with Folder() as application:
            application.write("package.json", "{}")
            for words in (("init", "--nestjs"), ("init",), ("registry", "apply", "types/order.placed.yaml")):
                assert application.run(*words).status == 0
            assert "keyring" not in application.run("doctor").out
            (application.path / "trilha.keyring").unlink()
            assert "no keyring" in application.run("doctor").out
        assert "key used" in i.findings("keys", "--keyring", "file:other.keys", level="warning")[0]["text"]
        assert i.findings("keys", "--keyring", "file:used.keys", level="ok")
        for step in ("begin", "finish"):
            i.ok("restore", step, "--reason", "a jump", "--keyring", "file:used.keys")
        i.write("plain.json", '{"tipo": "pedido.visto", "versao": "1.0.0", "descricao": "x", "status": "ativo", '
                              '"schema": {"type": "object", "x-redacao": "manter"}}')
        i.ok("registry", "apply", "plain.json")
        i.ok("publish", "--type", "pedido.visto", "--origin", "loja", "--keyring", "file:used.keys", stdin="{}")
        assert "key used" in i.findings("keys", "--keyring", "file:other.keys", level="warning")[0]["text"]
        (i.path / "used.keys").chmod(0o644)
        assert i.findings("keys", "--keyring", "file:used.keys")
        i.write("trilha.yaml", "store: sqlite:app.db\nserve: {api: {certificate: nowhere.pem, certificate_key: nowhere.key}}\n")
        assert "nowhere.pem" in i.findings("files")[0]["text"]
        i.write("trilha.yaml", "stor: sqlite:app.db\n")
        assert i.findings("configuration")


def test_an_unreachable_database_is_a_problem_and_its_password_is_not_shown():
    with Folder() as folder:
        url = f"postgresql://app:s3cret@/app?host={folder.path}"
        done = folder.run("doctor", "--store", url)
        assert done.status == 1 and "log, connection" in done.out and "s3cret" not in done.out + done.err, done
        assert folder.run("status", "--store", url).status == 4


def test_status_fits_a_screen_of_100_columns():
    with Installation("sqlite") as i:
        i.publish()
        i.fail_once("c" * 40)
        for n in range(10):
            i.ok("outbox", "route", "*", f"d{n}" + "x" * 60, "--schema", "billing")
        i.enqueue()
        lines = i.ok("status").splitlines()
        wrapped = [line for line in lines if not (line.lstrip().startswith("`trilha ") and line.endswith("`."))]  # a command stays whole
        assert "and 2 more" in lines and len(lines) <= 40 and max(map(len, wrapped)) <= 100, "\n".join(lines)
        assert "COLÔNIA" in i.ok("status", LC_ALL="pt_BR.UTF-8") and "problemas: 11" in i.ok("status", LC_ALL="pt_BR.UTF-8")


if __name__ == "__main__":
    tap.run(globals())
