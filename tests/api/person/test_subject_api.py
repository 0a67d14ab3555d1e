# person: POST /api/v1/subjects/*: roles, tenants, the audit trail, and that the subject stays out of the server's log.
import json

from support import tap
from support.browse import Checked

ROUTE, WHO = "/api/v1/subjects/", "52998224725"
SEALED = {"x-redacao": {"selar": {"titular": "/who"}}}
TYPE = {"tipo": "a", "versao": "1.0.0", "schema": {"type": "object", "properties": {"who": SEALED, "text": SEALED}}}


def test_an_operator_reports_exports_and_erases_within_the_tenants_of_the_token():
    with Checked(access=", viewer_role: viewer, tenant_claim: tenant") as server:
        def ask(verb, token, status=200, **body):
            return server.ask(ROUTE + verb, {"subject": WHO, "reason": "ticket 7", **body}, status=status, token=token)

        def configure(more):
            server.store.write("trilha.yaml", original + "keyring: file:keys\nerasure_ledger: keys.erasures\n" + more)
            assert server.reload()
        everyone, acme = server.issue("--tenant", "*", "--subject", "ana"), server.issue("--tenant", "acme", "--subject", "bia")
        viewer = server.issue("--role", "viewer", "--tenant", "*")
        original = (server.store.path / "trilha.yaml").read_text()
        server.succeed("keyring", "add", "keys", "--kid", "one")
        configure("")
        server.succeed("registry", "apply", server.store.write("a.json", json.dumps(TYPE)))
        for tenant in ("acme", "beta"):
            payload = json.dumps({"who": WHO, "text": f"secret of {tenant}"})
            assert server.store.run("publish", "--type", "a", "--origin", "app", "--tenant", tenant, stdin=payload).status == 0

        for verb in ("report", "export", "erase"):
            ask(verb, viewer, 403, tenant="acme")
            ask(verb, acme, 403, tenant="beta")
        ask("export", acme, 400, reason="")
        ask("report", acme, 400, dry_run=False)
        assert ask("report", acme, 404, subject="nobody")["code"] == "SUBJECT_NOT_FOUND"
        assert "secret" not in json.dumps(ask("report", acme))
        assert [r["event"]["payload"]["text"] for r in ask("export", acme)["records"]] == ["secret of acme"]
        preview = ask("erase", acme)
        assert preview["dry_run"] and preview["records"] == [{"kind": "event", "state": "sealed", "tipo": "a", "tenant_id": "acme", "count": 1}]
        subject = ask("erase", acme, dry_run=False)["titular_id"]
        assert [r["state"] for r in ask("report", acme)["records"]] == ["erased", "tombstone"]
        assert [r["state"] for r in ask("report", everyone, tenant="beta")["records"]] == ["sealed"]
        trail = [row for row in server.rows("/api/v1/audit-logs?entity=subject", token=everyone) if row["entity_id"] == subject]
        assert {row["action"] for row in trail} >= {"trilha.subject.reported", "trilha.subject.exported", "trilha.subject.erased"}
        assert {row["user"] for row in trail} == {"bia"} and WHO not in json.dumps(trail)

        assert server.store.run("publish", "--type", "a", "--origin", "app", stdin=payload).status == 0
        untenanted = ask("erase", everyone, 503)["result"]
        assert not untenanted["complete"] and [r["tenant_id"] for r in untenanted["records"] if r["kind"] == "tenant"] == ["beta"]
        assert not ask("report", everyone, 503, tenant="acme")["result"]["complete"]
        assert ask("report", everyone, tenant="acme", exact=True)["complete"]
        assert ask("report", acme)["complete"], "a tenant learns nothing of the others"
        ask("erase", everyone, 503, dry_run=False)

        configure("sources: [{name: shop, store: 'sqlite:hidden-path.db'}]\n")
        problem = ask("report", everyone, 503, tenant="beta")
        assert problem["code"] == "SUBJECT_INCOMPLETE" and "hidden-path" not in json.dumps(problem)
        assert [(r["kind"], r["state"]) for r in problem["result"]["records"]] == [("event", "sealed"), ("outbox", "unreached")]
        logged = (server.store.path / "serve.log").read_text()
        assert "subject-erase" in logged and WHO not in logged


def test_a_damaged_id_is_refused_and_a_real_one_with_a_point_is_not() -> None:
    digits = {"type": "object", "properties": {"who": {"x-redacao": {"selar": {"titular": "/who", "forma": "digitos"}}}}}
    with Checked() as server:
        server.succeed("keyring", "add", "keys", "--kid", "one")
        server.store.write("trilha.yaml", (server.store.path / "trilha.yaml").read_text() + "keyring: file:keys\nerasure_ledger: keys.erasures\n")
        assert server.reload()
        server.succeed("registry", "apply", server.store.write("a.json", json.dumps({**TYPE, "schema": digits})))
        for who in ("175", "28.5", WHO):
            assert server.store.run("publish", "--type", "a", "--origin", "app", stdin=json.dumps({"who": who})).status == 0
        for verb in ("report", "export", "erase"):
            for damaged in ("17.5", "17,5", "-175"):
                assert server.ask(ROUTE + verb, {"subject": damaged, "reason": "ticket"}, status=400)["code"] == "SUBJECT_AMBIGUOUS"
            for real in ("28.5", "529.982.247-25"):
                assert server.ask(ROUTE + verb, {"subject": real, "reason": "ticket"})["records"]


if __name__ == "__main__":
    tap.run(globals())
