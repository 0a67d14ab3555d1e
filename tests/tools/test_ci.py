# tools: the gate chooses the tests of what changed, and a full run runs every program once.
import collections
import contextlib
import fnmatch
import io
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
import unittest.mock

from ci_steps import catalogue, changes, durations, full, linters, names, needs, runner, unavailable
from ci_steps.catalogue import Variant
from ci_steps.changes import Program
from support import tap

ROOT = pathlib.Path(__file__).resolve().parent.parent.parent

TESTS = {"relay": "tests/relay/one.sh", "relay slow": "tests/relay/two.sh", "log": "tests/log/one.sh"}
PLAIN = Variant("plain", f"{sys.executable} {ROOT}/tools/run-tests build $RUN_FLAGS")
PASSES = 'echo "$1" >>ran; echo 1..2; echo ok 1; echo ok 2\n'


def write(path, text="changed\n"):
    pathlib.Path(path).parent.mkdir(parents=True, exist_ok=True)
    pathlib.Path(path).write_text(text, encoding="utf-8")


def commit(*paths):
    for path in paths:
        write(path)
    changes.git("add", "-A")
    changes.git("-c", "user.name=t", "-c", "user.email=t@example.org", "-c", "commit.gpgsign=false", "commit", "-m", "step")
    return changes.git("rev-parse", "HEAD")[0]


@contextlib.contextmanager
def project():
    with tempfile.TemporaryDirectory() as folder, contextlib.chdir(folder), contextlib.redirect_stdout(io.StringIO()):
        write("meson.build", "project('x')\n" + "".join(
            f"test('{name}', find_program('sh'), args : [files('{path}'), '{name}'], protocol : 'tap', timeout : 600, workdir : meson.current_build_dir())\n"
            for name, path in TESTS.items()))
        for path in TESTS.values():
            write(path, PASSES)
        write(".gitignore", "build*\n")
        write(".ci/affects", "sql/* : tests/log/\n.ci/* *.md : pack\n")
        write(".ci/allowed-skips", "no such processor\n")
        durations.write({"relay": 1, "relay slow": 2, "log": 1})
        changes.git("init")
        write(changes.VERIFIED, commit())
        commit()
        subprocess.run(["meson", "setup", "build"], capture_output=True, check=True)
        yield


def affected():
    affects = changes.Affects([*changes.programs_of("build").values(), Program("pack")])
    return [name for name in affects.ranked(changes.changed_files(), durations.of([*TESTS, "pack"])) if name != "pack"]


def call(pack="echo pack >>build/ran", variants=(PLAIN,), left_out=()):
    """A full run: what ran, the programs that did not pass, the totals and the summary."""
    write("build/ran", "")
    run, head = runner.Runner(), changes.head()
    times, repeats = full.run(run, variants, {"pack": pack}, left_out)
    summary = full.finish(run, head, TESTS, times, repeats)
    return sorted(pathlib.Path("build/ran").read_text(encoding="utf-8").splitlines()), sorted(TESTS.keys() - times), (run.passed, run.failed), summary


def verified():
    return changes.VERIFIED.read_text(encoding="utf-8").strip()


def test_the_newest_change_comes_first_and_an_unknown_file_affects_everything_last():
    with project():
        commit("tests/relay/README.md")
        assert affected() == []
        commit("src/relay/deep/ação.c")
        assert affected() == ["relay", "relay slow"]
        commit("include/all.h")
        assert affected() == ["relay", "relay slow", "log"]
        commit("sql/append.sql")
        assert affected() == ["log", "relay", "relay slow"]
        write("tests/relay/two.sh")
        assert affected() == ["relay slow", "relay", "log"]


def test_the_rules_of_a_file_share_the_time_and_its_folder_gets_the_most():
    seconds = {f"{name}-{part}": 10 for name in ("relay", "node", "dotnet") for part in range(1, 9)} | {"workers": 25}
    with project():
        write(".ci/affects", "src/relay/* : node\nsrc/* : dotnet\nsrc/*claim* : workers\n")
        affects = changes.Affects(Program(name, (f"tests/{name.partition('-')[0]}/test.c",)) for name in seconds)
        first = [name.partition("-")[0] for name in affects.ranked({"src/relay/claim.c": 0}, seconds)[:13]]
    assert collections.Counter(first) == {"relay": 8, "node": 2, "dotnet": 2, "workers": 1}, first


def test_an_affected_test_with_the_name_of_the_file_comes_early():
    sources = {f"node-{number}": f"node/{number}.test.ts" for number in range(5)} | {"node-retry": "node/retry.test.ts", "c-retry": "c/test_retry.c"}
    with project():
        write(".ci/affects", "bindings/* : node-*\n")
        affects = changes.Affects(Program(name, (source,)) for name, source in sources.items())
        ranked = affects.ranked({"bindings/retry.ts": 0}, dict.fromkeys(sources, 10) | {"node-retry": 50})
    assert ranked[:2] == ["node-0", "node-retry"] and "c-retry" not in ranked, ranked


def test_a_name_selects_its_parts_and_no_other_program():
    programs = ["soak", "soak-1", "soak-12", "soak-recovery", "soak-recovery-1", "soak_18"]
    assert names.matching(programs, "soak") == programs[:3]
    assert names.matching(programs, "*-recovery") == programs[3:5]
    assert names.matching(programs, "soak-1") == ["soak-1"]


def test_the_parts_of_a_python_program_run_each_case_once():
    cases = {f"test_{number}": print for number in range(7)} | {"test_unregistered": None}
    chosen = []
    for part in (1, 2, 3):
        with unittest.mock.patch.dict(os.environ, TRILHA_TEST_PART=f"{part}/3", TRILHA_TEST=""):
            chosen.append("".join(name for name, _ in tap.selected(cases)))
    assert chosen == ["036", "14", "25"]


def test_a_program_waits_for_a_release_unless_its_sources_have_changed():
    with project():
        write(full.BEFORE_RELEASE, "# a comment\n\nrelay?slow : packaging/*\nlog\n")
        affects = changes.Affects([*changes.programs_of("build").values(), Program("pack")])
        assert full.left_to_release(affects, ["src/log/append.c"]) == {"relay slow", "log"}
        assert full.left_to_release(affects, ["packaging/Dockerfile"]) == {"log"}
        assert full.left_to_release(affects, [TESTS["log"]]) == {"relay slow"}
        assert call(left_out={"log"})[0] == ["pack", "relay", "relay slow"] and verified() == changes.head()
        assert durations.read()["log"] == 1


def test_without_the_verified_commit_everything_has_changed():
    with project():
        write(changes.VERIFIED, "1" * 40)
        assert sorted(affected()) == sorted(TESTS)


def test_a_rule_that_names_no_test_is_an_error():
    with project(), contextlib.suppress(LookupError):
        write(".ci/affects", "sql/* : renamed\n")
        raise AssertionError(affected())


def test_each_pattern_of_the_rules_matches_a_file():
    """Otherwise the gate would not select the tests of a file that has moved."""
    if not (ROOT / ".git").exists():
        tap.skip("this copy has no git history")
    with contextlib.chdir(ROOT):
        files = changes.files()
        patterns = [pattern for path, side in ((changes.AFFECTS, 0), (full.BEFORE_RELEASE, 2)) for line in path.read_text(encoding="utf-8").splitlines()
                    if not line.startswith("#") for pattern in line.partition(" : ")[side].split()]
    assert not (unmatched := [pattern for pattern in patterns if not fnmatch.filter(files, pattern)]), unmatched


def test_a_budget_charges_a_serial_program_in_full_and_passes_over_what_does_not_fit():
    seconds = {"serial": 80, "too long": 101, "fits": 75, "too much": 50, "short": 20}
    assert durations.fill([Program(name, parallel=name != "serial") for name in seconds], seconds, 100) == ["serial", "fits", "short"]


def test_a_budget_charges_an_installation_once():
    browser, broker = needs.Need("browser", "", 60, ""), needs.Need("broker", "", 30, "")
    needed = {"page": {browser}, "login": {browser}, "topic": {broker}, "plain": set()}
    assert durations.fill(map(Program, needed), dict.fromkeys(needed, 50), 100, needed) == ["page", "login", "plain"]


def test_linters_get_the_changed_files_and_after_a_change_of_their_settings_all():
    with project():
        commit("a.c", "b.c", "A.cs", "B.cs", "tests/release/0.5.0/Recorded.cs")
        assert set(linters.commands(linters.files_to_check(["README.md", "deleted.c"]))) == {"tidy"}
        commands = linters.commands(linters.files_to_check(["a.c", ".csharpierrc.json"]))
        assert commands["format-c"].endswith("-Werror a.c") and commands["format-csharp"].endswith("check A.cs B.cs"), commands


def test_a_full_run_keeps_no_pass_and_records_the_commit_only_if_nothing_failed():
    with project():
        everything = ["log", "pack", "relay", "relay slow"]
        write(TESTS["log"], PASSES + "exit 1\n")
        ran, failed, totals, summary = call(pack="echo pack >>build/ran; false")
        assert (ran, failed, totals) == (everything, ["log"], (6, 2)) and verified() != changes.head()
        assert "T=log\n" in summary and "; false\n" in summary, summary
        write(TESTS["log"], PASSES)
        assert call()[:3] == (everything, [], (7, 0)) and verified() == changes.head()


def test_a_program_runs_in_its_share_and_the_first_build_runs_the_rest():
    with project():
        write("meson.build", pathlib.Path("meson.build").read_text().replace("'log'], ", "'log'], suite : 'threads', "))
        thread = Variant("thread", PLAIN.command.replace(" build ", " build-thread "))
        assert call(variants=(PLAIN, thread))[:3] == (["pack", "relay", "relay slow"], [], (7, 0))
        assert pathlib.Path("build-thread/ran").read_text() == "log\n"


def test_a_full_run_fails_if_the_commit_changes_meanwhile():
    with project():
        before = verified()
        assert call(pack="git reset --soft HEAD~")[2] == (7, 1) and verified() == before


def test_a_build_folder_that_accepts_warnings_is_recognised():
    with project():
        assert catalogue.accepts_warnings("build") and not catalogue.accepts_warnings("build-new")
        subprocess.run(["meson", "configure", "build", "-Dwerror=true"], capture_output=True, check=True)
        assert not catalogue.accepts_warnings("build")


def test_the_callers_environment_does_not_choose_the_tests():
    with tempfile.TemporaryDirectory() as folder, contextlib.chdir(folder):
        shutil.copytree(ROOT / ".ci", ".ci")
        shutil.copy(ROOT / "Makefile", ".")
        write("tools/ci", "import os; os.system('make --dry-run test test-all sanitize')")
        leaks = dict.fromkeys(("T", "PART", "TEST_BUILD", "ASAN_BUILD"), "leaked") | {"MAKEFLAGS": "T=leaked"}
        commands = subprocess.run([".ci/run"], env=os.environ | leaks, capture_output=True, text=True, check=True).stdout
        assert "run-tests" in commands and "leaked" not in commands, commands


def test_a_second_signal_does_not_interrupt_the_stopping_of_the_steps():
    with tempfile.TemporaryDirectory(prefix="trilha-ci.") as folder, contextlib.chdir(folder):
        changes.git("init")
        write("tools/install-deps", "#!/bin/sh\nexec 9>alive; flock 9; turns=$(seq 30); trap 'kill $CI_PID' TERM; sleep 1; kill $CI_PID\n"
                                    "for _ in $turns; do sleep 1; done; touch survived\n")
        os.chmod("tools/install-deps", 0o755)
        done = subprocess.run(["sh", "-c", 'CI_PID=$$ exec "$@"', "sh", sys.executable, ROOT / "tools/ci"], env=os.environ | {"TMPDIR": folder}, check=False)
        subprocess.run(["flock", "alive", "true"], check=True)
        assert done.returncode == 143 and not os.path.exists("survived")


def test_a_skip_is_a_failure_unless_it_is_allowed():
    with project():
        write(TESTS["log"], "echo '1..0 # SKIP no server'")
        write(TESTS["relay"], "echo 1..1; echo 'ok 1 - wide # SKIP no such processor'")
        assert call()[1:3] == (["log"], (3, 1))
        write(TESTS["log"], "echo '1..0 # SKIP no such processor'")
        assert call()[1:3] == ([], (3, 0))


def test_a_skip_counts_also_in_a_step_that_starts_its_test_program_itself():
    with project():
        run = runner.Runner()
        assert not run.step("deployment", "echo 1..1; echo 'ok 1 - rolls # SKIP no SDK'")
        assert not run.step("deployment", "echo '1..0 # SKIP no SDK'")
        shutil.copy(ROOT / ".ci/unavailable", ".ci")
        assert run.step("dist", "echo 1..1; echo 'ok 1 - loads # SKIP Node for musl is not installed'")
        assert (run.failed, run.skipped) == (2, 3)


def test_a_listed_tool_excuses_only_its_own_skips_and_only_while_it_is_missing() -> None:
    with project():
        write(".ci/unavailable", "[Broker]\nregistry = Far\ninstalled = build/broker-*\nskips = no broker\nuntested = nothing is sent\n")
        write(TESTS["log"], "echo '1..0 # SKIP no server'")
        write(TESTS["relay"], "echo '1..0 # SKIP no broker'")
        assert call()[1] == ["log"]
        assert unavailable.notices() == ["unavailable: Broker (from Far) is not installed, so nothing is sent"]
        write("build/broker-1", "")
        assert call()[1] == ["log", "relay"] and not unavailable.notices()


if __name__ == "__main__":
    tap.run(globals())
