# docs: the program that README shows compiles, both languages tell the same, and every link of the documents leads somewhere.
import pathlib
import re
import subprocess
import tempfile

import pages
from c_samples import compile_samples
from pages import ROOT
from support import tap
from support.manual import section
from tidy_rules.documents import anchors_of

READMES = ("README.md", "LEIA-ME.md")
GUIDES = {"csharp": "docs/guide/dotnet.md", "ts": "docs/guide/nestjs.md"}


def test_both_readmes_have_the_same_sections_links_and_figures():
    english, portuguese = (pages.read(page) for page in READMES)
    for pattern in (r"^## ", r"^\* ", r"\]\((?!README|LEIA-ME)[^)]*\)", r"<!-- figure .*?-->", r"`trilha [a-z][^`]*`"):
        assert re.findall(pattern, english, re.M) == re.findall(pattern, portuguese, re.M) != [], pattern


def test_the_dotnet_guide_begins_with_the_tested_first_use_of_the_packages():
    assert pages.blocks_of(GUIDES["csharp"])[:4] == pages.blocks_of("bindings/dotnet/README.md")[:4]


def test_both_readmes_open_with_the_two_commands_and_excerpts_of_the_tested_programs():
    """tests/dotnet and tests/orm build and run the quick starts' programs. Each paragraph of an excerpt is a run of their lines."""
    def unindented(code):
        return "".join(f"\n{line.strip()}" for line in code.splitlines()) + "\n"

    for page in READMES:
        text, excerpts = pages.read(page), pages.blocks_of(page)[1:]
        assert re.findall(r"^make (\w+)", "\n".join(text.splitlines()[:20]), re.M) == ["demo", "test"], page
        assert [kind for kind, _ in excerpts] == list(GUIDES), page
        for kind, excerpt in excerpts:
            program = next(code for each, code in pages.blocks_of(GUIDES[kind]) if each == kind)
            assert program in section(GUIDES[kind], "Quick start") and f"]({GUIDES[kind]}#quick-start)" in text, (page, kind)
            assert len(text[:text.index(excerpt)].split()) < 200 and len(excerpt.splitlines()) <= 12, (page, kind)
            assert [part for part in excerpt.split("\n\n") if unindented(part) not in unindented(program)] == [], page


def test_every_printed_c_sample_compiles_without_a_warning():
    compile_samples()


def test_every_test_that_the_page_of_guarantees_names_exists():
    page = pages.read("docs/reference/guarantees.md")
    names = re.findall(r"`([A-Za-z]+(?:_[a-z0-9]+){4,})`", page)
    files = [*ROOT.glob("tests/**/test_*.[cp]*"), *ROOT.glob("tests/kafka/*.py"), *ROOT.glob("bindings/dotnet/tests/**/*Tests.cs")]
    sources = "".join(path.read_text(encoding="utf-8") for path in files if path.suffix in (".c", ".py", ".cs"))
    assert len(names) >= 10 and [name for name in names if name not in sources] == []
    assert [path for path in re.findall(r"`((?:tests|bindings)/[^`]*)`", page) if not (ROOT / path).exists()] == []


def manual():
    return [page for page in pages.names() if page.startswith("docs/") and not page.startswith("docs/adr/")]


def test_the_index_lists_every_page_and_both_readmes_lead_to_it():
    index = pages.read("docs/README.md")
    assert [page for page in manual() if f"]({page.removeprefix('docs/')})" not in index] == ["docs/README.md"]
    assert all("](docs/README.md)" in pages.read(readme) for readme in ("README.md", "LEIA-ME.md"))


def test_every_page_that_the_program_or_a_package_prints_exists():
    """In help and error texts, installed headers, the console and the packages' READMEs. `trilha errors explain` prints the links of its page."""
    folders = ("src", "include", "man", "packaging", "console/src", "sql/postgres/routines", "bindings/node/src", "bindings/node/native", "bindings/dotnet/src")
    files = [path for folder in folders for path in (ROOT / folder).rglob("*") if path.is_file() and not {"bin", "obj"} & set(path.relative_to(ROOT).parts)]
    printed = set(pages.links_of("docs/reference/error-codes.md"))
    for path in [*files, *ROOT.glob("bindings/*/README.md")]:
        printed.update(re.findall(r"\b(docs/[\w/.-]+\.(?:md|json|yaml))(?:#([\w-]+))?", path.read_text(encoding="utf-8", errors="replace")))
    assert len(printed) >= 40 and [path for path, _ in printed if not (ROOT / path).exists()] == []
    assert [(path, anchor) for path, anchor in printed if anchor and anchor not in anchors_of(pages.read(path))] == []


def test_the_pages_with_figures_show_the_stored_results():
    for page in ("docs/performance.md", "bench/README.md", "bench/dotnet/README.md", "bench/nestjs/README.md", "README.md", "LEIA-ME.md"):
        done = subprocess.run([ROOT / "bench/figures", "--check", ROOT / page], stderr=subprocess.PIPE, text=True, check=False)
        assert done.returncode == 0, done.stderr


def test_the_plots_of_the_benchmarks_show_the_stored_results():
    done = subprocess.run([ROOT / "bench/plots", "--check"], stderr=subprocess.PIPE, text=True, check=False)
    assert done.returncode == 0, done.stderr


def test_a_benchmark_fails_for_an_error_or_a_clear_regression_but_not_for_a_missed_target():
    with tempfile.TemporaryDirectory() as folder:
        results = pathlib.Path(folder) / "results.json"
        for rate, time, status, expected in ((0.9, 2, 3, 0), (0.8, 2.5, 3, 0), (0.5, 2.5, 3, 1), (0.8, 4, 3, 1), (0.7, 2, 2, 2)):
            before = results.exists() and results.read_text()
            script = f"echo 'rate {rate} bar >= 1 MISSED x'; echo 'time {time} bar <= 1 MISSED x'; exit {status}"
            done = subprocess.run([ROOT / "bench/record", results, "sh", "-c", script], capture_output=True, check=False)
            assert (done.returncode, results.read_text() == before) == (expected, expected != 0), done


def test_every_link_of_the_documents_leads_somewhere():
    documents = [path for path in ROOT.rglob("*.md") if not path.relative_to(ROOT).parts[0].startswith((".", "build"))
                 and "node_modules" not in path.parts]
    assert len(documents) >= 20, documents
    missing = []
    for document in documents:
        text = re.sub(r"^```.*?^```", "", document.read_text(encoding="utf-8"), flags=re.M | re.S)
        for link in re.findall(r"\]\(([^)#\s]+)(?:#[^)]*)?\)", text):
            if "://" not in link and not (document.parent / link).exists():
                missing.append((document.relative_to(ROOT).as_posix(), link))
    assert not missing, missing


if __name__ == "__main__":
    tap.run(globals())
