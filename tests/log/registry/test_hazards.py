# registry: a new version that would lose or expose data is refused, and a registered one stays valid.
import json

from support import tap
from support.lifecycle import Database
from support.restores import Scene
from support.sealed_log import KEEP

TEXT = {"type": "string"}


def fields(**properties: dict) -> dict:
    return {"type": "object", "properties": {"kept": {**TEXT, **KEEP}, **properties}}


def person(pointer: str, **more: str) -> dict:
    return {**TEXT, "x-redacao": {"selar": {"titular": pointer, **more}}}


def apply(db: Database, *versions: tuple[str, dict], verb: str = "apply", status: int = 0) -> str:
    types = [{"tipo": name.partition("@")[0], "versao": name.partition("@")[2] or "1.0.0", "schema": schema} for name, schema in versions]
    done = db.run("registry", verb, db.folder.write("types.json", json.dumps(types)), status=status)
    return done.out + done.err


def refusal(db: Database, *versions: tuple[str, dict]) -> str:
    before = db.run("registry", "list").out
    said = apply(db, *versions, status=3)
    assert "EVENT_TYPE_UNSAFE" in said and db.run("registry", "list").out == before, said
    return said


def test_a_declared_field_is_dropped_or_exposed_only_by_a_rule() -> None:
    with Scene() as scene:
        db = scene.app
        db.run("init", template=True)
        said = refusal(db, ("fine", fields()), ("order", fields(total={"type": "number"})))
        assert '"/total"' in said and '"x-redacao": "manter"' in said
        assert "would be refused" in apply(db, ("order", fields(total={"type": "number"})), verb="check", status=3)
        for schema in (fields(lines={"type": "array", "items": fields(price=TEXT)}),
                       fields(tags={"anyOf": [{"type": "array", "items": TEXT}, {"type": "null"}], **KEEP}),
                       fields(labels={"type": "object", "additionalProperties": {**TEXT, **KEEP}}),
                       fields(name={"allOf": [{**TEXT, **KEEP}, {"x-redacao": "hash"}]}),
                       fields(paid={"type": "boolean", "x-redacao": {"arredondar": 1}}),
                       {**KEEP, "anyOf": [{"properties": {"cpf": {"x-redacao": "hash"}}, "required": ["a"]}, {"required": ["b"]}]}):
            refusal(db, ("order", schema))
        apply(db, ("removed", fields(total={"x-redacao": "remover"})), ("whole", {**fields(total=TEXT), **KEEP}),
              ("open", {**fields(), "additionalProperties": True}), ("loose", {**fields(), "additionalProperties": {}}))


def test_one_erasure_cannot_reach_two_kinds_of_people() -> None:
    def nested(name: str) -> dict:
        return fields(**{name: fields(id=person(f"/{name}/id"))})
    customer, employee = fields(customer=person("/customer")), fields(employee=person("/employee"))
    both = fields(customer=person("/customer"), employee=person("/employee"))
    with Scene() as scene:
        db = scene.app
        db.run("init", template=True)
        assert '"categoria"' in refusal(db, ("order", customer), ("shift", employee))
        refusal(db, ("order", nested("customer")), ("shift", nested("employee")))
        refusal(db, ("customer.created", fields(id=person("/id"))), ("employee.hired", fields(id=person("/id"))))
        refusal(db, ("sale", both))
        apply(db, ("order", customer), ("invoice", nested("customer")), ("customer.created", fields(id=person("/id"))))
        refusal(db, ("shift", employee))
        refusal(db, ("order@1.1.0", both))
        apply(db, ("shift", fields(employee=person("/employee", categoria="employee"))))


def test_a_version_that_an_earlier_release_registered_can_be_applied_again_and_continued() -> None:
    old = fields(employee=person("/employee"), total=TEXT)
    with Scene() as scene:
        db = scene.app
        db.run("init", template=True)
        apply(db, ("order", fields(customer=person("/customer"))))
        db.register_unchecked("shift", "1.0.0", old)
        apply(db, ("shift", old), ("other", fields()))
        apply(db, ("shift", old), verb="check")
        assert '"/total"' in refusal(db, ("shift", old), ("shift@1.1.0", old))
        apply(db, ("shift", old), ("shift@1.1.0", fields(employee=person("/employee"), total={**TEXT, "x-redacao": "remover"})))


def test_a_new_type_can_name_the_people_whom_a_registered_one_knows_by_an_integer() -> None:
    def numbered(name: str) -> dict:
        return fields(**{name: {**person(f"/{name}"), "type": "integer"}})
    with Scene() as scene:
        db = scene.app
        db.run("init", template=True)
        refusal(db, ("order", numbered("customerId")), ("invoice", numbered("customerId")))
        db.register_unchecked("order", "1.0.0", numbered("customerId"))
        apply(db, ("invoice", numbered("customer_id")))
        refusal(db, ("shift", numbered("employeeId")))


if __name__ == "__main__":
    tap.run(globals())
