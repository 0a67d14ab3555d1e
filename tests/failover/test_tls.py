# failover: a connection string verifies what its own client would, with the system's libpq and with libpq 18. It has a server of its own.
import contextlib
import json
import os
import pathlib
import shutil
import subprocess
import urllib.parse

from logins import login, npgsql_string
from support import postgres, program, tap, wait_until
from support.postgres_store import Database, PostgresStore
from support.program import Folder

ROOT = pathlib.Path(__file__).resolve().parents[2]


def certify(folder, name):
    key, certificate = folder / f"{name}.key", folder / f"{name}.crt"
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", f"/CN={name}",
                    "-addext", "subjectAltName=IP:127.0.0.1", "-keyout", key, "-out", certificate], capture_output=True, check=True)
    for file in (key, certificate):
        os.chown(file, folder.stat().st_uid, folder.stat().st_gid)
    return str(certificate)


@contextlib.contextmanager
def tls_server():
    """Yields the database and the server's certificate."""
    with Database() as database, PostgresStore(database.url):
        data = pathlib.Path(postgres.query(database.url, "SHOW data_directory")[0][0])
        if not (data / "server.crt").exists():
            certify(data, "server")
            postgres.query(database.url, "ALTER SYSTEM SET ssl = on")
            postgres.query(database.url, "SELECT pg_reload_conf()")
            wait_until(lambda: postgres.query(database.url, "SHOW ssl") == [("on",)], "TLS stays off")
        yield database, str(data / "server.crt")


def check_verification(**library):
    with tls_server() as (database, trusted), Folder() as folder:
        url, u, other = database.url.partition("?")[0], urllib.parse.urlsplit(database.url), certify(folder.path, "other")
        npgsql = f"Host={u.hostname};Port={u.port};Database={database.name};Username={u.username};Password={u.password};SSL Mode="

        def connects(text, system, **variables):
            outcome = folder.run("events", "list", TRILHA_STORE=text, SSL_CERT_FILE=system, HOME=str(folder.path), **library, **variables)
            assert outcome.status == 0 or (outcome.status == 4 and "sslrootcert=FILE" in outcome.err), (text, outcome)
            return outcome.status == 0

        services = str(folder.write("services", "[strict]\nsslrootcert=system\n"))
        queries = ("ssl=true", "ssl=1", "sslaccept=strict", "sslmode=verify-full", "sslmode=verify-ca", "sslrootcert=system",
                   "sslrootcert=system&sslmode=require")
        for text, variables in (*((f"{url}?{query}", {}) for query in queries), (npgsql + "VerifyFull", {}), (f"jdbc:{url}?ssl=true", {}),
                                (url, {"PGSSLROOTCERT": "system"}), (url, {"PGSSLMODE": "verify-full"}),
                                (url + "?service=strict", {"PGSERVICEFILE": services})):
            assert connects(text, trusted, **variables), text
            assert not connects(text, other, **variables), text
            assert not connects(text, str(folder.path / "absent"), **variables), text
            assert not connects(text.replace("127.0.0.1", "localhost"), trusted, **variables), text
        assert connects(npgsql.replace("127.0.0.1", "localhost") + "VerifyCA", trusted) and not connects(npgsql + "VerifyCA", other)
        for text in (url, url + "?sslmode=require", url + "?ssl=true&sslmode=require", url + "?requiressl=1", npgsql + "Require",
                     url + "?sslaccept=accept_invalid_certs"):
            assert connects(text, other), text
        assert folder.run("events", "list", TRILHA_STORE=url + "?sslrootcert=system&sslmode=disable", **library).status == 2

        # A CA that the user named replaces the system's.
        assert not connects(f"{url}?sslmode=verify-full&sslrootcert={other}", trusted)
        assert not connects(url + "?sslaccept=strict", trusted, PGSSLROOTCERT=other)
        (folder.path / ".postgresql").mkdir()
        os.link(other, folder.path / ".postgresql/root.crt")
        assert not connects(url + "?sslaccept=strict", trusted) and connects(url + "?sslrootcert=system", trusted)


def test_the_systems_libpq_verifies_against_the_systems_certificates():
    check_verification()


def test_doctor_notes_a_server_that_is_not_verified() -> None:
    with tls_server() as (database, authority), Folder() as folder:
        for query, noted in (("sslmode=require", True), (f"sslmode=verify-ca&sslrootcert={authority}", False)):
            outcome = folder.run("doctor", TRILHA_STORE=f"{database.url}?{query}")
            assert outcome.status == 0 and ("server is not verified" in outcome.out) == noted, outcome


def test_a_default_client_certificate_that_cannot_be_read_counts_as_absent():
    # Without these capabilities, root obeys a file's mode.
    ordinary = ["setpriv", "--bounding-set=-dac_override,-dac_read_search"] if os.geteuid() == 0 else []
    with tls_server() as (database, authority), Folder() as folder:
        trusted, home = shutil.copyfile(authority, folder.path / "trusted.crt"), folder.path / "home"
        certificate = home / ".postgresql/postgresql.crt"
        certificate.parent.mkdir(parents=True)
        certificate.touch(0)

        def outcome(query):
            return subprocess.run([*ordinary, program.PROGRAM, "events", "list"], cwd=folder.path, capture_output=True, text=True, check=False,
                                  env={"HOME": str(home), "PATH": os.environ["PATH"], "TRILHA_STORE": f"{database.url.partition('?')[0]}?{query}"})

        for mode in (0, 0o700):
            home.chmod(mode)
            for query in ("sslmode=require", f"sslmode=verify-full&sslrootcert={trusted}"):
                assert (done := outcome(query)).returncode == 0, done
            assert outcome(f"sslmode=require&sslcert={certificate}").returncode == 4


def libpq_18() -> str:
    found = subprocess.run([ROOT / "tools/install-postgres", "18", "--find"], capture_output=True, text=True, check=False)
    if found.returncode != 0:
        tap.skip("PostgreSQL 18 is not installed: run tools/install-postgres 18")
    return str(pathlib.Path(found.stdout.strip(), "../lib").resolve(strict=True))


def test_libpq_18_does_the_same():
    check_verification(LD_LIBRARY_PATH=libpq_18())


def test_libpq_18_enforces_the_newer_keywords_of_npgsql() -> None:
    with tls_server() as (database, _), Folder() as folder:
        for keywords, status in (("Require Auth=MD5, ScramSHA256;Load Balance Hosts=True;SSL Negotiation=Postgres;Channel Binding=Require", 0),
                                 ("Require Auth=!Password,!None", 0), ("Require Auth=!ScramSHA256", 4), ("Require Auth=MD5", 4), ("Require Auth=Scram", 2)):
            outcome = folder.run("events", "list", TRILHA_STORE=f"{npgsql_string(database)};{keywords}", LD_LIBRARY_PATH=libpq_18())
            assert outcome.status == status, (keywords, outcome)


def test_a_rewritten_password_file_serves_a_running_process():
    with Database() as database, PostgresStore(database.url) as store, login(database, "first") as role:
        u, passwords = urllib.parse.urlsplit(database.url), store.path / "passwords"
        passwords.touch(0o600)
        passwords.write_text(f"*:*:*:{role}:first\n")
        assert store.publish({"pedido": "P-1"}).status == 0
        with store.start("events", "tail", "--from-start", "--store", f"postgresql://{role}@{u.hostname}:{u.port}/{database.name}",
                         PGPASSFILE=str(passwords)) as tail:
            try:
                program.read_lines(tail, 1)
                postgres.query(database.url, f"ALTER ROLE {role} PASSWORD 'second'")
                postgres.query(database.url, f"SELECT pg_terminate_backend(pid, 10000) FROM pg_stat_activity WHERE usename = '{role}'")
                passwords.write_text(f"*:*:*:{role}:second\n")
                assert store.publish({"pedido": "P-2"}).status == 0
                assert json.loads(program.read_lines(tail, 1)[0])["payload"] == {"pedido": "P-2"}
            finally:
                tail.kill()


if __name__ == "__main__":
    tap.run(globals())
