# docs: every setting, error code, C function and SQL function is on a reference page, and a missing one is noticed.
import contextlib
import pathlib
import re
import shutil
import subprocess
import tempfile

from pages import ROOT
from support import tap


def reference(root, *options):
    return subprocess.run([ROOT / "tools/reference", "--root", root, *options], capture_output=True, text=True, check=False)


@contextlib.contextmanager
def copy_of_the_sources():
    with tempfile.TemporaryDirectory(prefix="trilha-reference-") as folder:
        root = pathlib.Path(folder)
        for part in ("src", "include", "sql", "docs", "bindings/node/src", "console/src"):
            shutil.copytree(ROOT / part, root / part)
        yield root


def append(path, text):
    with path.open("a", encoding="utf-8") as file:
        file.write(text)


def test_the_reference_pages_list_and_describe_everything_in_the_sources():
    done = reference(ROOT, "--check")
    assert done.returncode == 0, done.stdout + done.stderr


def test_a_new_entry_fails_the_check_until_the_pages_are_refreshed():
    with copy_of_the_sources() as root:
        append(root / "src/foundation/base/error.c", 'x = trilha_error_set(err, TRILHA_LIMIT, "SAMPLE_TOO_LONG", "more than %d samples", n);\n')
        append(root / "include/trilha/version.h", "/** Takes a sample. More follows. */\nTRILHA_API void trilha_sample(void);\n")
        append(root / "sql/postgres/outbox/29990101000000_sample.sql", "-- Counts samples.\nCREATE FUNCTION {{p}}outbox_sample() RETURNS bigint LANGUAGE sql\n")
        append(root / "sql/postgres/rights/outbox/outbox.rights", "function outbox_sample operator\n")
        schema = root / "docs/trilha.schema.json"
        setting = '"sample_ms": {"description": "Sampling interval", "type": "integer", "default": 7},'
        schema.write_text(schema.read_text(encoding="utf-8").replace('"properties": {', '"properties": {' + setting, 1), encoding="utf-8")
        done = reference(root, "--check")
        assert done.returncode == 1, done
        assert set(re.findall(r"(\w+) is missing", done.stdout)) == {"SAMPLE_TOO_LONG", "trilha_sample", "sample_ms"}, done
        assert "sql-api.md is out of date" in done.stdout, done

        assert reference(root).returncode == 0
        assert reference(root, "--check").returncode == 0
        assert "| `trilha_sample` | Takes a sample. |" in (root / "docs/reference/c-api.md").read_text(encoding="utf-8")
        assert "`outbox_sample`" in (root / "docs/reference/sql-api.md").read_text(encoding="utf-8").partition("## Internal routines")[2]

        append(root / "src/foundation/base/error.c", 'const char *code = "SAMPLE_UNEXPLAINED";\n')
        done = reference(root)
        assert done.returncode == 1 and "SAMPLE_UNEXPLAINED needs a description" in done.stdout, done


def test_a_new_member_of_a_record_fails_the_check_until_the_types_are_generated():
    with copy_of_the_sources() as root:
        description = root / "docs/openapi.yaml"
        member = "        sample: {type: [integer, 'null'], description: A sample.}\n"
        description.write_text(description.read_text(encoding="utf-8").replace("        head_sequence:", member + "        head_sequence:"), encoding="utf-8")
        files = ["console/src/records.d.ts", "bindings/node/src/relay/outbox-records.ts"]
        done = reference(root, "--check")
        assert done.returncode == 1 and all(f"{name} is out of date" in done.stdout for name in files), done

        assert reference(root).returncode == 0
        for name in files:
            assert "  /** A sample. */\n  sample?: number | null;\n" in (root / name).read_text(encoding="utf-8"), name


def test_no_guide_or_example_calls_an_internal_sql_routine():
    internal = (ROOT / "docs/reference/sql-api.md").read_text(encoding="utf-8").partition("## Internal routines")[2]
    names = set(re.findall(r"`(?:core\.)?(\w+)`", internal))
    pages = [*ROOT.glob("*.md"), *(path for path in ROOT.glob("docs/**/*.md") if path.parent.name != "adr")]
    examples = [path for path in ROOT.glob("examples/**/*.*") if path.suffix in (".md", ".sql", ".c", ".py", ".js", ".ts", ".cs")
                and "node_modules" not in path.parts]
    calls = {(name, str(path.relative_to(ROOT))) for path in [*pages, *examples] if path.is_file() and path.name != "CHANGELOG.md"
             for name in re.findall(r"(?:\bcore\.|\.(?=outbox_|inbox_))(\w+)\(", path.read_text(encoding="utf-8"))}
    assert len(names) > 100 and "outbox_enqueue" in dict(calls)
    assert not (found := sorted(call for call in calls if call[0] in names)), found


def test_each_settings_variable_is_named_as_the_configuration_page_says():
    table = re.findall(r'\{"([a-z_.]+)",\s*"(TRILHA_\w+)"', (ROOT / "src/program/config/settings.c").read_text(encoding="utf-8"))
    assert len(table) >= 40, table
    assert [(name, variable) for name, variable in table if variable != "TRILHA_" + name.upper().replace(".", "_")] == []
    page = (ROOT / "docs/reference/configuration.md").read_text(encoding="utf-8")
    promised = re.findall(r"^\| `((?:(?:dead_letters|telemetry|proxy|serve)\.[\w.]+)|\w+)` \|", page.split("<!-- end -->")[0], re.M)
    assert set(promised) == {name for name, _ in table}


def test_every_other_variable_that_the_program_reads_is_on_the_configuration_page():
    page = (ROOT / "docs/reference/configuration.md").read_text(encoding="utf-8")
    read = {name for path in (ROOT / "src").rglob("*.[ch]") for name in re.findall(r'"(TRILHA_[A-Z_]+)"', path.read_text(encoding="utf-8"))}
    settings = set(re.findall(r'"(TRILHA_\w+)"', (ROOT / "src/program/config/settings.c").read_text(encoding="utf-8")))
    others = read - settings - {"TRILHA_FAULT"}  # only test builds read that one
    assert len(others) >= 5 and [name for name in others if f"`{name}`" not in page] == []


if __name__ == "__main__":
    tap.run(globals())
