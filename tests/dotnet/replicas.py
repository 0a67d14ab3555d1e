"""Publishes the application in ledger/, and runs its replicas behind a load balancer."""
import contextlib
import functools
import http.client
import json
import os
import pathlib
import pwd
import re
import shutil
import subprocess
import tempfile

from dotnet.packed import ROOT, packages, shell
from support import wait_until
from support.traffic import Traffic

SCRATCH = tempfile.TemporaryDirectory(prefix="trilha-deployed-")
USER = pwd.getpwuid(os.getuid()) if os.getuid() else pwd.getpwnam("nobody")
TIMEOUT_S, CLIENTS, REQUESTS_A_SECOND = 180, 25, 100


@functools.cache
def image() -> pathlib.Path:
    """A folder with the published application, and the .NET runtimes without the SDK."""
    folder = pathlib.Path(SCRATCH.name)
    version = next(packages().glob("Trilha.Relay.*.nupkg")).stem.removeprefix("Trilha.Relay.")
    source = shutil.copytree(ROOT / "tests/dotnet/ledger", folder / "source")
    shell(f"dotnet publish -p:TrilhaVersion={version} --output ../app", source)
    shutil.rmtree(source)
    for part in ("host", "shared"):
        shutil.copytree(pathlib.Path(os.environ["DOTNET_ROOT"], part), folder / "runtime" / part)
    shell("chmod -R a+rX .", folder)  # the files keep the modes that the umask gave them in NuGet's cache
    return folder


class Replica(contextlib.ExitStack):
    """One process, with no home folder, no PATH and no privileges."""

    def __init__(self, database: str, **variables: str) -> None:
        super().__init__()
        self.output = self.enter_context(tempfile.NamedTemporaryFile())
        self.process = self.enter_context(subprocess.Popen(
            [image() / "app/Ledger", "--urls", "http://127.0.0.1:0"], cwd=image() / "app", stdout=self.output, stderr=self.output,
            env={"DOTNET_ROOT": str(image() / "runtime"), "DOTNET_EnableDiagnostics": "0", "Database": database} | variables,
            **({} if os.getuid() else {"user": USER.pw_uid, "group": USER.pw_gid, "extra_groups": []})))
        self.callback(self.process.kill)
        wait_until(lambda: "Application started" in self.log() or self.process.poll() is not None, "the replica starts")
        assert self.process.poll() is None, self.log()
        self.port = int(re.search(r"listening on: \S+:(\d+)", self.log())[1])

    def log(self) -> str:
        return pathlib.Path(self.output.name).read_text()

    def status(self, field: str) -> int:
        return int(re.search(rf"{field}:\s+(\d+)", pathlib.Path(f"/proc/{self.process.pid}/status").read_text())[1])

    def begin(self, path: str) -> http.client.HTTPResponse:
        connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=TIMEOUT_S)
        connection.request("POST", path, headers={"Connection": "close"})
        return connection.getresponse()

    def post(self, path: str) -> int:
        with self.begin(path) as response:
            if response.status != 200:
                raise http.client.HTTPException(f"{path}: {response.status}")
            return json.load(response)

    def stop(self) -> None:
        self.process.terminate()
        assert self.process.wait(TIMEOUT_S) == 0, self.log()[-4000:]


class Load(contextlib.ExitStack):
    """Two replicas under steady requests."""

    def __init__(self, database: str) -> None:
        super().__init__()
        self.database = database
        self.replicas: list[Replica] = []
        for _ in range(2):
            self.add()
        self.traffic = self.enter_context(Traffic(lambda: self.replicas, range(CLIENTS), REQUESTS_A_SECOND, "/entries/{}/{}".format))
        self.acknowledged, self.failures, self.go_on, self.end = self.traffic.acknowledged, self.traffic.failures, self.traffic.go_on, self.traffic.end

    def add(self) -> None:
        self.replicas.append(self.enter_context(Replica(self.database)))

    def remove_oldest(self) -> Replica:
        replica = self.replicas[0]
        self.traffic.drain(replica, self.replicas)
        return replica
