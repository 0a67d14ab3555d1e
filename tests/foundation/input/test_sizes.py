# input: the cost of reading a file follows its size. Instructions and bytes are counted, not seconds.
import re
import resource
import shutil
import subprocess

from support import tap
from support.program import PROGRAM, TIMEOUT_S, Folder, environment

MIB = 1 << 20
VALIDATE = ("schema", "validate", "--schema", "any.json")


def instructions(folder, name, content):
    folder.write(name, content)
    done = subprocess.run(["valgrind", "--tool=cachegrind", "--cache-sim=no", "--cachegrind-out-file=/dev/null", PROGRAM, *VALIDATE, name],
                          cwd=folder.path, env=environment(), capture_output=True, text=True, timeout=TIMEOUT_S, check=True)
    return int(re.search(r"I\s+refs:\s+([\d,]+)", done.stderr)[1].replace(",", ""))


def limited(folder, *words, mebibytes=150, stdin=None):
    def limit():
        resource.setrlimit(resource.RLIMIT_AS, (mebibytes * MIB, mebibytes * MIB))

    done = subprocess.run([PROGRAM, *words], cwd=folder.path, env=environment(), stdin=stdin, preexec_fn=limit, capture_output=True, text=True,
                          timeout=TIMEOUT_S, check=False)
    return done.returncode, done.stdout + done.stderr


def test_ten_times_the_input_takes_ten_times_the_instructions():
    if shutil.which("valgrind") is None:
        tap.skip("valgrind is not installed")
    shapes = {"line.jsonl": lambda n: '"' + "x" * (1_000_000 * n) + '"\n',
              "indented.jsonl": lambda n: '{\n"a": "' + "x" * (30_000 * n) + '"\n}\n',
              "keys.yaml": lambda n: "".join(f"key{i:06}: '[['\n" for i in range(500 * n))}
    with Folder() as folder:
        folder.write("any.json", "{}")
        start = instructions(folder, "empty.json", "{}")
        for name, content in shapes.items():
            small, large = (instructions(folder, name, content(n)) - start for n in (1, 10))
            print(f"# {name}: {small} and {large} instructions")
            # The bracketed YAML values cause trial parses, which add between one and two more passes.
            assert large < (16 if name == "keys.yaml" else 13) * small, (name, small, large)


def test_deep_yaml_is_refused_in_little_memory():
    with Folder() as folder:
        for text in ("a: " + "[" * 1_000_000 + "]" * 1_000_000, "a: '" + "[" * 300 + "'\nb: " + "{a: " * 500_000 + "}" * 500_000):
            status, said = limited(folder, "registry", "apply", folder.write("deep.yaml", text))
            assert status == 3 and "255 nested collections [YAML_DEPTH]" in said, said


def test_brackets_inside_yaml_text_are_no_nesting():
    with Folder() as folder:
        folder.write("any.json", "{}")
        assert folder.run(*VALIDATE, folder.write("text.yaml", f"a: '{'[' * 999}'\n# {'{' * 999}\nb: |\n  {'[' * 9999}\n")).status == 0


def test_yaml_that_needs_more_memory_than_there_is_says_so():
    with Folder() as folder:
        folder.write("any.json", "{}")
        status, said = limited(folder, *VALIDATE, folder.write("wide.yaml", "[" + "1," * 1_000_000 + "1]"), mebibytes=80)
        assert status == 0 or "NO_MEMORY" in said, said


def test_endless_and_oversized_input_is_refused_in_little_memory():
    with Folder() as folder:
        for words in (("registry", "apply"), ("config", "check", "--config"), ("publish", "--type", "a.b", "--origin", "x")):
            with subprocess.Popen(["yes"], stdout=subprocess.PIPE) as endless:
                status, said = limited(folder, *words, "/dev/stdin", stdin=endless.stdout)
            assert status == 3 and "FILE_TOO_LARGE" in said, said
        assert folder.run("init").status == 0
        with open(folder.path / "huge.ndjson", "wb") as huge:
            huge.writelines(b"x" * MIB for _ in range(300))
        status, said = limited(folder, "publish", "--ndjson", "huge.ndjson", mebibytes=250)
        assert status == 1 and said.count("LINE_TOO_LONG") == 1, said


tap.run(globals())
