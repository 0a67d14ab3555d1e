# serve: its parts share a few PostgreSQL connections, `config check` counts them, and `doctor` compares the limits.
import contextlib
import json
import shlex
import urllib.parse

from support import postgres, tap
from support.service import Site


def consumers(count):
    return ", ".join(f"{{colony: c{n}, types: [order.placed], each: true, command: [sh, -c, 'cat >>handled']}}" for n in range(count))


@contextlib.contextmanager
def owner(site, limit):
    """Makes site.url that of a login with a connection limit, which owns the database. Yields its name and a superuser's query()."""
    admin = site.url
    parts = urllib.parse.urlsplit(admin)
    database = parts.path[1:]
    role = f"app_{database}"

    def ask(sql):
        return postgres.query(admin, sql)

    ask(f"CREATE ROLE {role} LOGIN CREATEROLE PASSWORD 'pw' CONNECTION LIMIT {limit}; ALTER DATABASE {database} OWNER TO {role}")
    site.url = f"postgresql://{role}:pw@{parts.hostname}:{parts.port}/{database}"
    try:
        yield role, ask
    finally:
        postgres.disconnect(site.url)
        ask(f"REASSIGN OWNED BY {role} TO CURRENT_USER; DROP OWNED BY {role}; DROP ROLE {role}")


def publish(site):
    site.run("publish", "--type", "order.placed", "--origin", "shop", stdin=json.dumps({"n": 1}))


def limit_findings(site):
    findings = map(json.loads, site.folder.run("doctor", "--json").out.splitlines())
    return [finding for finding in findings if finding["kind"] == "connection_limit"]


def test_a_hundred_parts_work_on_twelve_connections_and_leave_the_rest_to_the_application():
    with Site() as site, owner(site, 20) as (role, ask):
        destinations = ", ".join(f"{{name: d{n}, types: ['invoice.*'], webhook: {site.receiver.webhook(n)}}}" for n in range(60))
        site.configure(destinations, consumers(40), source=", purge_interval_s: 3600")
        assert "each instance opens at most 12 PostgreSQL connections" in site.run("config", "check").out
        instance = site.start()
        site.register_type("order.placed")
        instance.until(lambda: site.run("consumers", "list", "--json").out.count('"state":"live"') == 40)
        instance.until(lambda: instance.states()["setup/billing"] == "ended")
        publish(site)
        site.send(1, 1)
        instance.until(lambda: len(site.lines("handled")) >= 40 and len(site.receiver.got) >= 60)
        postgres.disconnect(site.url)
        instance.until(lambda: int(ask(f"SELECT count(*) FROM pg_stat_activity WHERE usename = '{role}'")[0][0]) <= 12)
        assert "too many connections" not in (site.folder.path / "serve1.log").read_text()
        site.configure(site.erp(), consumers(41))
        instance.reload()
        instance.until(lambda: '"c40"' in site.run("consumers", "list", "--json").out)
        publish(site)
        instance.until(lambda: len(site.lines("handled")) >= 81)
        instance.stop()


def test_doctor_compares_all_instances_with_the_limits_of_the_role_and_the_database():
    with Site() as site, owner(site, 23) as (role, ask):
        site.configure(consumers=consumers(1))
        instances = [site.start("--skip", "consumer")]
        assert limit_findings(site) == []
        instances.append(site.start("--skip", "consumer"))
        instances[0].until(lambda: limit_findings(site))
        ask(f"ALTER DATABASE {role[len('app_'):]} CONNECTION LIMIT 22")
        of_role, of_database = limit_findings(site)
        assert f"may open 24 connections (12 for each instance), and ROLE {role} allows 23" in of_role["text"], of_role
        assert "DATABASE" in of_database["text"] and "allows 22" in of_database["text"], of_database
        for finding in (of_role, of_database):
            ask(shlex.split(finding["fix"])[2])
        assert limit_findings(site) == []
        for instance in instances:
            instance.stop()


def test_each_connection_string_counts_and_too_many_sources_are_refused_with_advice():
    def sources(count):
        return "".join(f", {{name: t{n}, store: '{site.url}{'&' if '?' in site.url else '?'}application_name=t{n}', schema: billing}}" for n in range(count))

    with Site() as site:
        site.configure(site.erp(), sources=sources(1))
        assert json.loads(site.run("config", "check", "--json").out) == {
            "connections": 18, "pools": [{"setting": "store", "connections": 12}, {"setting": "sources[1].store", "connections": 6}]}
        site.configure(site.erp(), sources=sources(64))
        refused = site.folder.run("config", "check")
        assert refused.status == 3 and "split them over several files" in refused.out + refused.err, refused


tap.run(globals())
