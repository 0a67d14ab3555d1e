# hosting: a private PostgreSQL cluster whose databases and roles are removed after each test.
"""The arguments of a test file are the program and a PostgreSQL major version, or "default"."""
import atexit
import functools
import hashlib
import json
import os
import pathlib
import subprocess
import sys
import tempfile
import urllib.parse

from support import postgres, tap
from support.program import TIMEOUT_S, Folder
from support.stores import ORDER_TYPE

ROOT = pathlib.Path(__file__).resolve().parents[2]

VERSION = sys.argv[2]
SHOP = ("--schema", "shop")
ENQUEUE = "SELECT shop.outbox_enqueue('acme', 'order', '1', 'order.placed', '1.0.0', '{}', 'shop', gen_random_uuid())"
APPEND = "INSERT INTO core.event_log (event_id, tipo, origem, payload) VALUES (gen_random_uuid(), 'a.b', 'x', '{}')"
READ = "SELECT count(*) FROM core.event_log"


class Server:
    def __init__(self):
        self.environment = {name: value for name, value in os.environ.items() if name != "TRILHA_POSTGRES_BIN"}
        self.bin = ""
        if VERSION != "default":
            found = subprocess.run([ROOT / "tools/install-postgres", VERSION, "--find"], capture_output=True, text=True, check=False)
            if found.returncode != 0:
                tap.skip(found.stderr.strip())
            self.bin = self.environment["TRILHA_POSTGRES_BIN"] = found.stdout.strip()
        elif not os.environ.get("TRILHA_TEST_POSTGRES_URL"):
            tap.skip("no test server (TRILHA_TEST_POSTGRES_URL)")
        self.folder = os.path.join(tempfile.gettempdir(), "trilha-hosting-" + os.urandom(6).hex())
        self.url = self.control("start", "--no-fsync", "--owner", str(os.getpid())).strip()
        atexit.register(self.control, "stop")
        assert VERSION in ("default", postgres.query(self.url, "SHOW server_version_num")[0][0][:2])

    def control(self, action, *options):
        return subprocess.run([ROOT / "tools/private-postgres", action, self.folder, *options], env=self.environment,
                              stdout=subprocess.PIPE, text=True, timeout=TIMEOUT_S, check=True).stdout

    def client(self, name, *words, stdin=None):
        """Runs psql or pg_dump of the server's own version."""
        done = subprocess.run([os.path.join(self.bin, name), *words], input=stdin, capture_output=True, text=True, timeout=TIMEOUT_S, check=False)
        assert done.returncode == 0, done.stderr
        return done.stdout


@functools.cache
def server():
    return Server()


class Cluster(Folder):
    """The database `app` of the login `owner`, who has no CREATEROLE, and the named other logins. `None` is the superuser."""

    def __init__(self, *logins):
        self.server = server()
        super().__init__()
        self.opened = set()
        self.sql(None, "".join(f"CREATE ROLE {name} LOGIN PASSWORD 'pw';" for name in ("owner", *logins)), "postgres")
        self.create_database("app", "owner")

    def __exit__(self, *details):
        super().__exit__(*details)
        for url in self.opened:
            postgres.disconnect(url)
        admin = self.server.url
        for (name,) in postgres.query(admin, "SELECT datname FROM pg_database WHERE oid > 16384 AND datname <> current_database()"):
            postgres.query(admin, f"DROP DATABASE {name} WITH (FORCE)")
        for (name,) in postgres.query(admin, "SELECT oid::regrole FROM pg_roles WHERE oid >= 16384 ORDER BY oid DESC"):
            postgres.query(admin, f"DROP ROLE {name}")

    def create_database(self, name, owner):
        self.sql(None, f"CREATE DATABASE {name} OWNER {owner}", "postgres")

    def url(self, login, database="app"):
        credentials, _, place = self.server.url.rsplit("/", 1)[0].partition("@")
        return f"{credentials if login is None else 'postgresql://' + urllib.parse.quote(login) + ':pw'}@{place}/{database}"

    def sql(self, login, text, database="app"):
        self.opened.add(self.url(login, database))
        return postgres.query(self.url(login, database), text)

    def may(self, login, text, database="app"):
        """False when the statement is refused for lack of a privilege; any other error is raised."""
        try:
            self.sql(login, text, database)
        except postgres.Error as error:
            if "permission denied" not in str(error):
                raise
            return False
        return True

    def trilha(self, login, *words, database="app", status=0, **more):
        outcome = self.run(*words, TRILHA_STORE=self.url(login, database), **more)
        assert outcome.status == status, outcome
        return outcome

    def install(self, login="owner", database="app"):
        """Installs or upgrades the log and the outbox `shop`. Returns the warnings."""
        return self.trilha(login, "init", database=database).err + self.trilha(login, "outbox", "install", *SHOP, database=database).err

    def publish(self, login, database="app"):
        self.write("type.json", json.dumps(ORDER_TYPE))
        self.trilha(login, "registry", "apply", "type.json", database=database)
        self.trilha(login, "publish", "--type", "pedido.criado", "--origin", "loja", stdin='{"pedido": "P-1"}', database=database)

    def install_release(self, database="app"):
        """What release 0.1.0 installed: its migrations, whole. It needed the cluster-wide roles."""
        for duty in ("reader", "writer", "operator"):
            self.sql(None, f"DO $$ BEGIN CREATE ROLE trilha_{duty}; EXCEPTION WHEN duplicate_object THEN END $$", database)
        for schema, book, folder in (("core", "trilha_migration", "migrations"), ("shop", "outbox_migration", "outbox")):
            script = (f"CREATE SCHEMA IF NOT EXISTS {schema}; CREATE TABLE {schema}.{book} (name text NOT NULL, checksum text NOT NULL, "
                      "applied_at timestamptz NOT NULL DEFAULT CURRENT_TIMESTAMP, PRIMARY KEY (name));\n")
            for path in sorted((ROOT / "sql/postgres" / folder).glob("[0-9]*.sql")):
                if path.name < "202612":
                    script += path.read_text(encoding="utf-8").replace("{{p}}", f'"{schema}".')
                    script += f"INSERT INTO {schema}.{book} VALUES ('{path.stem}', '{hashlib.sha256(path.read_bytes()).hexdigest()}');\n"
            self.sql("owner", "SET LOCAL client_min_messages = warning;" + script, database)

    def privileges(self, database="app"):
        """(object, owner, grantee, privilege) of everything in the schemas core and shop; a grant option is a trailing *."""
        return set(self.sql(None, """
            SELECT o.name, o.owner::regrole, a.grantee::regrole, a.privilege_type || CASE WHEN a.is_grantable THEN '*' ELSE '' END FROM (
                SELECT relnamespace, oid::regclass::text, relowner, coalesce(relacl, acldefault(CASE relkind WHEN 'S' THEN 's' ELSE 'r' END::"char", relowner))
                FROM pg_class WHERE relkind NOT IN ('i', 'I', 'c')
                UNION ALL SELECT relnamespace, c.oid::regclass || '.' || attname, relowner, attacl FROM pg_class c JOIN pg_attribute ON attrelid = c.oid
                UNION ALL SELECT pronamespace, oid::regprocedure::text, proowner, coalesce(proacl, acldefault('f', proowner)) FROM pg_proc
                UNION ALL SELECT oid, nspname, nspowner, coalesce(nspacl, acldefault('n', nspowner)) FROM pg_namespace
            ) o(schema, name, owner, acl), aclexplode(o.acl) a WHERE o.schema::regnamespace::text IN ('core', 'shop')""", database))

    def held_by(self, role, database="app"):
        """The tables, sequences and routines on which the role ("-" is PUBLIC) has a privilege."""
        return {name for name, _, grantee, _ in self.privileges(database) if grantee == role and "." in name}


def default_privileges(role):
    return "".join(f"ALTER DEFAULT PRIVILEGES GRANT ALL ON {kind} TO {role};" for kind in ("TABLES", "SEQUENCES", "FUNCTIONS", "SCHEMAS"))
