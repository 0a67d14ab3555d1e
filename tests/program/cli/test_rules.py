# cli: warnings of `registry apply`, `registry explain` and `registry check`.
import concurrent.futures
import json

from support import tap
from support.program import Folder

KEEP, HASH = {"type": "string", "x-redacao": "manter"}, {"type": "string", "x-redacao": "hash"}
SEALED = {"type": "string", "x-redacao": {"selar": {"titular": "/id"}}}
TYPO = {"components": {"schemas": {"A": {"type": "string", "x-redacao": "mantr"}}}}
TO_TYPO = {"$ref": "#/components/schemas/A"}


def version(versao="1.0.0", root=None, **fields):
    return json.dumps({"tipo": "t", "versao": versao, "schema": {"type": "object", "properties": {"id": KEEP, **fields}, **(root or {})}})


def registry(folder, text, *words):
    return folder.run("registry", *words, "-", stdin=text)


def test_of_two_conflicting_strict_applies_at_once_one_is_refused():
    rivals = version("1.0.0+a", f=KEEP), version("1.0.0+b", f={**KEEP, "type": "integer"})  # each is compared with the other
    with Folder() as folder, concurrent.futures.ThreadPoolExecutor(2) as pool:
        folder.run("init")
        for n in range(12):
            texts = [text.replace('"t"', f'"t{n}"') for text in rivals]
            assert sorted(pool.map(lambda text: registry(folder, text, "apply", "--strict").status, texts)) == [0, 3]


def test_apply_names_each_surprise_and_strict_registers_nothing():
    rounded = {"type": "number", "x-redacao": {"arredondar": 1}}
    with Folder() as folder:
        folder.run("init")
        for text, expected in [
            (version(f={"type": "string"}), "/f: no rule"),
            (version(f={"anyOf": [{"type": "array", "items": {"type": "string"}}, {"type": "null"}], "x-redacao": "manter"}), "/f: its rule does not apply"),
            (version(f={"type": "object", "additionalProperties": KEEP}), "/f/*: names that"),
            (version(f={"allOf": [KEEP, HASH]}), "/f: its subschemas have different rules"),
            (version(f={"type": "object", "x-redacao": "remover", "properties": {"g": KEEP}}), "/g/x-redacao: this rule applies to no"),
            (version(f={"allOf": [KEEP], "nullable": True}), "nullable does not admit null"),
            (version(f={"type": "string", "x-redacao": {"selar": {"titular": "/who"}}}), "names no field"),
            (version(root=TYPO, f=TO_TYPO), "/A/x-redacao: malformed"),
            (version(root={"x-trilha": {"compatibilidad": "exigir"}}), "#/x-trilha: malformed"),
            (version(lat={"anyOf": [rounded]}, lng={"anyOf": [KEEP]}), "/lat: not stored if"),
            (version(root={"x-redacao": "manter"}, f={"anyOf": [HASH, {"type": "number"}]}), "/f: one branch protects it"),
        ]:
            warned, strict = registry(folder, text, "apply", "--dry-run"), registry(folder, text, "apply", "--strict")
            is_harmless = any(words in expected for words in ("applies to no", "nullable", "names no field"))
            assert warned.status == (0 if is_harmless else 3) and expected in warned.err and strict.status == 3, (text, warned, strict)
        assert folder.run("registry", "list", "--json").out == ""


def test_a_near_miss_of_the_keyword_and_an_unknown_option_are_refused():
    with Folder() as folder:
        folder.run("init")
        for name in "x-redação", "x-redac\u0327a\u0303o", "X-Redacao", "x_redacao", "redacao", "x-redaction", "x-redacoa":
            done = registry(folder, version(cpf={"type": "string", name: "hash"}), "apply")
            assert done.status == 3 and "REDACTION_KEYWORD_MISSPELT" in done.out and "cpf" in done.out, (name, done)
        assert "SCHEMA_OPTION_INVALID" in registry(folder, version(root={"x-trilha": {"validade_selados": 5}}), "apply").out
        assert "SCHEMA_OPTION_INVALID" in registry(folder, version(root={"x-trilha": {"validade": "1d"}}, f=SEALED), "apply").out
        for text in version(root=TYPO, id=TO_TYPO), version(root=TYPO, f=TO_TYPO, g=SEALED):  # release 0.1.0 refused these too
            assert "REDACTION_RULE_UNKNOWN" in registry(folder, text, "apply").out
        assert registry(folder, version(redacao=KEEP, root={"readOnly": True}), "apply", "--strict").status == 0


def test_an_extension_that_only_resembles_the_keyword_is_registered():
    with Folder() as folder:
        folder.run("init")
        for name in "x-relacao", "x-edicao", "x-reacao":
            text = version(root={name: "cliente"}, id={**KEEP, name: "cliente"}, other={**KEEP, name: {"tabela": "cliente"}})
            assert (done := registry(folder, text, "apply", "--dry-run", "--strict")).status == 0, (name, done)


def test_nullable_admits_null_in_a_branch_of_a_union():
    branches = [{"properties": {"kind": {"const": kind, "x-redacao": "manter"}, "f": {**KEEP, "nullable": True}}} for kind in "ab"]
    with Folder() as folder:
        folder.run("init")
        assert registry(folder, version(root={"oneOf": branches}), "apply").status == 0
        assert folder.run("publish", "--type", "t", "--origin", "test", stdin='{"kind": "a", "f": null}').status == 0
        assert json.loads(folder.run("events", "replay").out)["payload"] == {"kind": "a", "f": None}


def test_explain_shows_a_sample_before_and_after_without_a_store():
    with Folder() as folder:
        folder.write("p.json", json.dumps({"id": "1", "text": "x", "cpf": "2", "more": 3}))
        done = registry(folder, version(text=SEALED, cpf=HASH), "explain", "--json", "--sample", "p.json")
        sample = json.loads(done.out)["sample"]
        assert sample["sealed"] == ["/text"] and sample["after"].pop("cpf").startswith("h1:example:") and sample["after"] == {"id": "1"}
        folder.write("p.json", '{"at": "2026-12-01T10:00:00"}')
        naive = registry(folder, version(at={**KEEP, "format": "date-time"}), "explain", "--sample", "p.json")
        assert naive.status == 3 and "offset is missing" in naive.err, naive


def test_check_gives_the_result_the_reason_and_an_example():
    code = {**KEEP, "pattern": r"^[A-Z]{2}-\d+$"}
    with Folder() as folder:
        folder.run("init")
        registry(folder, version(code=code, cpf=HASH, text=SEALED), "apply")
        for change, status, expected in [
            ({"new": KEEP}, 0, "compatible with 1.0.0"),
            ({"root": {"required": ["id"]}}, 3, "/id is now required\n    valid before, refused now: {}"),
            ({"code": {**code, "maxLength": 5}}, 3, 'refused now: {"code":"AA-000"}'),
            ({"code": {**code, "pattern": r"^[A-Z]{2}-\w+$"}}, 3, "undecided against 1.0.0"),
            ({"cpf": KEEP}, 3, "/cpf becomes readable: hashed -> kept"),
            ({"text": KEEP}, 3, "/text becomes readable: sealed -> kept"),
            ({"versao": "2.0.0", "cpf": KEEP}, 0, "the first of its major version"),
        ]:
            done = registry(folder, version(**{"versao": "1.1.0", "code": code, "cpf": HASH, "text": SEALED, **change}), "check")
            assert done.status == status and expected in done.out, (change, done)


def test_apply_warns_of_a_breaking_version_and_refuses_it_once_the_type_asks():
    with Folder() as folder:
        folder.run("init")
        registry(folder, version(root={"required": ["id"]}), "apply")
        warned = registry(folder, version("1.1.0", id={**KEEP, "maxLength": 3}), "apply", "--dry-run")
        assert warned.status == 0 and "breaking against 1.0.0" in warned.err, warned
        assert registry(folder, version("1.9.0", {"x-trilha": {"compatibilidade": "exigir"}}), "apply").status == 0
        refused = registry(folder, version("1.10.0", {"required": ["id"]}), "apply")
        assert refused.status == 3 and "EVENT_TYPE_INCOMPATIBLE" in refused.out, refused
        assert registry(folder, version("2.0.0", {"required": ["id"]}), "apply").status == 0


def linked(count, versao="1.0.0", last=None, wraps=True, **more):
    """Definitions that each refer to the next three. The last one has the fields of `last`."""
    def fields(i):
        return {"cpf": HASH, **{f"r{k}": {"$ref": f"#/$defs/d{(i + k) % count}"} for k in (1, 2, 3) if wraps or i + k < count}}
    defs = {f"d{i}": {"type": "object", "properties": {**fields(i), **((last or {}) if i == count - 1 else {})}} for i in range(count)}
    return version(versao, {"$defs": defs}, root_field={"$ref": "#/$defs/d0"}, **more)


def test_changes_behind_shared_and_recursive_definitions_are_decided():
    with Folder() as folder:
        folder.run("init")
        for count, wraps in (6, True), (12, True), (200, True), (200, False):
            def check(last, count=count, wraps=wraps):
                return registry(folder, f"[{linked(count, wraps=wraps)}, {linked(count, '1.1.0', last, wraps)}]", "check")
            assert (done := check({"new": KEEP})).status == 0, done
            assert (done := check({"cpf": {**HASH, "maxLength": 3}})).out.count("/cpf has a new or changed maxLength") == 1 and "breaking" in done.out, done
            assert (done := check({"cpf": KEEP})).out.count("/cpf becomes readable") == 1 and done.status == 3, done
            explained = json.loads(registry(folder, linked(count, wraps=wraps), "explain", "--json").out)
            assert sum(f["pointer"].endswith("/cpf") for f in explained["fields"]) == count and explained["warnings"] == [], explained
            assert ": unknown;" not in registry(folder, linked(count, wraps=wraps), "typescript").out


def test_a_reference_that_moves_to_a_readable_definition_is_reported():
    def schema(versao, target):
        parsed = json.loads(linked(6, versao, {"r1": {"$ref": f"#/$defs/{target}"}}, shown={"$ref": "#/$defs/open"}))
        parsed["schema"]["$defs"]["open"] = {"type": "object", "properties": {"cpf": KEEP}}
        return parsed
    with Folder() as folder:
        folder.run("init")
        done = registry(folder, json.dumps([schema("1.0.0", "d0"), schema("1.1.0", "open")]), "check")
        assert "/root_field/r2/r3/r1/cpf becomes readable: hashed -> kept" in done.out, done


def tagged(**branches):
    return {"oneOf": [{"type": "object", "required": ["kind"], "properties": {"kind": {**KEEP, "const": tag}, "value": value}}
                      for tag, value in branches.items()]}


def conditional(**branches):
    return {"type": "object", "required": ["kind"], "properties": {"kind": {**KEEP, "enum": sorted(branches)}},
            "allOf": [{"if": {"properties": {"kind": {"const": tag}}}, "then": {"properties": {"value": value}}} for tag, value in branches.items()]}


def findings(folder, older, newer):
    root = {"$defs": {name: {"type": "object", "properties": {"cpf": rule}} for name, rule in (("hashed", HASH), ("kept", KEEP))}}
    done = registry(folder, f"[{version('1.0.0', root, other=KEEP, u=older)}, {version('1.1.0', root, other=KEEP, u=newer)}]", "check", "--json")
    [comparison] = json.loads(done.out.splitlines()[1])["comparisons"]
    assert comparison["result"] == "compatible", comparison
    return [" ".join(finding.values()) for finding in comparison["readable"] + comparison["erasure"]]


def test_a_field_that_is_readable_in_another_branch_is_still_watched():
    hashed, kept = {"$ref": "#/$defs/hashed"}, {"$ref": "#/$defs/kept"}
    for_other = {**SEALED, "x-redacao": {"selar": {"titular": "/other"}}}
    with Folder() as folder:
        folder.run("init")
        for union in tagged, conditional:
            older = union(site=KEEP, email=HASH, phone=HASH)
            assert findings(folder, older, union(site=KEEP, email=HASH, phone=KEEP)) == ["/u/value hashed kept"]
            assert findings(folder, older, union(site=HASH, email=KEEP, phone=HASH)) == ["/u/value hashed kept"]
            assert findings(folder, older, union(blog=KEEP, phone=HASH, email=HASH, site=KEEP)) == []
            assert findings(folder, union(a=kept, b=hashed, c=hashed), union(a=kept, b=hashed, c=kept)) == ["/u/value/cpf hashed kept"]
            assert findings(folder, union(a=SEALED, b=for_other), union(a=for_other, b=SEALED)) == ["/u/value subject"]
        older, newer = tagged(a=kept, b=KEEP), tagged(a=kept, b=KEEP)
        older["oneOf"][0]["x-redacao"] = "remover"
        assert "/u/value/cpf dropped kept" in findings(folder, older, newer) and findings(folder, newer, older) == []
        number, flag = {"type": "integer", "x-redacao": "hash"}, {"type": "boolean", "x-redacao": "manter"}
        assert findings(folder, {"anyOf": [HASH, number, flag]}, {"anyOf": [KEEP, number, flag]}) == ["/u hashed kept"]


def test_conditions_exclude_each_other_only_if_their_tag_is_required():
    def reasons(folder, union):
        explained = json.loads(registry(folder, version("1.0.0", {}, u=union), "explain", "--json").out)
        return {outcome["reason"] for field in explained["fields"] for outcome in field["outcomes"]}

    with Folder() as folder:
        assert "conflict" in reasons(folder, {**conditional(a=KEEP, b=HASH), "required": []})
        assert not {"conflict", "too_complex"} & reasons(folder, conditional(**{f"t{i}": HASH if i % 2 else KEEP for i in range(20)}))


def test_a_union_written_as_conditions_takes_a_branch_and_an_optional_field():
    def schema(versao, tags, branches, **more):
        conditions = [{"if": {"properties": {"kind": {"const": tag}}}, "then": {"required": [tag], "properties": {tag: KEEP, **more}}} for tag in branches]
        return version(versao, {"required": ["kind"], "allOf": conditions}, kind={**KEEP, "enum": list(tags)})
    with Folder() as folder:
        folder.run("init")
        for old_tags, more, status in ("ab", {}, 0), ("ab", {"note": KEEP}, 0), ("abc", {}, 3), ("ab", {"id": {"maxLength": 1}}, 3):
            done = registry(folder, f"[{schema('1.0.0', old_tags, 'ab')}, {schema('1.1.0', 'abc', 'abc', **more)}]", "check")
            assert done.status == status and ("compatible" in done.out) == (status == 0), done


def test_a_name_that_was_listed_under_a_condition_is_not_taken_for_unused():
    root = {"if": {"required": ["id"]}, "then": {"properties": {"note": KEEP}}}
    with Folder() as folder:
        folder.run("init")
        for note, expected in (KEEP, "compatible with"), ({**KEEP, "type": "integer"}, "breaking against"):
            assert expected in (done := registry(folder, f"[{version(root=root)}, {version('1.1.0', root, note=note)}]", "check")).out, done


def test_a_small_shared_definition_is_explained_at_each_use():
    with Folder() as folder:
        address = {"$ref": "#/$defs/a"}
        done = registry(folder, version(root={"$defs": {"a": {"properties": {"zip": HASH}}}}, billing=address, shipping=address), "explain")
        assert "/billing/zip" in done.out and "/shipping/zip" in done.out, done


def test_a_field_that_returns_with_another_type_breaks_only_the_version_that_had_it():
    history = [version("1.0.0"), version("1.1.0", a=KEEP), version("1.2.0"), version("1.3.0", b=KEEP), version("1.10.0", b=KEEP, a={**KEEP, "type": "integer"})]
    with Folder() as folder:
        folder.run("init")
        last = json.loads(registry(folder, f"[{','.join(reversed(history))}]", "check", "--json").out.splitlines()[0])
        assert {c["versao"]: c["result"] for c in last["comparisons"]} == \
            {"1.0.0": "compatible", "1.1.0": "breaking", "1.2.0": "compatible", "1.3.0": "compatible"}, last


def test_control_characters_of_a_name_are_escaped_in_an_example():
    name = "a\u009b\u202eb"
    with Folder() as folder:
        folder.run("init")
        done = registry(folder, f"[{version(**{name: KEEP})}, {version('1.1.0', **{name: {**KEEP, 'type': 'integer'}})}]", "check")
        assert json.loads(done.out.split("refused now: ")[1].splitlines()[0]) == {name: "a"} and done.out.isascii(), done


if __name__ == "__main__":
    tap.run(globals())
