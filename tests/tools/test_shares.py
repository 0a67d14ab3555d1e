# tools: the shares of CI's builds run every test program exactly once.
import pathlib
import subprocess
import sys
import tempfile

from support import tap

HERE = pathlib.Path(__file__).resolve().parent
TOOLS = HERE.parent.parent / "tools"

PROJECT = """project('x')
sh = find_program('sh')
made = custom_target('made', output : 'made', command : ['touch', '@OUTPUT@'])
foreach each : [['unit', [], ''], ['slow', ['threads', 'plain'], ''], ['racy', ['threads'], ''], ['both', ['threads'], 'sqlite'],
                ['both', ['threads'], 'postgresql'], ['alone', ['threads'], 'postgresql']]
  test((each[0] + ' ' + each[2]).strip(), sh, args : ['-c', 'test -e made && echo "$0 $TRILHA_TEST_STORE" >>ran', each[0]], depends : made,
       suite : each[1], env : ['TRILHA_TEST_STORE=' + each[2]], workdir : meson.current_build_dir())
endforeach
"""
SHARES = {"gcc": ["slow"], "address": ["both postgresql", "unit"], "thread": ["alone postgresql", "both sqlite", "racy"]}


def test_each_program_runs_in_one_share():
    with tempfile.TemporaryDirectory() as folder:
        def run(tool, *words):
            return subprocess.run([sys.executable, TOOLS / tool, *words], cwd=folder, capture_output=True, text=True, check=False)

        pathlib.Path(folder, "meson.build").write_text(PROJECT, encoding="utf-8")
        for share, expected in SHARES.items():
            done = run("run-tests", share, "--share", share)
            assert done.returncode == 0, done
            ran = pathlib.Path(folder, share, "ran").read_text(encoding="utf-8").splitlines()
            assert sorted(map(str.strip, ran)) == expected, (share, ran)


if __name__ == "__main__":
    tap.run(globals())
