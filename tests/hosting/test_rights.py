# hosting: rights are per database, need no CREATEROLE, and are repaired without touching the application's objects.
from cluster import APPEND, ENQUEUE, READ, ROOT, SHOP, VERSION, Cluster, default_privileges
from support import tap

ADVANCE = "core.cursors_advance(text,text,bigint,text[],bigint[],uuid[])"


def grant_everything(role):
    return "".join(f"GRANT ALL ON ALL {kind} IN SCHEMA core, shop TO {role};" for kind in ("TABLES", "SEQUENCES", "ROUTINES"))


def test_every_object_is_in_a_manifest_so_default_privileges_give_nothing():
    with Cluster("anon") as c:
        c.sql("owner", default_privileges("anon"))
        assert c.install() == ""
        unlisted = c.held_by("anon") | c.held_by("-")
        assert not unlisted, f"list these in sql/postgres/rights: {sorted(unlisted)}"
        assert not any(c.may("anon", statement) for statement in (READ, APPEND, ENQUEUE, "CREATE TABLE core.mine ()"))


def test_an_owner_without_createrole_grants_and_revokes_each_duty():
    allowed = {"writer": [True, True, False], "operator": [True, False, True], "reader": [True, False, False]}
    statements = (READ, APPEND, "SELECT count(*) FROM core.audit_log")
    with Cluster(*allowed) as c:
        assert c.trilha("owner", "init").err == ""
        assert c.sql(None, "SELECT count(*) FROM pg_roles WHERE rolname ~ '^trilha_(writer|operator|reader)'") == [("0",)]
        closed = c.privileges()
        assert "trilha grant" in c.trilha("writer", "events", "list", status=4).err
        for duty, expected in allowed.items():
            assert c.trilha("owner", "grant", duty, "--duty", duty).err == ""
            assert [c.may(duty, statement) for statement in statements] == expected, duty
        c.publish("writer")
        assert "P-1" in c.trilha("reader", "events", "replay").out
        c.trilha("writer", "grant", "reader", "--duty", "writer", status=1)
        assert "rights.unchecked" in c.trilha("writer", "init").err

        c.trilha("owner", "grant", "writer", "--duty", "reader")
        c.trilha("owner", "revoke", "writer", "--duty", "writer")
        assert c.held_by("writer") == c.held_by("reader")
        for duty in allowed:
            assert c.trilha("owner", "revoke", duty).err == ""
        assert c.privileges() == closed


def test_mistakes_name_their_cause_and_odd_role_names_work():
    with Cluster() as c:
        assert "trilha init" in c.trilha("owner", "grant", "owner", "--duty", "reader", status=1).err
        c.trilha("owner", "init")
        assert 'no role "Nobody"' in c.trilha("owner", "grant", "Nobody", "--duty", "reader", status=1).err
        assert 'no role "Nobody"' in c.trilha("owner", "revoke", "Nobody", status=1).err
        assert "writer, operator or reader" in c.trilha("owner", "grant", "owner", "--duty", "relay", status=2).err
        assert "outbox install" in c.trilha("owner", "outbox", "revoke", "owner", *SHOP, status=1).err
        assert "SQLite has no roles" in c.run("grant", "owner", "--duty", "reader").err
        assert "still has access" in c.trilha("owner", "revoke", "owner").err and c.may("owner", APPEND)
        odd = "Zé's \"app\" %s; --"
        c.sql(None, "CREATE ROLE \"" + odd.replace('"', '""') + "\" LOGIN PASSWORD 'pw'")
        c.trilha("owner", "grant", odd, "--duty", "reader")
        assert c.may(odd, READ) and c.trilha("owner", "init").err == ""
        c.trilha("owner", "revoke", odd)
        assert not c.may(odd, READ)


def test_a_new_installation_neither_creates_the_cluster_wide_roles_nor_grants_to_them():
    with Cluster("staging_app") as c:
        c.sql(None, "ALTER ROLE owner CREATEROLE")
        assert c.install() == "" and c.sql(None, "SELECT 1 FROM pg_roles WHERE rolname ~ '^trilha_(writer|operator|reader)'") == []
        c.trilha("owner", "revoke", "trilha_reader")
        c.create_database("staging", "owner")
        c.install_release("staging")
        c.sql(None, "GRANT trilha_reader, trilha_writer, trilha_operator TO staging_app")
        c.create_database("scripted", "owner")
        c.sql("owner", c.run("init", "--print-sql", "--store", "postgresql:").out, "scripted")
        for database in ("app", "scripted"):
            assert c.trilha("owner", "init", database=database).err == "" and not c.may("staging_app", READ, database)


def test_an_upgrade_keeps_the_grants_of_the_cluster_wide_roles_until_they_are_revoked():
    with Cluster("old_app") as c:
        c.create_database("staging", "owner")
        for database in ("app", "staging"):
            c.install_release(database)
        c.sql(None, "GRANT trilha_writer TO old_app")
        warning = c.trilha("owner", "init", database="staging").err
        assert "trilha_writer" in warning and "(app)" in warning and "trilha revoke" in warning and "rights.kept" not in warning, warning
        c.trilha("owner", "init")
        c.publish("old_app")
        assert "member of: trilha_writer" in c.trilha("owner", "revoke", "old_app").err
        for duty in ("writer", "operator", "reader"):
            c.trilha("owner", "revoke", "trilha_" + duty)
        assert c.trilha("owner", "init").err == ""
        assert not c.may("old_app", READ) and c.may("old_app", APPEND, "staging")
        c.trilha("owner", "grant", "trilha_writer", "--duty", "writer")
        assert c.may("old_app", APPEND)


def test_an_owner_with_only_schemas_installs_directly_and_by_script():
    with Cluster("tenant", "app") as c:
        assert "CREATE SCHEMA core AUTHORIZATION tenant" in c.trilha("tenant", "init", status=1).err
        c.create_database("scripted", "owner")
        for database in ("app", "scripted"):
            c.sql(None, "CREATE SCHEMA core AUTHORIZATION tenant; CREATE SCHEMA shop AUTHORIZATION tenant; GRANT USAGE ON SCHEMA core TO owner", database)
        assert c.install("tenant") == "" and c.install("tenant") == ""
        for words in (("init",), ("outbox", "install", *SHOP)):
            c.sql("tenant", c.run(*words, "--print-sql", "--store", "postgresql:").out, "scripted")
        assert c.privileges("scripted") == c.privileges() and ("core", "tenant", "owner", "USAGE") in c.privileges()
        c.trilha("tenant", "grant", "app", "--duty", "writer", database="scripted")
        c.publish("app", "scripted")
        c.sql(None, "CREATE SCHEMA stock AUTHORIZATION tenant", "scripted")
        c.trilha("app", "consume", "--colony", "stock", "--type", "pedido.criado", "--from", "start", "--once", "--each", "--exec", "true", database="scripted")
        assert c.sql("tenant", "SELECT last_sequence FROM stock.consumer_offset", "scripted") == [("1",)]
        assert 'no role "Nobody"' in c.trilha("tenant", "outbox", "grant", "Nobody", *SHOP, "--duty", "relay", status=1).err


def test_a_schema_of_another_owner_is_enough_and_a_missing_usage_is_named():
    with Cluster("tenant", "app") as c:
        c.sql("owner", "CREATE SCHEMA core; GRANT ALL ON SCHEMA core TO tenant")
        c.trilha("tenant", "init")
        assert "GRANT USAGE ON SCHEMA core TO app" in c.trilha("tenant", "grant", "app", "--duty", "reader").err
        c.sql("owner", "GRANT USAGE ON SCHEMA core TO app")
        assert c.may("app", READ)


def test_the_applications_objects_keep_their_rights():
    with Cluster("app") as c:
        for schema in ("core", "shop"):
            c.sql("owner", f"CREATE SCHEMA {schema}; GRANT ALL ON SCHEMA {schema} TO PUBLIC; CREATE TABLE {schema}.outbox_legacy (id serial);"
                  + "".join(f"CREATE FUNCTION {schema}.{name} RETURNS int LANGUAGE sql AS 'SELECT 1';"
                            for name in ("inbox_unread()", "outbox_quotas(date)", "outbox_enqueue(date)", "cursors_check(date)")))
        c.sql("owner", grant_everything("app, PUBLIC"))
        before = c.privileges()
        names = {row[0] for row in before}
        assert c.install() == "" and c.install() == ""
        assert {row for row in c.privileges() if row[0] in names} == before and c.held_by("-") == names - {"core", "shop"}
        c.sql(None, "CREATE ROLE worker")
        c.trilha("owner", "outbox", "grant", "worker", *SHOP, "--duty", "producer")
        assert "shop.outbox_enqueue(date)" not in c.held_by("worker")
        c.trilha("owner", "outbox", "grant", "app", *SHOP, "--duty", "producer")
        c.trilha("owner", "outbox", "revoke", "app", *SHOP)
        assert c.held_by("app") == names - {"core", "shop"} and c.may("app", "SELECT shop.inbox_unread()")


def test_every_kind_of_drift_is_reported_and_repaired():
    with Cluster("app", "anon", "friend", "colony") as c:
        c.sql(None, "ALTER ROLE owner CREATEROLE")
        c.install()
        c.trilha("owner", "grant", "app", "--duty", "writer")
        c.trilha("owner", "outbox", "grant", "app", *SHOP, "--duty", "producer")
        c.sql("owner", f"GRANT USAGE ON SCHEMA core TO colony; GRANT EXECUTE ON FUNCTION {ADVANCE}, core.delivery_confirm, core.lock_pattern, "
              "core.kafka_step, core.kafka_finish, core.event_finish, core.require_standby TO colony; GRANT USAGE ON SCHEMA shop TO anon;"
              "GRANT UPDATE ON SEQUENCE core.event_log_wal_record TO colony")
        right = c.privileges()
        c.sql("owner", grant_everything("PUBLIC") + grant_everything("anon WITH GRANT OPTION") + """
            GRANT ALL ON SCHEMA core TO anon, PUBLIC; GRANT SELECT ON core.event_log TO app WITH GRANT OPTION;
            GRANT INSERT ON core.event_log TO app; GRANT UPDATE (payload) ON core.event_log TO friend;
            REVOKE INSERT (action) ON core.audit_log FROM app; REVOKE ALL ON ALL ROUTINES IN SCHEMA shop FROM app;
            REVOKE USAGE ON SCHEMA core FROM app; REVOKE ALL ON shop.outbox_lane FROM owner""")
        c.sql("anon", "GRANT SELECT (payload) ON core.event_log TO friend; GRANT SELECT ON shop.outbox_message TO friend")
        drifted = c.privileges()
        planned = c.trilha("owner", "init", "--dry-run", "--verbose").err
        assert "kept: role public has privileges outside" in planned and "GRANT USAGE ON SCHEMA core TO app" in planned, planned
        assert c.privileges() == drifted
        warnings = c.install()
        assert all(f"repaired: role {role} " in warnings for role in ("app", "owner")), warnings
        assert all(f"kept: role {role} " in warnings for role in ("anon", "app", "friend")), warnings
        assert drifted <= c.privileges()
        assert "revoke public --duty extra" in c.trilha("owner", "doctor", status=1).out
        c.trilha("owner", "revoke", "public", "--duty", "extra")
        c.trilha("owner", "outbox", "revoke", "public", *SHOP, "--duty", "extra")
        assert c.held_by("-") == set()
        assert "--duty extra" in c.trilha("owner", "doctor", status=0).out
        for role in ("friend", "anon", "app"):
            assert c.trilha("owner", "revoke", role, "--duty", "extra").err == ""
            assert c.trilha("owner", "outbox", "revoke", role, *SHOP, "--duty", "extra").err == ""
        c.sql("owner", "GRANT USAGE ON SCHEMA shop TO anon")
        assert c.privileges() == right, c.privileges() ^ right
        assert c.install() == ""

        c.sql(None, "ALTER TABLE core.audit_log OWNER TO anon; ALTER FUNCTION shop.outbox_routes OWNER TO anon")
        assert "have the object's owner run: ALTER TABLE core.audit_log OWNER TO owner" in c.trilha("owner", "init", status=1).err
        c.install(None)
        assert c.privileges() == right, c.privileges() ^ right

        c.create_database("restored", "owner")
        dump = c.server.client("pg_dump", "--no-privileges", "--no-owner", c.url("owner"))
        c.server.client("psql", "-Xq", "-v", "ON_ERROR_STOP=1", c.url("owner", "restored"), stdin=dump)
        c.install(database="restored")
        assert c.privileges("restored") == {row for row in right if row[2] not in ("colony", "anon")}


def test_an_install_takes_the_migration_lock_only_if_it_has_something_to_repair():
    with Cluster("app") as c:
        c.install()
        c.trilha("owner", "outbox", "grant", "app", *SHOP, "--duty", "producer")
        c.sql("owner", "GRANT SELECT ON shop.outbox_lane TO app")
        right = c.privileges()
        c.sql(None, "SELECT pg_advisory_lock(7526741208934106113), pg_advisory_lock(7526741208934106114)")
        warnings = c.install()
        assert "kept: role app " in warnings and "waits" not in warnings, warnings
        c.sql(None, "SELECT pg_advisory_unlock_all()")

        index = "SELECT count(*) FROM pg_indexes WHERE schemaname = 'shop'"
        function = "SELECT prosecdef, md5(prosrc) FROM pg_proc WHERE oid = 'shop.outbox_grant(text, text)'::regprocedure"
        before = c.sql("owner", index), c.sql("owner", function)
        for damage in ("REVOKE ALL ON ALL ROUTINES IN SCHEMA shop FROM app", "ALTER FUNCTION shop.outbox_grant SECURITY DEFINER",
                       "CREATE OR REPLACE FUNCTION shop.outbox_grant(role_name text, duty text) RETURNS void LANGUAGE plpgsql "
                       "SET search_path = pg_catalog, pg_temp AS 'BEGIN END'", "DROP INDEX shop.outbox_receipt_applied"):
            c.sql("owner", damage)
            c.install()
            assert c.privileges() == right and (c.sql("owner", index), c.sql("owner", function)) == before, damage


def test_a_dropped_role_does_not_pass_its_duty_to_a_namesake():
    with Cluster("app") as c:
        c.trilha("owner", "init")
        c.trilha("owner", "grant", "app", "--duty", "writer")
        c.sql(None, "DROP OWNED BY app; DROP ROLE app")
        assert "role app no longer exists" in c.trilha("owner", "init").err
        c.sql(None, "CREATE ROLE app")
        c.trilha("owner", "init")
        assert c.held_by("app") == set()


def test_an_upgrade_by_a_superuser_keeps_the_releases_duties_and_closes_its_holes():
    duties = ("producer", "relay", "consumer", "operator")
    with Cluster("anon", *duties) as c:
        c.sql("owner", default_privileges("anon"))
        c.install_release()
        c.sql("owner", "".join(f"SELECT shop.outbox_grant('{duty}', '{duty}');" for duty in duties))
        c.sql("owner", "GRANT ALL ON ALL FUNCTIONS IN SCHEMA shop TO anon; REVOKE ALL ON SCHEMA shop FROM anon")
        assert c.may("anon", APPEND)
        released = {row for row in c.privileges() if row[2] != "anon"}
        planned = c.trilha("owner", "outbox", "install", *SHOP, "--dry-run").err
        assert "role anon" in planned and planned.count("would repair") == 1, planned
        warnings = c.install(None)
        assert warnings.count("repaired") == warnings.count("repaired: role anon") == 2, warnings
        now = c.privileges()
        kept = {row[0] for row in now}
        assert {row for row in released if row[0] in kept} <= now
        assert c.held_by("anon") == set() and {row[1] for row in now} == {"owner"}
        assert set(c.sql("owner", "SELECT role_name, duty FROM shop.outbox_duty")) == {(duty, duty) for duty in duties}
        for duty in duties:  # granting again adds nothing: the holders got the new functions with the upgrade
            c.sql("owner", f"SELECT shop.outbox_grant('{duty}', '{duty}')")
        assert c.privileges() == now
        c.trilha("owner", "outbox", "revoke", "relay", *SHOP, "--duty", "relay")
        c.sql(None, "DROP ROLE relay")


def test_an_upgrade_takes_no_duty_from_a_role_that_may_execute_every_function():
    accept = f"SELECT * FROM shop.inbox_accept('acme', 'stock', gen_random_uuid(), '{'a' * 64}')"
    for scripted, roles in ((False, "app, usual"), (True, "app, usual"), (False, "app, usual, PUBLIC")):
        with Cluster("app", "usual") as c:
            c.install_release()
            c.sql("owner", "SELECT shop.outbox_grant('app', 'producer'), shop.outbox_grant('usual', 'consumer'), shop.outbox_route_add('*', 'erp');"
                  f"GRANT EXECUTE ON ALL FUNCTIONS IN SCHEMA shop TO {roles};"
                  "ALTER DEFAULT PRIVILEGES IN SCHEMA shop GRANT EXECUTE ON FUNCTIONS TO usual")
            planned = c.trilha("owner", "outbox", "install", *SHOP, "--dry-run").err
            assert all(f"role {role} may execute every function, so it keeps the duties consumer, producer, relay;" in planned for role in ("app", "usual"))
            if scripted:
                c.sql("owner", c.trilha("owner", "outbox", "install", *SHOP, "--print-sql").out)
            else:
                c.trilha("owner", "outbox", "install", *SHOP)
            assert c.may("app", ENQUEUE) and c.may("usual", accept)
            c.trilha("owner", "outbox", "revoke", "app", *SHOP, "--duty", "relay")
            c.trilha("owner", "outbox", "revoke", "app", *SHOP, "--duty", "extra")
            assert c.may("app", ENQUEUE) and not c.may("app", "SELECT * FROM shop.outbox_status()")


def test_an_upgrade_keeps_hand_made_grants_until_the_operator_removes_them():
    with Cluster("report", "backup") as c:
        c.install_release()
        c.sql("owner", "GRANT USAGE ON SCHEMA core, shop TO report, backup; GRANT SELECT ON shop.producer_outbox TO report;"
              "GRANT SELECT ON ALL TABLES IN SCHEMA core, shop TO backup")
        before = {row for row in c.privileges() if row[2] in ("report", "backup")}
        warnings = c.install()
        assert "kept: role report" in warnings and "role backup" not in warnings and "pg_read_all_data" in warnings, warnings
        assert before <= c.privileges() and c.held_by("report") == {"shop.producer_outbox"}
        c.server.client("pg_dump", c.url("backup"))
        c.trilha("owner", "outbox", "revoke", "report", *SHOP, "--duty", "extra")
        assert not c.may("report", "SELECT * FROM shop.producer_outbox") and c.may("backup", "SELECT * FROM shop.producer_outbox")


def test_a_backup_role_keeps_dumping_after_repeated_installs_new_colonies_and_partitions():
    with Cluster("backup", "app") as c:
        c.install()
        c.sql("owner", "GRANT USAGE ON SCHEMA core, shop TO backup;" + "".join(
            f"GRANT SELECT ON ALL {kind} IN SCHEMA core, shop TO backup; ALTER DEFAULT PRIVILEGES IN SCHEMA core, shop GRANT SELECT ON {kind} TO backup;"
            for kind in ("TABLES", "SEQUENCES")) + "GRANT USAGE ON ALL SEQUENCES IN SCHEMA core, shop TO backup")
        assert c.install() == ""
        assert "role backup can read every table, payloads included" in c.trilha("owner", "doctor").out
        c.sql("owner", grant_everything("app") + default_privileges("app"))
        before = c.privileges()
        assert "kept: role app" in c.install()
        for words in (("init",), ("outbox", "install", *SHOP)):
            c.sql("owner", c.trilha("owner", *words, "--print-sql").out)
        assert c.privileges() == before
        c.publish("owner")
        c.trilha("owner", "consume", "--colony", "stock", "--type", "pedido.criado", "--once", "--each", "--exec", "true")
        c.trilha("owner", "log", "partition", "--yes")
        assert "P-1" in c.server.client("pg_dump", c.url("backup")) and "core.event_log_1" not in c.held_by("app")
        c.trilha("owner", "revoke", "backup", "--duty", "extra")
        c.install()
        assert not c.may("backup", READ)


def test_default_privileges_are_closed_once_after_a_restore_and_spare_a_backup_role():
    reads = "".join(f"ALTER DEFAULT PRIVILEGES GRANT {what} TO backup;" for what in ("SELECT ON TABLES", "SELECT ON SEQUENCES", "USAGE ON SCHEMAS"))
    with Cluster("backup", "anon") as c:
        c.sql("owner", reads)
        for words in (("init",), ("outbox", "install", *SHOP)):
            c.trilha("owner", *words, "--write-sql", "migrations")
        for path in sorted((c.path / "migrations").iterdir()):
            c.sql("owner", path.read_text(encoding="utf-8"))
        c.create_database("restored", "owner")
        c.sql("owner", default_privileges("anon"), "restored")
        c.server.client("psql", "-Xq1", "-v", "ON_ERROR_STOP=1", c.url("owner", "restored"), stdin=c.server.client("pg_dump", c.url("backup")))
        assert c.may("anon", READ, "restored")
        assert "repaired: role anon" in c.install(database="restored") and c.held_by("anon", "restored") == set()
        c.server.client("pg_dump", c.url("backup", "restored"))
        c.sql("owner", "GRANT SELECT ON core.event_log, shop.producer_outbox TO anon", "restored")
        c.install(database="restored")
        assert c.held_by("anon", "restored") == {"core.event_log", "shop.producer_outbox"}


def test_the_view_of_positions_obeys_the_logs_row_security():
    with Cluster("tenant") as c:
        c.trilha("owner", "init")
        c.trilha("owner", "grant", "tenant", "--duty", "reader")
        c.sql("owner", f"{APPEND}; {APPEND}; INSERT INTO core.archived_event VALUES (0, now(), NULL, gen_random_uuid(), NULL, 'a.b')")
        positions = "SELECT sequence_number FROM core.event_position"
        assert len(c.sql("tenant", positions)) == 3
        c.sql("owner", "ALTER TABLE core.event_log ENABLE ROW LEVEL SECURITY; CREATE POLICY own ON core.event_log USING (sequence_number = 2)")
        assert sorted(c.sql("tenant", positions)) == [("0",), ("2",)] and len(c.sql("owner", positions)) == 3
        c.sql("owner", "ALTER VIEW core.event_position RESET (security_invoker); ANALYZE core.archived_event")
        warnings = c.trilha("owner", "init").err
        assert "SET (security_invoker = true)" in warnings and "archive restore --all" in warnings, warnings


@tap.only_if(VERSION == "18")
def test_the_owners_transaction_timeout_does_not_end_an_index_build():
    with Cluster() as c:
        c.install()
        c.sql(None, "DROP INDEX shop.outbox_purged_due; ALTER ROLE owner SET transaction_timeout = '2s'")
        c.sql(None, "BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1")  # the build waits for this snapshot
        assert "STORE_BUSY" in c.trilha("owner", "outbox", "install", *SHOP, "--wait", "4", status=4).err
        c.sql(None, "COMMIT")
        c.install()
        assert c.sql(None, "SELECT indisvalid FROM pg_index WHERE indexrelid = 'shop.outbox_purged_due'::regclass") == [("t",)]


def test_a_worker_takes_the_declared_service_only_if_its_login_is_a_member() -> None:
    with Cluster("service", "member", "cron") as c:
        c.install()
        c.sql(None, "GRANT service TO member")
        c.trilha("owner", "outbox", "route", *SHOP, "*", "erp")
        for role in ("service", "cron"):
            c.trilha("owner", "outbox", "grant", role, *SHOP, "--duty", "relay")
            c.trilha("owner", "service", "grant", role, *SHOP, "--destination", "erp", "--tenant", "acme", "--operation", "order.placed", "--reason", "test")
        c.write("trilha.yaml", "sources: [{name: shop, store: '${URL}', schema: shop}]\ndestinations: [{name: erp, service: service, exec: {command: [cat]}}]")
        for login, words, expected in (("member", (), "sent 1"), ("cron", (), "sent 1"), ("cron", ("--service", "service"), "SERVICE_UNPROVEN")):
            c.sql("owner", ENQUEUE)
            done = c.run("worker", "run", "--source", "shop", "--destination", "erp", "--once", "--stdout", *words, URL=c.url(login))
            assert expected in done.err, done


def test_the_reader_of_an_outbox_sees_its_state_and_changes_nothing():
    with Cluster("report") as c:
        c.install()
        c.trilha("owner", "outbox", "route", "*", "erp", *SHOP)
        c.sql("owner", ENQUEUE)
        c.trilha("owner", "outbox", "grant", "report", *SHOP, "--duty", "reader")
        (message,), = c.sql("report", "SELECT message_id FROM shop.producer_outbox")
        for words in ("outbox status", "outbox lanes", "outbox routes", "outbox breakers", f"outbox show {message}"):
            assert "erp" in c.trilha("report", *words.split(), *SHOP).out, words
        for words in ("worker list", "inbox list", "inbox conflicts"):
            c.trilha("report", *words.split(), *SHOP)
        for words in (f"outbox show {message} --reveal --reason x", f"outbox discard {message} --destination erp --reason x --override",
                      "outbox pause --destination erp --reason x", "worker run --destination erp --once --stdout",
                      "purge run --messages 30d --restore 14d --reason x"):
            done = c.run(*words.split(), *SHOP, TRILHA_STORE=c.url("report"))
            assert done.status != 0 and "DENIED" in done.err, (words, done)
        assert not c.may("report", ENQUEUE) and not c.may("report", "SELECT payload FROM shop.outbox_message")


def test_the_specified_tables_are_adopted_directly_and_by_script():
    specified = "".join(path.read_text(encoding="utf-8") for path in sorted((ROOT / "sql/postgres/migrations").glob("202608*.sql")))
    with Cluster() as c:
        c.create_database("scripted", "owner")
        for database in ("app", "scripted"):
            c.sql("owner", specified + APPEND, database)
        c.sql("owner", "ALTER TABLE core.event_log ALTER origem DROP NOT NULL")
        assert "column event_log.origem" in c.trilha("owner", "init", status=1).err
        c.sql("owner", "ALTER TABLE core.event_log ALTER origem SET NOT NULL")
        assert c.trilha("owner", "init").out.count("adopted") == 2
        c.sql("owner", c.trilha("owner", "init", "--print-sql", "--pending", database="scripted").out, "scripted")
        for database in ("app", "scripted"):
            c.publish("owner", database)
            assert c.sql("owner", READ, database) == [("2",)]


if __name__ == "__main__":
    tap.run(globals())
