# release: records the fixtures and the surface of a release with that release's own program.
"""record.py SOURCE_TREE BUILD_FOLDER, with TRILHA_TEST_POSTGRES_URL set. See README.md."""
import hashlib
import pathlib
import re
import shutil
import subprocess
import sys

import scenario
import surface
from deployment import RELEASED, Deployment


def save(name: str, lines: set[str]) -> None:
    (RELEASED / name).write_text("".join(line + "\n" for line in sorted(lines)), encoding="utf-8")


def without_redundant_nulls(facts: set[str]) -> set[str]:
    return facts - {fact.rpartition(" ")[0] + " null" for fact in facts if not fact.endswith(" null")}


def main(tree: pathlib.Path, build: pathlib.Path) -> None:
    program = build / "trilha"
    shutil.copytree(tree / "include", RELEASED / "include", ignore=shutil.ignore_patterns("meson.build"), dirs_exist_ok=True)
    save("migrations.sha256", {f"{hashlib.sha256(path.read_bytes()).hexdigest()}  {path.relative_to(tree)}" for path in tree.glob("sql/*/*/[0-9]*.sql")})
    if not (RELEASED / "keyring").exists():
        subprocess.run([program, "keyring", "add", RELEASED / "keyring", "--kid", "fixture"], check=True)
    with Deployment("sqlite", program) as site:
        save("program.surface", surface.program_facts(site, build / "src/lib/libtrilha.so", tree))
    documented = set(re.findall(r"(?m)^  (/\S+):$", (tree / "docs/openapi.yaml").read_text(encoding="utf-8")))
    found = {}
    for store in ("sqlite", "postgresql"):
        with Deployment(store, program) as site:
            scenario.populate(site)
            (RELEASED / f"{store}.dump").write_text(site.dump(), encoding="utf-8")
        with Deployment(store, program) as site:
            found[store] = without_redundant_nulls(surface.store_facts(site)[0])
        answered = {fact.split()[2] for fact in found[store] if re.fullmatch(r"route .* answers 20\d", fact)}
        assert documented <= answered, f"no request succeeded on {sorted(documented - answered)}"
    common = found["sqlite"] & found["postgresql"]
    save("stores.surface", common)
    for store, facts in found.items():
        save(f"{store}.surface", facts - common)


if __name__ == "__main__":
    main(pathlib.Path(sys.argv[1]).resolve(), pathlib.Path(sys.argv[2]).resolve())
