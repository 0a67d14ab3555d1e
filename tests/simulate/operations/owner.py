"""The database's owner attaches objects to Trilha's tables and grants rights by hand. The tables that are named here are documented for that."""
import sqlite3

import stores
from model import COMMITTED, LOG, OUTBOXES, PLACED, TENANTS, require
from operations.archive import has_archived_events, is_partitioned
from registry import hook, operation
from world import Cause

ATTACHED, SNAPSHOT = "the owner's objects are on the log", "a long snapshot"
POSTGRESQL = ("postgresql",)
ARCHIVING = "current_setting('trilha.archiving', true) IS DISTINCT FROM 'on'"


def stored(world, name):
    """A dictionary that goes back with a restore of the database."""
    return world.model.stored.setdefault(name, {})


def lacks(name):
    return lambda world: name not in stored(world, "undo") and not world.commands_may_fail()


def run_ddl(world, statements, admin):
    if world.store.kind == "sqlite":
        world.store.sql(*statements)
    else:
        world.store.sql("SET LOCAL client_min_messages = error", *statements, url=world.store.admin_url if admin else None)


def attach(world, name, statements, undo, admin=False):
    """Services keep running. `undo` runs when the outside causes are removed."""
    end_snapshot(world)  # the change would wait for it
    world.commands += statements
    run_ddl(world, statements, admin)
    stored(world, "undo")[name] = undo
    note_obstacles(world)


@hook("unarchived")
def note_obstacles(world):
    world.causes.pop(ATTACHED, None)
    if not stored(world, "undo"):
        return
    exposed = "policy" in stored(world, "undo") and has_archived_events(world)
    binds_owner = exposed and world.model.stored["forced"]
    world.causes[ATTACHED] = Cause(lambda: detach_objects(world), shows="attachments" if exposed else None, may_show=("attachments", "service"),
                                   commands_work=not binds_owner, refusals=("ARCHIVE_ROW_SECURITY",) * binds_owner,
                                   obstacles=("ARCHIVE_OBSTACLE", "PARTITION_OBSTACLE", "ARCHIVE_ROW_SECURITY"))


@operation(when=lambda world: ATTACHED in world.causes, needs=("add_foreign_key",), weight=0.3)
def detach_objects(world):
    """The owner drops everything that may be an obstacle."""
    check_objects(world)
    end_snapshot(world)
    for statements in world.model.stored.pop("undo", {}).values():
        run_ddl(world, statements, admin=True)
    stored(world, "rows").clear()
    world.causes.pop(ATTACHED, None)


def expect_rows(world, query):
    stored(world, "rows")[query] = world.store.sql(query)


@operation(when=lacks("invoice"), action=("CASCADE", "SET NULL", "NO ACTION"))
def add_foreign_key(world, action):
    """A table of the application's gets a row for each event, with a foreign key."""
    target, kind = "event_key" if is_partitioned(world) else "event_log", "uuid" if world.store.kind == "postgresql" else "text"
    attach(world, "invoice", [f"CREATE TABLE invoice (number bigint PRIMARY KEY, event_id {kind} REFERENCES {{core}}{target} (event_id) ON DELETE {action})",
                              "INSERT INTO invoice SELECT sequence_number, event_id FROM {core}event_log"], ["DROP TABLE invoice"])
    expect_rows(world, "SELECT * FROM invoice ORDER BY 1")


@operation(when=lacks("trigger"), event=("DELETE", "INSERT"), guarded=(False, True))
def add_trigger(world, event, guarded):
    """A trigger records the events that are inserted or deleted. A guarded one skips those that the archive moves."""
    row = "OLD" if event == "DELETE" else "NEW"
    record = f"INSERT INTO trail (what, event_id) VALUES ('{event}', {row}.event_id)"
    statements = ["CREATE TABLE trail (what text, event_id text)"]
    if world.store.kind == "sqlite":
        condition = f"WHEN NOT EXISTS (SELECT 1 FROM core_archived_event WHERE sequence_number = {row}.sequence_number)" * guarded
        statements += [f"CREATE TRIGGER trail AFTER {event} ON core_event_log {condition} BEGIN {record}; END"]
        undo = ["DROP TRIGGER trail"]
    else:
        statements += ["ALTER TABLE trail REPLICA IDENTITY FULL",
                       f"CREATE FUNCTION trail() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER SET search_path = public "
                       f"AS $$BEGIN {record}; RETURN NULL; END$$",
                       f"CREATE TRIGGER trail AFTER {event} ON core.event_log FOR EACH ROW {f'WHEN ({ARCHIVING})' * guarded} EXECUTE FUNCTION trail()"]
        undo = ["DROP FUNCTION trail CASCADE"]
    if event == "INSERT":
        statements += ["INSERT INTO trail SELECT 'INSERT', event_id FROM {core}event_position"]
    attach(world, "trigger", statements, [*undo, "DROP TABLE trail"])
    stored(world, "rows")["SELECT event_id FROM trail GROUP BY event_id HAVING count(*) > 1 OR min(what) = 'DELETE'"] = []


@operation(when=lambda world: not world.commands_may_fail(), during_upgrade=True, on=("log", "partition", "outbox"))
def add_view(world, on):
    """A view for reports. It is no obstacle, and stays."""
    name, table = f"report_{len(world.performed)}", "{billing}producer_outbox" if on == "outbox" else "{core}event_log"
    if on == "partition" and is_partitioned(world):
        [(table,)] = world.store.sql("SELECT inhrelid::regclass FROM pg_inherits WHERE inhparent = 'core.event_log'::regclass ORDER BY inhrelid LIMIT 1")
    world.commands.append(f"CREATE VIEW {name} AS SELECT tenant_id FROM {table}")
    world.store.sql(world.commands[-1])
    stored(world, "views")[name] = table


def role(world, name):
    """Returns the name and URL of a login. The histories of a run share it, but each has its own database."""
    server = world.store.server
    login = f"{server.owner}_{name}"
    if not server.admin(f"SELECT FROM pg_roles WHERE rolname = {stores.literal(login)}"):  # a failover can lose it
        server.create_role(login)
    url = server.url(world.store.name, login)
    world.callback(stores.postgres.disconnect, url)
    return login, url


@operation(when=lacks("policy"), stores=POSTGRESQL, force=(False, True))
def add_row_security(world, force):
    """A tenant's login may read the log, and a policy hides the other tenant's events."""
    login, _ = role(world, TENANTS[0])
    world.run("grant", login, "--duty", "reader")
    world.model.stored["forced"] = force
    attach(world, "policy", ["ALTER TABLE core.event_log ENABLE ROW LEVEL SECURITY" + ", FORCE ROW LEVEL SECURITY" * force,
                             f"CREATE POLICY tenant ON core.event_log USING (current_user <> '{login}' OR tenant_id = '{TENANTS[0]}')"],
           ["DROP POLICY tenant ON core.event_log", "ALTER TABLE core.event_log DISABLE ROW LEVEL SECURITY, NO FORCE ROW LEVEL SECURITY"])


def check_tenant(world):
    """The login gets exactly its tenant's events, or an error."""
    result = world.run("events", "replay", "--json", "--store", role(world, TENANTS[0])[1], may_fail=True, quiet=True)
    seen = {world.model.by_id[row["event_id"]] for row in result.rows if row["origem"] != "trilha"}
    require(all(item.tenant == TENANTS[0] for item in seen), 5, "a tenant's login reads another tenant's events", seen)
    require(not result.returncode or result.code == "ARCHIVE_ROW_SECURITY", 0, f"a tenant's replay failed with {result.code}", result.text[-1000:])
    missing = [item for item in world.model.having(COMMITTED) if item in world.model.done[LOG] and item.tenant == TENANTS[0] and item not in seen]
    require(result.returncode or not missing, 1, "a tenant's replay lacks its events", missing)


@operation(when=lacks("publication"), stores=POSTGRESQL, during_upgrade=True, of=("ALL TABLES", "TABLE core.event_log"),
           publish=("insert, update, delete", "insert"))
def add_publication(world, of, publish):
    """A publication for change data capture. PostgreSQL then refuses changes to a table without a replica identity."""
    attach(world, "publication", [f"CREATE PUBLICATION capture FOR {of} WITH (publish = '{publish}', publish_via_partition_root = true)",
                                  f"ALTER PUBLICATION capture OWNER TO {world.store.server.owner}" if of != "ALL TABLES" else "SELECT"],
           ["DROP PUBLICATION capture"], admin=True)


@operation(when=lambda world: not world.commands_may_fail(), stores=POSTGRESQL, during_upgrade=True, needs=("install_again",),
           what=("core.event_log", "billing.producer_outbox", "billing.outbox_message", "functions"))
def grant_by_hand(world, what):
    """A login gets SELECT on a table, or beside its duty EXECUTE on all functions of an outbox."""
    login, _ = role(world, "shop" if what == "functions" else "report")
    if what == "functions":
        world.run("outbox", "grant", login, "--duty", "producer", "--schema", "billing")
    world.commands.append(f"GRANT {'EXECUTE ON ALL FUNCTIONS IN SCHEMA billing' if what == 'functions' else f'SELECT ON {what}'} TO {login}")
    world.store.sql(f"GRANT USAGE ON SCHEMA core, billing TO {login}", world.commands[-1])
    stored(world, "grants")[what] = True


def check_grant(world, what):
    _, url = role(world, "shop" if what == "functions" else "report")
    probe = world.store.call("billing.outbox_enqueue", tenant_id=TENANTS[0], aggregate_type="probe", aggregate_key="probe", message_type=PLACED,
                             version="1.0.0",
                             payload="{}", origin="app", correlation_id="00000000-0000-4000-8000-000000000000")
    try:
        world.store.sql(probe if what == "functions" else f"SELECT FROM {what} LIMIT 1", url=url, commit=False)
    except stores.ERRORS as error:
        require(False, 5, "a right that the owner granted is gone", error)
    finally:
        stores.postgres.disconnect(url)


@operation(when=lambda world: not world.commands_may_fail(), maintenance=True)
def install_again(world):
    """A deploy runs `init` and `outbox install`, which repair rights."""
    world.run("init")
    for outbox in OUTBOXES:
        world.run("outbox", "install", "--source", outbox)


@operation(when=lambda world: SNAPSHOT not in world.causes, weight=0.7)
def begin_snapshot(world):
    """A report reads the log in a transaction that stays open."""
    if world.store.kind == "sqlite":
        connection = sqlite3.connect(world.store.path, timeout=120, isolation_level=None)
        connection.executescript("BEGIN; SELECT count(*) FROM core_event_log")
        end = connection.close
    else:
        url = world.store.url + ("&" if "?" in world.store.url else "?") + "application_name=report"
        stores.postgres.query(url, "BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT count(*) FROM core.event_log")

        def end():
            stores.postgres.disconnect(url)
    world.callback(end)
    obstacles = ("PARTITION_BUSY", "for archiving, which needs its owner [STORE_BUSY]", "which a long transaction can block [STORE_BUSY]")
    world.causes[SNAPSHOT] = Cause(end, commands_work=True, obstacles=obstacles)


@hook("upgrade")  # a migration would wait for it
@operation(when=lambda world: SNAPSHOT in world.causes, needs=("begin_snapshot",))
def end_snapshot(world):
    """The report ends."""
    if SNAPSHOT in world.causes:
        world.causes.pop(SNAPSHOT).remove()


@hook("check")
@hook("upgrade")
def check_objects(world):
    for query, rows in stored(world, "rows").items():
        require((found := world.store.sql(query)) == rows, 5, "a table that the owner attached to the log has changed", (query, rows, found))
    for name in stored(world, "views"):
        try:
            world.store.sql(f"SELECT * FROM {name}")
        except stores.ERRORS as error:
            require(False, 5, "a view of the owner's is gone or broken", error)
    for what in stored(world, "grants"):
        check_grant(world, what)
    if "policy" in stored(world, "undo") and not world.commands_may_fail():
        check_tenant(world)
