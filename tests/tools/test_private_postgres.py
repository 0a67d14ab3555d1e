# tools: a private server crashes and comes back where nobody asks for processes that ended, as in a container whose first
# process is a shell, and while clients connect.
import contextlib
import ctypes
import os
import pathlib
import shutil
import signal
import subprocess
import tempfile

from support import tap

TOOL = pathlib.Path(__file__).parent.parent.parent / "tools" / "private-postgres"
SUBREAPER = 36  # PR_SET_CHILD_SUBREAPER, <sys/prctl.h>
SECONDS = 100


def tool(verb, folder, *words):
    return subprocess.run([TOOL, verb, folder, *words], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True, check=True,
                          timeout=SECONDS).stdout.strip()


def state_of(pid):
    return pathlib.Path(f"/proc/{pid}/stat").read_text(encoding="utf-8").rsplit(")", 1)[1].split()[0]


def postmaster(folder):
    return int((folder / "data/postmaster.pid").read_text(encoding="utf-8").split()[0])


def processes_in(folder):
    found = []
    for cwd in pathlib.Path("/proc").glob("[0-9]*/cwd"):
        with contextlib.suppress(OSError):
            if cwd.readlink() == folder:
                found.append(int(cwd.parent.name))
    return found


@contextlib.contextmanager
def server():
    if not os.environ.get("TRILHA_TEST_POSTGRES_URL"):
        tap.skip("needs PostgreSQL")
    # From now on the orphans below are this process's, which asks for none of them.
    assert ctypes.CDLL(None).prctl(SUBREAPER, 1, 0, 0, 0) == 0
    parent = pathlib.Path(tempfile.mkdtemp(prefix="trilha-private-")).resolve()
    parent.chmod(0o755)
    folder = parent / "server"
    try:
        tool("start", folder, "--no-fsync")
        yield folder
    finally:
        tool("stop", folder)
        shutil.rmtree(parent)


def test_a_server_crashes_and_comes_back_where_its_processes_are_never_asked_for():
    with server() as folder:
        first = postmaster(folder)
        tool("crash", folder)
        assert state_of(first) == "Z", "the case is not the one that is meant"
        tool("resume", folder)
        assert postmaster(folder) != first and state_of(postmaster(folder)) != "Z"
        tool("stop", folder)
        assert not folder.exists()


def test_no_process_survives_a_crash_during_which_a_client_connects():
    with server() as folder:
        # A client connects just after the server's processes are listed, and begins a statement that never looks for the postmaster.
        shims = folder.with_name("shims")
        shims.mkdir()
        (shims / "ps").write_text(f"""#!/bin/sh
{shutil.which("ps")} "$@"
psql "$(cat {folder}/url)" -c 'DO $$ BEGIN LOOP END LOOP; END $$' >/dev/null 2>&1 &
sleep 1
""", encoding="utf-8")
        (shims / "ps").chmod(0o755)
        subprocess.run([TOOL, "crash", folder], env={**os.environ, "PATH": f"{shims}:{os.environ['PATH']}"}, check=True, timeout=SECONDS)
        survivors = processes_in(folder / "data")
        for pid in survivors:
            os.kill(pid, signal.SIGKILL)
        assert not survivors


tap.run(globals())
