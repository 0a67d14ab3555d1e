# standards: the program as process 1 of a PID namespace, and on a read-only root.
import contextlib
import json
import os
import pathlib
import pty
import re
import signal
import subprocess
import urllib.request

from outbox import STORE, Outbox
from rig import in_namespaces
from support import program, tap, wait_until
from support.stores import ORDER_TYPE

WORKER = ("worker", "run", *STORE, "--destination", "shop", "--timeout", "600", "--lease", "700")
WAITS = ("--exec", "sh", "-c", "touch started; until test -e go; do sleep 0.05; done")


def children(pid):
    listed = subprocess.run(["ps", "-o", "pid=", "--ppid", str(pid)], capture_output=True, text=True, check=False).stdout
    return [int(word) for word in listed.split()]


def is_pending(pid):
    return re.search(r"ShdPnd:\s*0*[1-9a-f]", pathlib.Path(f"/proc/{pid}/status").read_text()) is not None


@contextlib.contextmanager
def container(folder, *words, before=(), stdin=subprocess.PIPE, pid_one=("--pid", "--kill-child")):
    """Yields unshare, which exits as its child does, and the outside id of process 1."""
    with subprocess.Popen([*in_namespaces(*pid_one), *before, program.PROGRAM, *words], cwd=folder.path, env=program.environment(), stdin=stdin,
                          stdout=subprocess.PIPE, stderr=subprocess.DEVNULL) as process:
        try:
            yield process, wait_until(lambda: children(process.pid))[0]
        finally:
            process.kill()


def test_orphans_of_a_command_are_reaped():
    with Outbox() as outbox:
        for number in range(3):
            outbox.enqueue(str(number))
        orphan = "(until test -e go; do sleep 0.05; done) >/dev/null 2>&1 &"
        with container(outbox, *WORKER, "--exec", "sh", "-c", orphan) as (process, one):
            wait_until(lambda: not outbox.lanes() and len(children(one)) >= 3)
            (outbox.path / "go").touch()
            wait_until(lambda: len(children(one)) <= 1)
            os.kill(one, signal.SIGTERM)
            assert process.wait(program.TIMEOUT_S) == 0


def test_the_first_sigterm_lets_a_send_finish_and_the_second_does_not():
    for signals, status in ((1, 0), (2, 128 + signal.SIGTERM)):
        with Outbox() as outbox:
            outbox.enqueue()
            with container(outbox, *WORKER, *WAITS) as (process, one):
                wait_until((outbox.path / "started").exists)
                os.kill(one, signal.SIGTERM)
                wait_until(lambda one=one: not any(map(is_pending, (one, *children(one)))))
                if signals == 1:
                    (outbox.path / "go").touch()
                while signals == 2 and process.poll() is None:  # two that are close together count as one
                    with contextlib.suppress(subprocess.TimeoutExpired, ProcessLookupError):
                        os.kill(one, signal.SIGTERM)
                        process.wait(0.2)
                assert process.wait(program.TIMEOUT_S) == status and len(outbox.lanes()) == signals - 1


def test_one_ctrl_c_on_a_terminal_counts_once():
    keyboard, terminal = pty.openpty()
    with Outbox() as outbox, open(keyboard, "wb", buffering=0) as keys, open(terminal, "rb") as stdin:
        outbox.enqueue()
        with container(outbox, *WORKER, *WAITS, before=("setsid", "--ctty"), stdin=stdin) as (process, _):
            wait_until((outbox.path / "started").exists)
            keys.write(b"\x03")
            os.read(keyboard, 16)  # the echo: the signal has been sent
            (outbox.path / "go").touch()
            assert process.wait(program.TIMEOUT_S) == 0 and not outbox.lanes()


def test_a_command_without_a_handler_ends_on_sigterm_and_exit_statuses_pass():
    with program.Folder() as folder:
        os.mkfifo(folder.path / "trilha.yaml")
        with container(folder, "config", "check") as (process, one), open(folder.path / "trilha.yaml", "wb"):
            os.kill(one, signal.SIGTERM)
            assert process.wait(program.TIMEOUT_S) == 128 + signal.SIGTERM
        assert subprocess.run([*in_namespaces("--pid", "--fork"), program.PROGRAM, "no-such-command"], capture_output=True, check=False).returncode == 2


READ_ONLY = """
mount --bind data data
for place in / /tmp /var/tmp /dev/shm "$PWD"; do mount -o remount,bind,ro "$(findmnt -no TARGET --target "$place" | tail -n 1)"; done
for place in / /tmp /var/tmp /dev/shm "$PWD"; do if test -w "$place"; then echo "$place is writable" >&2; exit 1; fi; done
export HOME=/nonexistent TMPDIR= TRILHA_STORE=sqlite:data/trilha.db
trilha=$1
{
  "$trilha" init
  "$trilha" registry apply type.json
  echo '{"pedido": "P-1"}' | "$trilha" publish --type pedido.criado --origin loja
  "$trilha" consume --colony D-4 --type pedido.criado --from start --once --each --shell 'cat > data/consumed'
  "$trilha" worker run --store sqlite:data/app.db --schema billing --destination shop --once --stdout > data/sent
  "$trilha" backup data/backup.db
  "$trilha" token issue data/dev.pem > data/token
} >&2
exec "$@"
"""


def test_only_the_data_folder_needs_to_be_writable():
    with Outbox() as outbox:
        outbox.enqueue()
        outbox.write("data/.keep", "")
        for path in outbox.path.glob("app.db*"):
            path.rename(outbox.path / "data" / path.name)
        outbox.write("type.json", json.dumps(ORDER_TYPE))
        outbox.write("trilha.yaml", "serve: {api: {port: 0, allow: [127.0.0.1]}, status: {port: 0}, access: {keys: [data/dev.pem.pub]}}\n")
        with container(outbox, "serve", before=("sh", "-ec", READ_ONLY, "sh"), pid_one=("--mount", "--pid", "--kill-child")) as (process, one):
            port = re.search(rb"port (\d+)", program.read_lines(process, 1)[0]).group(1).decode()
            request = urllib.request.Request(f"http://127.0.0.1:{port}/api/events",
                                             headers={"Authorization": "Bearer " + (outbox.path / "data/token").read_text().strip()})
            with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=program.TIMEOUT_S) as answer:
                assert json.load(answer)["total"] == 1
            os.kill(one, signal.SIGTERM)
            assert process.wait(program.TIMEOUT_S) == 0
        assert "P-1" in (outbox.path / "data/consumed").read_text() and "invoice.issued" in (outbox.path / "data/sent").read_text()


if __name__ == "__main__":
    tap.run(globals())
