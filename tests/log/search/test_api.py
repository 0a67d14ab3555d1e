# search: POST /api/v1/events/search: who may search what, the audit trail, the rate limit and the time limit.
import concurrent.futures
import json

from support import tap
from support.browse import Checked, sql
from support.server import KIND

ROUTE, CPF, PER_MINUTE = "/api/v1/events/search", "52998224725", 30
CORE = "core_" if KIND == "sqlite" else "core."
TYPE = {"tipo": "a", "versao": "1.0.0", "schema": {"type": "object", "properties": {"cpf": {"x-redacao": "hash"}, "n": {"x-redacao": "manter"}}}}


def numbers(page):
    return [event["payload"]["n"] for event in page["linhas"]]


def add_searches(server, user, count, year):
    row = f"('hashed_field', 'cpf', 'Accessed', 'trilha.hashed-field.searched', '{user}', '{year}-01-01T00:00:00.00Z')"
    sql(server, f"INSERT INTO {CORE}audit_log (entity, entity_id, change_type, action, user_name, created_at) VALUES " + ", ".join([row] * count))


def test_roles_tenants_the_audit_trail_and_the_rate_limit():
    with Checked(access=", viewer_role: viewer, tenant_claim: tenant") as server:
        def run(*words, **more):
            outcome = server.store.run(*words, **more)
            assert outcome.status == 0, outcome

        def search(status=200, token=None, **body):
            return server.ask(ROUTE, {"where": [f"cpf={CPF}"], **body}, status=status, token=token or ana)
        ana, bia = (server.issue("--tenant", "*", "--subject", name) for name in ("ana", "bia"))
        viewer, limited = server.issue("--role", "viewer", "--tenant", "*"), server.issue("--tenant", "acme")
        run("registry", "apply", server.store.write("a.json", json.dumps(TYPE)))
        assert search(422)["code"] == "SEARCH_KEYRING_MISSING"
        server.store.write("trilha.yaml", (server.store.path / "trilha.yaml").read_text() + "keyring: file:keys\n")
        for n, tenant in enumerate(("acme", "beta")):
            run("keyring", "add", "keys", "--kid", f"k{n}")
            assert n > 0 or server.reload()
            run("publish", "--type", "a", "--origin", "app", "--tenant", tenant, stdin=json.dumps({"cpf": CPF, "n": n}))
        assert numbers(search(reason="ticket 7")) == [1, 0] and numbers(search(tenant="acme")) == [0]
        day = search(where=["n=0"])["linhas"][0]["timestamp"][:10]
        assert numbers(search(where=["n=0"], timestamp_fim=day)) == []  # a date is its midnight
        first = search(oldest_first=True, limite=1)
        assert numbers(first) == [0] and first["hashed"] and numbers(search(oldest_first=True, apos=first["proximo"])) == [1]
        assert numbers(search(token=viewer, where=["n=1"])) == [1] and search(403, viewer)["code"] == "SEARCH_FORBIDDEN"
        search(403, limited, where=["n=1"], tenant="beta")
        for wrong in ({"where": CPF}, {"where": [CPF]}, {"where": [[CPF]]}, {"where": []}, {"apos": "x"}):
            assert CPF not in json.dumps(search(400, **wrong))

        add_searches(server, "bia", PER_MINUTE - 3, "2999")
        with concurrent.futures.ThreadPoolExecutor(4) as pool:
            answers = list(pool.map(lambda _: server.call("POST", ROUTE, {"where": [f"cpf={CPF}"]}, token=bia), range(6)))
        refused = [answer for answer in answers if answer.status != 200]
        assert [(each.status, each.headers["retry-after"], each.json()["code"]) for each in refused] == [(429, "60", "SEARCH_RATE_LIMITED")] * 3
        assert numbers(search(token=bia, where=["n=1"])) == [1]
        add_searches(server, "ana", PER_MINUTE, "2024")
        assert numbers(search()) == [1, 0]

        trail = server.rows("/api/v1/audit-logs?action=trilha.hashed-field.searched", token=ana)
        assert len(trail) == 5 + 2 * PER_MINUTE
        assert (trail[0]["user"], trail[0]["metadata"]) == ("ana", {"tipo": None, "tenant": None, "reason": "ticket 7", "address": "127.0.0.1"})
        logged = (server.store.path / "serve.log").read_text()
        assert "payload-search" in logged and CPF not in logged + json.dumps(trail)

        if KIND == "sqlite":
            sql(server, "CREATE TRIGGER no_room BEFORE INSERT ON core_audit_log BEGIN SELECT RAISE(ABORT, 'no room'); END")
        else:
            sql(server, "ALTER TABLE core.audit_log ADD CHECK (false) NOT VALID")
        unaudited = server.call("POST", ROUTE, {"where": [f"cpf={CPF}"]}, token=ana)
        assert unaudited.status >= 500 and b"linhas" not in unaudited.body, unaudited


def test_the_time_limit_returns_what_was_found_and_where_to_continue():
    with Checked() as server:
        count, padding = 20000, "x" * 200
        event_id = "printf('00000000-0000-0000-0000-%012d', n)" if KIND == "sqlite" else "lpad(n::text, 32, '0')::uuid"
        payload = f"""('{{"padding": "{padding}", "rest": ' || (n % 1000) || ', "n": ' || n || '}}')""" + ("" if KIND == "sqlite" else "::jsonb")
        sql(server, f"WITH RECURSIVE s (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM s WHERE n < {count}) "
                    f"INSERT INTO {CORE}event_log (event_id, tipo, origem, payload) SELECT {event_id}, 'raw', 'sql', {payload} FROM s")
        pages = [server.ask(ROUTE, {"where": ["rest=7"], "timeout_ms": 1})]
        while pages[-1]["proximo"] is not None:
            pages.append(server.ask(ROUTE, {"where": ["rest=7"], "timeout_ms": 1, "apos": pages[-1]["proximo"]}))
        assert [n for page in pages for n in numbers(page)] == list(range(19007, 0, -1000))
        assert [page["timed_out"] for page in pages] == [True] * (len(pages) - 1) + [False]
        assert ("SQLite has no payload index" if KIND == "sqlite" else "`trilha log index` adds it") in pages[0]["notice"]


tap.run(globals())
