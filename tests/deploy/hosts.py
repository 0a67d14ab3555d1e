# deploy: starts a build as a process of NestJS, .NET or trilha serve.
import contextlib
import dataclasses
import json
import os
import pathlib
import re
import subprocess
import urllib.parse
from typing import Any

from deploy.database import SCHEMA, Database
from deploy.histories import MODULE, Build
from release.dotnet_application import use_sdk
from support import tap, wait_until
from support.traffic import request

HERE = pathlib.Path(__file__).resolve().parent
ROOT = HERE.parents[1]


@dataclasses.dataclass(frozen=True)
class Launch:
    build: Build
    database: Database
    receiver: str  # the URL of the service that gets effects outside the database
    files: pathlib.Path  # with a suffix, the name of each file of this process
    has_relay: bool = True
    has_schedule: bool = False  # of order.paid, each second
    fails: bool = False
    migrates_from: Build | None = None  # set at a release's first start; empty at the first release's

    def settings(self, store: str) -> str:
        def listed(build: Build | None) -> list[dict[str, Any]] | None:
            return None if build is None else [dataclasses.asdict(each) for each in build]

        return json.dumps({"store": store, "receiver": self.receiver, "has_relay": self.has_relay, "has_schedule": self.has_schedule, "fails": self.fails,
                           "handlers": listed(self.build), "migrates_from": listed(self.migrates_from)})


class Replica:
    """An application prints `ready`, takes a message in each line of its input, and answers each in a line."""

    def __init__(self, launch: Launch, *command: str | pathlib.Path, **variables: str) -> None:
        self.launch, self.log_file = launch, launch.files.with_suffix(".log")
        with self.log_file.open("w") as log:
            self.process = subprocess.Popen(["setpriv", "--pdeathsig", "KILL", *command], stdin=subprocess.PIPE, stdout=log, stderr=log, text=True,
                                            cwd=launch.files.parent, env=os.environ | variables)

    def log(self) -> str:
        return self.log_file.read_text(errors="replace")

    def is_ready(self) -> bool:
        return "ready" in self.log().splitlines()

    def enqueue(self, message_type: str, order: int, payload: dict[str, object]) -> None:
        print(json.dumps({"type": message_type, "payload": payload | {"order": str(order)}}), file=self.process.stdin, flush=True)
        answer = wait_until(lambda: re.search(rf"(?m)^answer {payload['number']}: (.*)\n", self.log()), self.log, pause_s=0.01, process=self.process)
        if answer[1] != "enqueued":
            raise OSError(answer[1])

    def is_unhealthy(self) -> bool:
        """Whether its health check reports a relay that cannot declare again."""
        asked = self.log().count("\nhealth: ")
        print("health", file=self.process.stdin, flush=True)
        [answer] = wait_until(lambda: re.findall(r"(?m)^health: (.*)\n", self.log())[asked:], self.log, process=self.process)
        return "DECLARATION_STALE" in answer

    def close(self) -> None:
        self.process.kill()
        self.process.wait()
        with contextlib.suppress(OSError):
            self.process.stdin.close()


class Nest:
    line = "formerly: '{}'"

    def __init__(self, addon: str | None, scratch: pathlib.Path) -> None:
        found = subprocess.run([ROOT / "tools/install-node", "--find"], capture_output=True, text=True, check=False)
        if not addon or found.returncode != 0:
            tap.skip("the addon was not built: run tools/install-tools node")
        package = ROOT / "bindings/node"
        self.node = pathlib.Path(found.stdout.strip(), "node")
        subprocess.run([package / "scripts/compile"], check=True, env=os.environ | {"PATH": f"{self.node.parent}:{os.environ['PATH']}"})
        (scratch / "trilha").symlink_to(package)
        self.variables = {"NODE_PATH": f"{scratch}:{package}/node_modules", "TRILHA_NODE_ADDON": str(pathlib.Path(addon).resolve()),
                          "NO_COLOR": "1", "NODE_EXTRA_CA_CERTS": ""}

    def start(self, launch: Launch) -> Replica:
        return Replica(launch, self.node, "--no-minor-gc-task", HERE / "nest.cjs", launch.settings(launch.database.url), **self.variables)


class Dotnet:
    line = 'movingFrom: "{}"'

    def __init__(self, build: pathlib.Path) -> None:
        use_sdk()
        built = subprocess.run([ROOT / "bindings/dotnet/scripts/build", build, HERE / "dotnet"], capture_output=True, text=True, check=False)
        assert built.returncode == 0, built.stdout[-4000:]
        self.program = build / "dotnet/bin/Shop/debug/Shop"

    def start(self, launch: Launch) -> Replica:
        database, url = launch.database, urllib.parse.urlsplit(launch.database.url)
        store = (f"Data Source={database.file}" if database.is_sqlite
                 else f"Host={url.hostname};Port={url.port};Username={url.username};Password={url.password};Database={url.path[1:]}")
        return Replica(launch, self.program, launch.settings(store))


class Instance(Replica):
    """The application beside it enqueues with SQL."""

    def is_ready(self) -> bool:
        with contextlib.suppress(OSError):
            if port := re.search(r"port (\d+)", self.log()):
                request(int(port[1]), "GET", "/readyz")
                return True
        return False

    def enqueue(self, message_type: str, order: int, payload: dict[str, object]) -> None:
        self.launch.database.enqueue(message_type, order, payload)

    def is_unhealthy(self) -> bool:
        return bool(re.search(r"(?m)^trilha_part_up\{.*\} 0$", request(int(re.search(r"port (\d+)", self.log())[1]), "GET", "/metrics")))


class Serve:
    line = "formerly: {}"

    def __init__(self, program: pathlib.Path) -> None:
        self.program = program

    def start(self, launch: Launch) -> Replica:
        """A start fails because the receiver has its port."""
        destinations: dict[str, dict[str, Any]] = {}
        for handler in launch.build:
            url = f"{launch.receiver}{'/v2' if handler.refactored else ''}/{handler.feature}"
            entry = destinations.setdefault(handler.name, {"name": handler.name, "types": [], "webhook": {"url": url, "allow_networks": ["127.0.0.0/8"]}})
            entry["types"] += [] if handler.retired else [handler.type]
            entry |= {"formerly": handler.formerly} if handler.formerly else {}
            entry |= {"from": "start"} if handler.from_start else {}
        port = urllib.parse.urlsplit(launch.receiver).port if launch.fails else 0
        file = launch.files.with_suffix(".yaml")
        file.write_text(json.dumps({"serve": {"event_log": False, "migrate": True, "status": {"port": port}},
                                    "sources": [{"name": MODULE, "store": launch.database.url, "schema": SCHEMA}],
                                    "destinations": list(destinations.values())}))
        return Instance(launch, self.program, "serve", "--config", file)


Host = Nest | Dotnet | Serve
