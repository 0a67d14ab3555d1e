# tools: run-tests counts subtests, and whatever did not say that it passed has failed.
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile

from support import tap

HERE = pathlib.Path(__file__).parent
ROOT = HERE.parent.parent


def run(programs, *arguments, root=ROOT, env=None):
    """The last line and exit status of run-tests over TAP programs given as {name: shell script}."""
    folder = pathlib.Path(tempfile.mkdtemp())
    try:
        lines = ["project('x')", "sh = find_program('sh')"]
        for name, script in programs.items():
            (folder / f"{name}.sh").write_text(script + "\n", encoding="utf-8")
            kind = "exitcode" if name.startswith("code") else "tap"
            lines.append(f"test('{name}', sh, args : files('{name}.sh'), protocol : '{kind}', timeout : {3 if name == 'hangs' else 120})")
        (folder / "meson.build").write_text("\n".join(lines) + "\n", encoding="utf-8")
        done = subprocess.run([sys.executable, str(root / "tools/run-tests"), "b", *arguments], cwd=folder, env=env, stdout=subprocess.PIPE,
                              stderr=subprocess.PIPE, stdin=subprocess.DEVNULL, text=True, check=False)
        return done.stdout.rstrip("\n").split("\n"), done.returncode
    finally:
        shutil.rmtree(folder)


def test_passed_failed_and_skipped_subtests_are_counted_one_by_one():
    lines, status = run({"good": "echo 1..3; echo ok 1 - a; echo ok 2 - b; echo 'ok 3 - c # SKIP no server'",
                         "bad": "echo 1..2; echo ok 1 - a; echo not ok 2 - wrong; echo '# 3 is not 4'; echo here >&2", "code": "exit 0"})
    assert lines[-1] == "4 passed, 1 failed" and "1 skipped" in lines, lines
    assert "failed: bad: wrong" in lines and "skipped: good: c (no server)" in lines, lines
    told = lines[lines.index("failed: bad: wrong") + 1 : -1]
    assert told == ["  not ok 2 - wrong", "  # 3 is not 4", "  here"], lines
    assert status == 1


def test_a_failure_of_node_is_shown_with_its_explanation():
    lines, _ = run({"node": r"printf '%s\n' 'TAP version 13' 'not ok 1 - wrong' '  ---' '  error: 3 is not 4' '  ...' 'ok 2 - right' 1..2"})
    assert lines[lines.index("failed: node: wrong") + 1 : -1] == ["  not ok 1 - wrong", "    ---", "    error: 3 is not 4"], lines


def test_nested_subtests_of_node_cause_no_warning_and_keep_the_explanation():
    stream = ("'TAP version 13' '    not ok 1 - inner' '      ---' '      ...' '    1..1' 'not ok 1 - outer' '  ---' '  error: |-' '    ' '    ...' '    3 is not 4' "
              "'  ...' '    ok 1 - inner' '    1..1' 'ok 2 - right' 1..2")
    lines, _ = run({"node": rf"{ROOT.resolve()}/tests/support/skips printf '%s\n' {stream}"})
    assert lines[-2:] == ["      3 is not 4", "1 passed, 1 failed"] and not any("UNKNOWN" in line for line in lines), lines


def test_a_misspelt_name_fails_also_beside_a_right_one():
    lines, status = run({"good": "echo 1..1; echo ok 1 - a"}, "good", "god")
    assert (lines[-1], status) == ("0 passed, 1 failed", 1), lines


def test_tests_get_the_installed_node_only_if_the_systems_is_too_old():
    for system, expected in (("v24.9.0", "v26.10.0"), ("v26.0.0", "v26.0.0")):
        with tempfile.TemporaryDirectory() as scratch:
            root = pathlib.Path(scratch)
            for name, version in (("system/node", system), ("build-tools/node-26/bin/node", "v26.10.0")):
                (root / name).parent.mkdir(parents=True)
                (root / name).write_text(f"#!/bin/sh\necho {version}\n", encoding="utf-8")
                (root / name).chmod(0o755)
            (root / "build-tools/node-26/installed").touch()
            (root / "tools").mkdir()
            for name in ("run-tests", "install-node", "private-postgres"):
                shutil.copy(ROOT / "tools" / name, root / "tools")
            lines, status = run({"code": f'test "$(node --version)" = {expected}'}, root=root,
                                env={**os.environ, "PATH": f"{root}/system:{os.environ['PATH']}"})
            assert (lines[-1], status) == ("1 passed, 0 failed", 0), lines


def test_everything_passed_ends_with_zero():
    lines, status = run({"good": "echo 1..1; echo ok 1 - a"})
    assert (lines[-1], status) == ("1 passed, 0 failed", 0), lines


def test_program_that_crashes_hangs_stops_short_or_says_nothing_has_failed():
    lines, status = run({"good": "echo 1..1; echo ok 1 - a", "crashes": "echo 1..2; echo ok 1 - a; kill -9 $$",
                         "hangs": "echo 1..2; echo ok 1 - a; sleep 600", "short": "echo 1..3; echo ok 1 - a", "silent": "exit 0",
                         "status": "echo 1..1; echo ok 1 - a; exit 3"})
    assert (lines[-1], status) == ("5 passed, 5 failed", 1), lines
    failed = {line.split(":")[1].strip() for line in lines if line.startswith("failed: ")}
    assert failed == {"crashes", "hangs", "short", "silent", "status"}, lines


def test_program_that_exits_with_zero_before_its_plan_is_printed_or_fulfilled_has_failed():
    lines, _ = run({"unplanned": "echo ok 1 - a", "skips": "echo 1..3; echo 'ok 1 - a # SKIP no such processor'"})
    assert lines[-1] == "1 passed, 2 failed", lines


def test_a_failure_is_shown_with_its_explanation_when_its_name_ends_in_a_parenthesis():
    lines, _ = run({"theory": "echo 1..2; echo '# the cause'; echo 'not ok 1 - a(b: 1)'; echo ok 2 - c"})
    assert any("the cause" in line for line in lines), lines


def test_run_in_which_nothing_ran_has_failed():
    for programs in ({}, {"skips": "echo '1..0 # SKIP no server'", "code": "exit 77"}):
        lines, status = run(programs)
        assert lines[-1] == "0 passed, 1 failed" and status == 1, (programs, lines)


def test_a_resumed_run_repeats_only_the_programs_that_failed():
    with tempfile.TemporaryDirectory() as name:
        folder = pathlib.Path(name)
        (folder / "meson.build").write_text("""project('x')
foreach name : ['good', 'late', 'later']
  test(name, find_program('sh'), args : ['-c', 'echo $0 >>ran; test -e ../$0', name], workdir : meson.current_build_dir())
endforeach
""", encoding="utf-8")
        for fixed, expected, status in (("good", "good late later", 1), ("late", "late later", 1), ("later", "later", 0)):
            (folder / fixed).touch()
            done = subprocess.run([sys.executable, ROOT / "tools/run-tests", "b", "--failed"], cwd=folder, capture_output=True, check=False)
            assert (sorted((folder / "b/ran").read_text(encoding="utf-8").split()), done.returncode) == (expected.split(), status), done
            (folder / "b/ran").unlink()


def test_a_resumed_run_reports_a_skip_again():
    with tempfile.TemporaryDirectory() as name:
        folder = pathlib.Path(name)
        (folder / "meson.build").write_text("""project('x')
test('skips', find_program('sh'), args : ['-c', 'exit 77'])
test('late', find_program('sh'), args : ['-c', 'test -e ../late'], workdir : meson.current_build_dir())
""", encoding="utf-8")
        for status in (1, 0):
            done = subprocess.run([sys.executable, ROOT / "tools/run-tests", "b", "--failed"], cwd=folder, capture_output=True, text=True, check=False)
            assert done.returncode == status and "skipped: skips" in done.stdout.splitlines(), done
            (folder / "late").touch()


def test_project_that_does_not_build_has_failed():
    lines, status = run({"good": "echo 1..1; echo ok 1 - a"}, "--setup=-Dno_such_option=true")
    assert lines[-1] == "0 passed, 1 failed" and status == 1, lines


tap.run(globals())
