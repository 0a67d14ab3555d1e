# costs: the registry's commands take instructions in proportion to their input, and unchanged types cost the store one row.
#
#   test_registry.py TRILHA
import json
import os
import re
import shutil
import subprocess

from support import tap
from support.program import PROGRAM, Folder, environment

SCALE = int(os.environ.get("TRILHA_REGISTRY_SCALE", "1"))
GROWTH, SLACK = 4, 1.1  # a quadratic cost would grow 16-fold
KEEP = {"type": "string", "x-redacao": "manter"}
REQUIRE = {"x-trilha": {"compatibilidade": "exigir"}}


def instructions(folder, *words, status=0, inside=None):
    """Of a whole run, or of the calls of the functions that match `inside`."""
    if shutil.which("valgrind") is None:
        tap.skip("valgrind is not installed")
    tool = ["--tool=cachegrind", "--cache-sim=no", "--cachegrind-out-file=profile"] if inside is None else \
        ["--tool=callgrind", f"--toggle-collect={inside}", "--callgrind-out-file=profile"]
    done = subprocess.run(["valgrind", *tool, PROGRAM, "registry", *words], cwd=folder.path, env=environment(), capture_output=True, text=True, check=False)
    assert done.returncode == status, (done.stdout[:2000], done.stderr[:2000])
    return int(re.search(r"^summary: (\d+)", (folder.path / "profile").read_text(), re.M)[1])


def entry(schema, minor=0, tipo="t"):
    return {"tipo": tipo, "versao": f"1.{minor}.0", "schema": {"type": "object", **schema}}


def wide(n, changed):
    sealed = {"type": ["string", "null"], "x-redacao": {"selar": {"titular": "/f0", "categoria": "person"}}}
    fields = {f"f{i}": sealed if i % 4 == 1 else KEEP for i in range(n)}
    size = {**KEEP, "enum": [f"v{i}" for i in range(n + changed)]}
    return {"required": list(fields), "properties": {**fields, **({"new": KEEP} if changed else {}), "size": size}}


def linked(n, changed):
    def fields(i):
        return {"id": KEEP, **{f"r{k}": {"$ref": f"#/$defs/d{(i * 3 + k) % n}"} for k in (1, 2, 3)}, **({"new": KEEP} if changed and i == n - 1 else {})}
    return {"$ref": "#/$defs/d0", "$defs": {f"d{i}": {"type": "object", "properties": fields(i)} for i in range(n)}}


def unions(n, changed):
    def branches(required):
        return [{"type": "object", "required": [required or f"f{i}"], "properties": {"kind": {**KEEP, "const": f"k{i}"}, f"f{i}": KEEP}}
                for i in range(-changed, n)]
    return {"properties": {"one": {"oneOf": branches("kind")}, "any": {"anyOf": branches("kind")}, "optional": {"oneOf": branches(None)},
                           "literal": {"x-redacao": "manter", "anyOf": [{"const": f"v{i}"} for i in range(-changed, n)]}}}


def reused(n, changed):
    definition = {"type": "object", "properties": {f"f{i}": KEEP for i in range(n + changed)}}
    return {"properties": {f"use{i}": {"$ref": "#/$defs/d"} for i in range(n)}, "$defs": {"d": definition}}


def long_tuple(n, changed):
    return {"properties": {"row": {"type": "array", "prefixItems": [{**KEEP, "maxLength": 1 + changed}] * n, "items": False}}}


def is_linear(name, n, versions_of, *commands):
    with Folder() as folder:
        folder.run("init")
        for command in commands:
            counts = []
            for size in n * SCALE, n * SCALE * GROWTH:
                folder.write("t.json", json.dumps(versions_of(size)))
                counts.append(instructions(folder, *command.split(), "t.json"))
            growth = counts[1] / counts[0]
            print(f"# {name}, {command}: {counts} instructions, {growth:.1f} times for {GROWTH} times the size")
            assert growth <= GROWTH * SLACK, growth


def pair_is_linear(shape, n):
    is_linear(shape.__name__, n, lambda size: [entry(shape(size, changed), changed) for changed in (0, 1)], "check", "typescript")


def test_fields_and_values():
    pair_is_linear(wide, 300)


def test_definitions():
    pair_is_linear(linked, 60)


def test_branches():
    pair_is_linear(unions, 50)


def test_uses_of_a_definition():
    pair_is_linear(reused, 150)


def test_items_of_a_tuple():
    pair_is_linear(long_tuple, 300)


def test_versions_that_add_to_each_other():
    def history(size):
        return [entry({**REQUIRE, "properties": {"id": {**KEEP, "maxLength": 1 + i}}}, i) for i in range(size)]
    is_linear("versions", 25, history, "apply --dry-run")


def test_unchanged_types_cost_the_store_no_more_with_ten_times_the_versions():
    counts = []
    for size in 2, 20:
        with Folder() as folder:
            folder.write("t.json", json.dumps([entry({**REQUIRE, **wide(5, 0)}, i, f"t{k}") for k in range(10) for i in range(size)]))
            assert folder.run("init").status == 0 and folder.run("registry", "apply", "t.json").status == 0
            counts.append(instructions(folder, "apply", "t.json", inside="sqlite3_step"))
            assert size == 2 or instructions(folder, "apply", "t.json", inside="trilha_schema_compile") == 0
    print(f"# instructions in SQLite: {counts}")
    assert 0 < counts[1] <= 1.5 * counts[0]


if __name__ == "__main__":
    tap.run(globals())
