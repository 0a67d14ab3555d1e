# failover: connection strings as people paste them, the errors of a session that ends, and PgBouncer in session mode.
import contextlib
import json
import os
import pathlib
import shutil
import socket
import subprocess
import urllib.parse

from logins import login, npgsql_string
from support import postgres, program, tap, wait_until
from support.postgres_store import Database, PostgresStore
from support.program import Folder


def expect_working(folder, *texts):
    for text in texts:
        outcome = folder.run("events", "list", "--json", TRILHA_STORE=text)
        assert outcome.status == 0, (text, outcome)


def test_the_strings_of_other_clients_and_env_files_work():
    with Database() as database, PostgresStore(database.url), Folder() as folder:
        url, u, name = database.url.partition("?")[0], urllib.parse.urlsplit(database.url), database.name
        rest = url.partition(":")[2]
        pairs = f"host={u.hostname} port = {u.port} dbname='{name}' user={u.username} password={u.password}"
        npgsql = f"Host={u.hostname};Port={u.port};Database={name};Username={u.username};Password={u.password};SSL Mode=Prefer;Pooling=true;"
        expect_working(
            folder, url + "?schema=public&connection_limit=5&pgbouncer=true&pool_timeout=10", url + "?ssl=false&sslaccept=accept_invalid_certs",
            f"jdbc:postgresql://{u.hostname}:{u.port}/{name}?user={u.username}&password={u.password}&application_name=a@b&currentSchema=x"
            "&ApplicationName=app&targetServerType=primary&loginTimeout=60",
            "postgresql+psycopg2:" + rest, "POSTGRES:" + rest, pairs, npgsql,
            f"User ID={u.username}; Password=\"{u.password}\"; Server={u.hostname}:{u.port},{u.hostname}:{u.port}; Database={name}",
            f'"{url}"', f" {url}\r\n", f"\ufeffexport DATABASE_URL='{url}'\r", f"psql '{url}'", f'DATABASE_URL="{pairs}"')
        for words in (("outbox", "install", "-S", "billing"), ("outbox", "route", "*", "x", "-S", "billing")):
            outcome = folder.run(*words, TRILHA_STORE=npgsql)
            assert outcome.status == 0, outcome
        for words in (("init",), ("outbox", "install", "-S", "billing")):
            assert "plpgsql" in folder.run(*words, "--print-sql", TRILHA_STORE=pairs).out


def test_every_keyword_of_npgsql_is_accepted_in_any_position() -> None:
    keywords = (
        "Passfile=/absent;Application Name='a;b';Enlist=false;Search Path=a,b;Client Encoding=LATIN1;Encoding=windows-1252;Timezone=America/Sao_Paulo;"
        "SSL Mode=Prefer;SSL Negotiation=Postgres;GSS Encryption Mode=Disable;SSL Certificate=;SSL Key=;SSL Password=;Root Certificate=;"
        "Trust Server Certificate=True;Check Certificate Revocation=False;Integrated Security=false;Kerberos Service Name=postgres;Include Realm=True;"
        "Persist Security Info=True;Log Parameters=True;Include Error Detail=True;Include Failed Batched Command=True;Channel Binding=Prefer;Require Auth=;"
        "Pooling=True;Minimum Pool Size=1;Maximum Pool Size=9;Connection Idle Lifetime=9;Connection Pruning Interval=9;Connection Lifetime=9;Timeout=60;"
        "Command Timeout=9;Internal Command Timeout=-1;Cancellation Timeout=9;Target Session Attributes=PreferPrimary;Load Balance Hosts=True;"
        "Host Recheck Seconds=9;Keepalive=9;TCP Keepalive=True;TCP Keepalive Time=9;TCP Keepalive Interval=9;Read Buffer Size=8192;Write Buffer Size=8192;"
        "Socket Receive Buffer Size=9;Socket Send Buffer Size=9;Max Auto Prepare=9;Auto Prepare Min Usages=9;No Reset On Close=True;"
        "Load Table Composites=True;Options=-c work_mem=8MB;Array Nullability Mode=Never;Multiplexing=False;Write Coalescing Buffer Threshold Bytes=9;"
        "Server Compatibility Mode=NoTypeLoading;EF Template Database=t;EF Admin Database=a")
    with Database() as database, PostgresStore(database.url), Folder() as folder:
        text = npgsql_string(database)
        firsts = (keywords, "Options=-c work_mem=8MB", 'Options="-c work_mem=8MB"', "Password=YQ==", "Password='it''s;' ", "GssEncryptionMode=Prefer")
        expect_working(folder, *(f"{first};{text}" for first in firsts), "ConnectionStrings__Default=" + text, text.replace(";", " ;\r\n  "))


def test_npgsql_strings_may_have_empty_values_or_begin_with_a_password_in_lower_case() -> None:
    with Database() as database, PostgresStore(database.url), Folder() as folder:
        text = npgsql_string(database)
        expect_working(folder, f"{text};SSL Mode=;Target Session Attributes=;Channel Binding= ;Check Certificate Revocation=;SSL Negotiation=",
                       f"Password=ab://c;{text}", f"password=YQ==;{text}", f"pwd='a;b'; {text}")


def test_a_security_keyword_of_npgsql_is_never_ignored() -> None:
    """The test server has neither TLS nor Kerberos, and asks for SCRAM."""
    with Database() as database, PostgresStore(database.url), Folder() as folder:
        for keyword, named in (("GSS Encryption Mode=Require", "GSSAPI"), ("Channel Binding=Require", "channel binding"), ("Require Auth=GSS", "require"),
                               ("SSL Negotiation=Direct", "sslnegotiation"), ("Check Certificate Revocation=true", "sslcrl=FILE"),
                               ("SSL Certificate=client.PFX", "PEM"), ("Username=;Include Realm=true", "NAME@REALM"),
                               ("GSS Encryption Mode=Always", "gssencmode must be")):
            outcome = folder.run("events", "list", TRILHA_STORE=f"{npgsql_string(database)};{keyword}")
            assert outcome.status in (2, 4) and named in " ".join(outcome.err.split()), (keyword, outcome)


def test_the_strings_of_microsoft_data_sqlite_name_their_file_or_are_refused() -> None:
    with Folder() as folder:
        for text in ("Data Source=app.db", 'Data Source="ação; 100%.db"'):
            assert folder.run("init", TRILHA_STORE=text).status == 0
        expect_working(folder, "DataSource=app.db;Cache=Shared", "filename = ./app.db ;", f"Mode=ReadWrite;Data Source='{folder.path}/app.db'",
                       "Data Source=app.db;Foreign Keys=True;Recursive Triggers=False;Default Timeout=5;Pooling=False;Password=;Mode=ReadWriteCreate",
                       "DataSource=file:app.db?cache=shared;Command Timeout=5", "Data Source=|DataDirectory|app.db", '"Data Source=app.db"\r\n',
                       "ConnectionStrings__Default=Data Source=app.db", "Data Source=other.db;Filename=app.db")
        for text, named in (("new.db;Password=S3CR;RET9=x", "encrypted"), ("new.db;Mode=Memory", "Mode must be"), ("app.db;Mode=ReadOnly", "Mode must be"),
                            (":memory:", "in-memory"), ("file::memory:?cache=shared", "in-memory"), ("", "names no file"), ("new.db;Vfs=unix-none", "'Vfs'"),
                            ("new.db;Mode=ReadWrite", "forbids creating"), ("server;Initial Catalog=shop;Password=S3CRET9", "'Initial Catalog'")):
            outcome = folder.run("init", TRILHA_STORE="Data Source=" + text)
            assert outcome.status != 0 and named in " ".join(outcome.err.split()) and "S3CR" not in outcome.err and "RET9" not in outcome.err, (text, outcome)
        assert sorted(path.name for path in folder.path.glob("*.db")) == ["app.db", "ação; 100%.db"]


def test_a_password_may_hold_unescaped_characters():
    with Database() as database, PostgresStore(database.url), Folder() as folder:
        u = urllib.parse.urlsplit(database.url)
        for password in ("p@ss:w#rd[1]&x=y", "a/b?c+d=", "100%sure it's \\"):
            with login(database, password) as role:
                place = f"@{u.hostname}:{u.port}/{database.name}"
                expect_working(folder, *(f"postgresql://{role}:{form}{place}" for form in (password, urllib.parse.quote(password, safe=""))))


def test_the_ways_to_ask_for_tls_are_never_served_in_clear_text():
    """The test server has no TLS."""
    with Database() as database, Folder() as folder:
        url = database.url.partition("?")[0]
        for text in (url + "?sslmode=no-verify", url + "?ssl=true", url + "?ssl=require", url + "?sslaccept=strict", f"jdbc:{url}?ssl=true"):
            outcome = folder.run("events", "list", TRILHA_STORE=text)
            assert outcome.status == 4 and "SSL was required" in " ".join(outcome.err.split()), (text, outcome)
        outcome = folder.run("events", "list", TRILHA_STORE=url, PGSSLMODE="no-verify")
        assert "SSL was required" in " ".join(outcome.err.split()), outcome


def test_a_refusal_names_the_part_at_fault_and_never_the_password():
    with Folder() as folder, socket.create_server(("127.0.0.1", 0)) as unused:
        host, port = unused.getsockname()
        url = f"postgresql://u:S3CRET9@{host}:{port}/db"
        for text, named in (
                (url + "?schema=public&conection_limit=5", "'conection_limit'"), (url + "?pasword=S3CRET9", "'pasword'"),
                (url + "?sslmode=S3CRET9", "sslmode must be"), (url + "?target_session_attrs=rw", "target_session_attrs must be"),
                (url + "?sslidentity=client.p12", "sslidentity"), (url + "?password=S3CR&RET9=1", "after the password"),
                (url + "?password=S3CR&RET9", "%26"), (url + "%zz", "the database name"), (url + "?port=99999", "a port"),
                (f"postgresql://u:S3CR@RET9/x@{host}:{port}/db", "where the password ends"),
                (f"postgresql://u:1/S3CRET9@{host}:{port}/db", "where the password ends"), ("postgresql://u:S3CRET9", "a port"),
                (f"host={host} port={port} passwrd=S3CRET9", "'passwrd'"), (f"host={host} port={port} password=S3CR RET9", "parameter 4"),
                (f"host={host} port={port} password='S3CRET9", "quote in parameter 3"),
                (f"Host={host};Port={port};Password=S3CR;RET9=x", "after the password"),
                (f"Host={host};Port={port};Colour=blue;Password=S3CRET9", "'Colour'"),
                (url.replace("postgresql", "mysql"), "'mysql'"), ("prisma+" + url, "'prisma+postgresql'"),
                ('"' + url, "quote"), ("${DATABASE_URL}", "not expanded"), ("file:./dev.db?mode=memory", "'mode'")):
            outcome = folder.run("events", "list", TRILHA_STORE=text)
            assert outcome.status == 2 and named in " ".join(outcome.err.split()), (text, outcome)
            assert "S3CR" not in outcome.err and "RET9" not in outcome.err, (text, outcome)


def test_neither_the_process_list_nor_the_configuration_shows_a_password():
    with Folder() as folder, socket.create_server(("127.0.0.1", 0)) as silent:
        host, port = silent.getsockname()
        silent.settimeout(program.TIMEOUT_S)
        for text in (f"host={host} port={port} password = 'S3CR RET9'", f"Host={host};Port={port};Pwd=S3CRET9",
                     f"jdbc:postgresql://{host}:{port}/db?user=a@b&password=S3CR@RET9", f"'POSTGRES://u:S3CR/RET9@{host}:{port}/db'"):
            with folder.start("events", "list", f"--store={text}") as running:
                try:
                    with silent.accept()[0]:
                        shown = pathlib.Path(f"/proc/{running.pid}/cmdline").read_text()
                finally:
                    running.kill()
            outcome = folder.run("config", "show", TRILHA_STORE=text)
            assert outcome.status == 0 and "****" in outcome.out, outcome
            for seen in (shown, outcome.out):
                assert host in seen and "S3CR" not in seen and "RET9" not in seen, seen


def test_the_spellings_of_a_sqlite_file_name_the_same_file():
    with Folder() as folder:
        (folder.path / "prisma").mkdir()
        assert folder.run("init", TRILHA_STORE="file:./app.db").status == 0
        assert folder.run("init", TRILHA_STORE="sqlite:prisma/dev one.db").status == 0
        whole = folder.path / "app.db"
        expect_working(folder, "sqlite:app.db", "file:app.db?connection_limit=1", f"file://{whole}", f"sqlite://{whole}", f"sqlite:///{whole}",
                       "sqlite:///./app.db", "sqlite:///app.db", "sqlite+aiosqlite:///app.db", "jdbc:sqlite:app.db", '"sqlite:app.db"\r',
                       "file:./dev one.db", "file:prisma/dev%20one.db")
        assert sorted(str(path.relative_to(folder.path)) for path in folder.path.rglob("*.db")) == ["app.db", "prisma/dev one.db"]


def test_a_session_that_a_server_time_limit_ended_is_an_outage():
    with Database() as database, PostgresStore(database.url) as store:
        for sqlstate in ("25P03", "25P04"):  # PostgreSQL 15 never raises the second by itself
            postgres.query(database.url, "CREATE OR REPLACE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql AS "
                           f"$$ BEGIN RAISE 'time is up' USING ERRCODE = '{sqlstate}'; END $$;"
                           "CREATE OR REPLACE TRIGGER refuse BEFORE INSERT ON core.event_log EXECUTE FUNCTION refuse()")
            outcome = store.publish({"pedido": "P-1"})
            assert outcome.status == 4 and sqlstate in outcome.err, outcome


@contextlib.contextmanager
def pgbouncer(database, mode):
    """Yields a URL through it. It listens on a Unix socket, so that no port has to be found."""
    binary = shutil.which("pgbouncer", path=os.environ["PATH"] + ":/usr/sbin") or tap.skip("no pgbouncer")
    u = urllib.parse.urlsplit(database.url)
    with Folder() as folder:
        folder.path.chmod(0o777)
        settings = folder.write("pgbouncer.ini", f"[databases]\napp = host={u.hostname} port={u.port} dbname={database.name} user={u.username} "
                                f"password={u.password}\n[pgbouncer]\nunix_socket_dir = {folder.path}\nauth_type = any\npool_mode = {mode}\n")
        os.chmod(settings, 0o644)
        with subprocess.Popen([binary, "-q", settings], user="nobody" if os.getuid() == 0 else None) as process:
            try:
                wait_until((folder.path / ".s.PGSQL.6432").exists, "pgbouncer does not listen")
                yield f"host={folder.path} port=6432 dbname=app user=app"
            finally:
                process.kill()


def test_followers_listen_through_pgbouncer_in_session_mode_only():
    listeners = ("SELECT count(*) FROM pg_locks JOIN pg_database d ON d.oid = database "
                 "WHERE locktype = 'advisory' AND mode = 'ShareLock' AND datname = current_database()")
    with Database() as database, PostgresStore(database.url) as store:
        assert store.run("outbox", "install", "-S", "billing").status == 0
        assert store.publish({"pedido": "P-1"}).status == 0
        for mode in ("transaction", "session"):
            with pgbouncer(database, mode) as url, store.start("events", "tail", "--from-start", "--store", url) as tail:
                try:
                    assert json.loads(program.read_lines(tail, 1)[0])["payload"] == {"pedido": "P-1"}
                    if mode == "session":
                        wait_until(lambda: postgres.query(database.url, listeners) == [("1",)], "nobody listens")
                    else:
                        assert store.publish({"pedido": "P-2"}).status == 0
                        program.read_lines(tail, 1)
                        assert postgres.query(database.url, listeners) == [("0",)]
                finally:
                    tail.kill()


if __name__ == "__main__":
    tap.run(globals())
