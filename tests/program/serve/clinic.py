# serve: a site with an API, and the readers of its health findings.
import contextlib
import json
import os
import subprocess
import uuid

from support import postgres, program, tap
from support.server import KIND
from support.service import Site

SAY = """{command: [/bin/sh, -c, 'echo "$TRILHA_ALERT $TRILHA_ALERT_STATE $TRILHA_ALERT_VALUE $TRILHA_ALERT_AT" >> told']}"""

API = ", api: {port: 0, allow: [127.0.0.0/8], requests_per_minute: 100000, burst: 10000}, access: {keys: [dev.pem.pub]%s}"
ON_POSTGRES = tap.only_if(KIND == "postgresql")
ON_SQLITE = tap.only_if(KIND == "sqlite")


class Clinic(Site):
    """A site whose service has an API."""

    def __enter__(self):
        super().__enter__()
        self.run("init", "--store", "sqlite:tokens.db", template=True)
        self.token = self.issue()
        return self

    def issue(self, *words):
        return self.run("token", "issue", "dev.pem", "--store", "sqlite:tokens.db", *words).out.strip()

    def configure(self, *given, access="", serve="", **more):
        super().configure(*given, serve=API % access + serve, **more)

    def start(self, *words, **more):
        instance = super().start(*words, **more)
        instance.token = self.token
        return instance

    def doctor(self, *words):
        return relevant(json.loads(line) for line in self.folder.run("doctor", "--json", *words).out.splitlines())

    def status(self, *words):
        return json.loads(self.run("status", "--json", *words).out)

    def follow(self, finding):
        variables = program.environment()
        variables["PATH"] = os.path.dirname(program.PROGRAM) + os.pathsep + variables["PATH"]
        return subprocess.run(["sh", "-c", finding["fix"]], cwd=self.folder.path, env=variables, capture_output=True, text=True,
                              timeout=program.TIMEOUT_S, check=False)

    def publish(self, name):
        self.run("publish", "--type", name, "--origin", "shop", stdin='{"lane": 1, "n": 1}')


def relevant(findings):
    """Without what the test server causes: it has no fsync, and other tests use it too."""
    return [f for f in findings if f["level"] != "ok" and (f["kind"] or f["check"] not in ("server", "role", "rights", "transactions", "disk"))]


def kinds(findings):
    return sorted(str(f["kind"]) for f in relevant(findings))


def overview(instance, **more):
    answer = instance.get("/api/v1/overview", **more)
    assert answer.status == 200, answer
    return answer.json()


def everywhere(site, instance, *expected):
    """Waits until every reader shows these kinds; returns the overview's findings by kind."""
    readers = {"overview": lambda: overview(instance)["findings"], "statusz": lambda: instance.status("/statusz").json()["health"]["findings"],
               "status": lambda: site.status()["findings"], "doctor": site.doctor}
    for name, read in readers.items():
        try:
            instance.until(lambda read=read: kinds(read()) == sorted(expected))
        except AssertionError as error:
            raise AssertionError((name, relevant(read()))) from error
    return {f["kind"]: f for f in relevant(overview(instance)["findings"])}


def press(instance, finding, name, **body):
    action, = (action for action in finding["actions"] if action["name"] == name)
    answer = instance.call(action["method"], action["path"], body=body)
    assert answer.status == 200, answer


def consumer(colony, types="order.paid", command="cat", more=""):
    return f"{{colony: {colony}, types: [{types}], each: {'false' if command.startswith('./') else 'true'}, command: [{command}]{more}}}"


@contextlib.contextmanager
def login(site, options=""):
    name = "health_" + uuid.uuid4().hex
    postgres.query(site.url, f"CREATE ROLE {name} LOGIN PASSWORD 'secret' {options}")
    try:
        yield name, site.url + ("&" if "?" in site.url else "?") + f"user={name}&password=secret"
    finally:
        postgres.query(site.url, f"DROP OWNED BY {name}; DROP ROLE {name}")
