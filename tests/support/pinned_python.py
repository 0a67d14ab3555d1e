# support: the Python packages that `tools/install-tools test` installs.
import os
import pathlib
import sys

PREFIX = (pathlib.Path(__file__).resolve().parents[2] / "build-tools/test").resolve()


def activate() -> None:
    """Makes them importable. Call it before any side effect: conda's packages need conda's interpreter, under which the test restarts."""
    if not (PREFIX / "conda-meta").exists():
        sys.path.insert(1, str(PREFIX / "lib/python{}.{}/site-packages".format(*sys.version_info)))
    elif pathlib.Path(sys.prefix).resolve() != PREFIX:
        os.execv(PREFIX / "bin/python", [PREFIX / "bin/python", *sys.orig_argv[1:]])
