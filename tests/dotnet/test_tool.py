"""test_tool.py BUILD [PACKAGES]: `dotnet trilha`, installed as a local tool from the packed file."""
import functools
import http.cookiejar
import os
import pathlib
import select
import shutil
import signal
import subprocess
import urllib.request

from dotnet.packed import SCRATCH, TIMEOUT_S, packages, shell
from support import tap

STORE = "Data Source=loja são.db;Default Timeout=5"


@functools.cache
def project() -> pathlib.Path:
    packages()
    shutil.rmtree(pathlib.Path(os.environ["DOTNET_CLI_HOME"], ".dotnet/toolResolverCache"), ignore_errors=True)
    shell('dotnet new tool-manifest; dotnet tool install Trilha.Tool --source "$TRILHA_PACKAGES"', SCRATCH.name)
    return pathlib.Path(SCRATCH.name)


def trilha(*words: str, status: int = 0, given: str = "", **variables: str) -> subprocess.CompletedProcess[str]:
    done = subprocess.run(["dotnet", "trilha", *words], cwd=project(), input=given, capture_output=True, text=True, timeout=TIMEOUT_S, check=False,
                          env=os.environ | {"LC_ALL": "C.UTF-8"} | variables)
    assert done.returncode == status, done
    return done


def test_arguments_arrive_unchanged() -> None:
    assert trilha("--help").stdout.startswith("usage: dotnet trilha")
    for word in ('a "b" $c \\', "ação *"):
        assert word in trilha(word, status=2).stderr.replace("\\\\", "\\")


def test_a_printed_command_runs_as_printed() -> None:
    lanes = ("outbox", "lanes", "--store", "Data Source=my shop.db;Default Timeout=5")
    assert "`dotnet ef migrations add" in trilha(*lanes, "--schema", "outbox_shop", status=1).stderr
    trilha("outbox", "install", *lanes[2:], "--schema", "outbox_shop")
    advised = trilha("dlq", "list", *lanes[2:], status=4).stderr.split("`")[1]
    assert advised.startswith("dotnet trilha status"), advised
    shell(advised, SCRATCH.name)
    assert "only outbox, outbox_shop" in trilha(*lanes).stderr


def test_standard_input_and_the_exit_status_pass_through() -> None:
    (project() / "number.json").write_text('{"type": "number"}')
    for document, status in (("1", 0), ("[]", 3)):
        trilha("schema", "validate", "--schema", "number.json", "-", given=document, status=status)


def test_it_leaves_no_temporary_file_and_needs_no_permission_from_the_package() -> None:
    temporary = project() / "temporary"
    temporary.mkdir()
    programs = list(pathlib.Path(os.environ["NUGET_PACKAGES"]).glob("trilha.tool/**/trilha"))
    for program in programs:
        program.chmod(0o644)
    trilha("version", TMPDIR=str(temporary))
    assert programs and not [path for path in temporary.iterdir() if not path.is_dir()]


def test_doctor_checks_an_outbox() -> None:
    trilha("outbox", "install", "--store", STORE, "--schema", "outbox_shop")
    assert "outbox outbox_shop, lanes: ok" in trilha("doctor", "--verbose", "--store", STORE).stdout


def test_the_console_serves_an_outbox_without_a_log_until_ctrl_c_or_sigterm() -> None:
    trilha("outbox", "install", "--store", "Data Source=console.db", "--schema", "outbox_shop")
    # A terminal signals the whole process group, and a supervisor only the process that it started.
    for send, number in ((os.killpg, signal.SIGINT), (os.kill, signal.SIGTERM)):
        with subprocess.Popen(["env", "--default-signal", "dotnet", "trilha", "console", "--store", "Data Source=console.db"], cwd=project(),
                              stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True, start_new_session=True) as console:
            try:
                assert select.select([console.stdout], [], [], TIMEOUT_S)[0], "no link"
                browser = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPCookieProcessor(http.cookiejar.CookieJar()))
                assert b"<html" in browser.open(console.stdout.readline().strip(), timeout=TIMEOUT_S).read()
                send(console.pid, number)
                console.communicate(timeout=30)  # the output ends only with the native program
            except BaseException:
                os.killpg(console.pid, signal.SIGKILL)
                raise
        assert console.returncode == 0, (number, console.returncode)


if __name__ == "__main__":
    with SCRATCH:
        tap.run(globals())
