"""The simulator's kept histories that need a broker."""
import os
import subprocess
import sys

from cluster import cluster
from support.program import ROOT


def test_the_kept_histories_with_a_topic_pass():
    scripts = [path for path in sorted((ROOT / "tests/simulate/kept").glob("*.history")) if "'kafka'" in path.read_text()]
    done = subprocess.run([sys.executable, ROOT / "tests/simulate/simulate.py", sys.argv[1], "--no-shrink", *scripts], text=True, check=False,
                          env={**os.environ, "TRILHA_TEST_KAFKA": str(cluster()["folder"])}, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
    assert scripts and done.returncode == 0, done.stdout
