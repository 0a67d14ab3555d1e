"""The unit of latency targets: one durable commit on this machine, measured in the same run."""
import os
import pathlib
import statistics
import subprocess
import sys
import tempfile

COMMITS = 500


def commit_ms() -> float:
    """The median time of a prepared one-row INSERT on the server that bench/against-postgres started."""
    url = os.environ.get("TRILHA_TEST_POSTGRES_URL")
    if not url:
        sys.exit("latencies are compared with a PostgreSQL commit: run this benchmark through bench/against-postgres")
    environment = {**os.environ, "PATH": os.environ["PATH"] + ":/usr/lib/postgresql/15/bin"}
    subprocess.run(["psql", "-Xq", url, "-c", "SET client_min_messages = warning; CREATE TABLE IF NOT EXISTS bench_commit (n bigserial PRIMARY KEY)"],
                   check=True, env=environment)
    with tempfile.TemporaryDirectory(prefix="trilha-bench-") as folder:
        subprocess.run(["pgbench", "-n", "-M", "prepared", "-t", str(COMMITS), "--log", "-f", "-", url], text=True, check=True, cwd=folder,
                       input="INSERT INTO bench_commit DEFAULT VALUES;\n", stdout=subprocess.DEVNULL, env=environment)
        log, = pathlib.Path(folder).iterdir()
        return statistics.median(int(line.split()[2]) for line in log.read_text(encoding="ascii").splitlines()) / 1000
