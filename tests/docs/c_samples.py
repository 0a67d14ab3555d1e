# docs: compiles the C samples of the manual.
import pathlib
import re
import shutil
import subprocess

from docs import pages
from support import tap

INCLUDE = pathlib.Path(__file__).resolve().parents[2] / "include"


def compile_samples():
    """A sample that defines no function is compiled as the body of one. Only the installed headers are available."""
    compiler = shutil.which("cc")
    if compiler is None:
        tap.skip("there is no C compiler")
    samples = [(page, text) for page in pages.names() for kind, text in pages.blocks_of(page) if kind == "c"]
    assert len({page for page, _ in samples}) >= 4, samples
    for page, source in samples:
        if not re.search(r"^(?:static )?\w+ \*?\w+\(.*\{$", source, re.M):
            includes = [line for line in source.splitlines() if line.startswith("#include")]
            rest = [line for line in source.splitlines() if not line.startswith("#include")]
            source = "\n".join([*includes, "int main(void) {", *rest, "return 0;", "}", ""])
        done = subprocess.run([compiler, "-std=c99", "-Wall", "-Wextra", "-Wno-unused-parameter", "-Werror", f"-I{INCLUDE}", "-fsyntax-only",
                               "-x", "c", "-"], input=source, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                              check=False)
        assert done.returncode == 0, f"{page}: {done.stdout}"
