# support: a private Prometheus on loopback, which scrapes a test's servers and evaluates the shipped rules and dashboard.
import contextlib
import json
import pathlib
import re
import shutil
import subprocess
import tempfile
import urllib.error
import urllib.parse
import urllib.request

from support import free_port, tap


def queries_by_row(dashboard):
    """Each row's queries, with "All" chosen in every variable."""
    rows = {}
    for panel in json.loads(dashboard.read_text())["panels"]:
        if panel["type"] == "row":
            queries = rows[panel["title"]] = []
        for each in panel.get("panels", [panel]):
            queries += [re.sub(r"\$(job|source)\b", ".*", target["expr"]) for target in each["targets"]]
    return rows


class Prometheus(contextlib.ExitStack):
    """`targets` has the labels of each port. The rules fire at once, without their `for`."""

    def __init__(self, rules, job, targets):
        super().__init__()
        if shutil.which("prometheus") is None:
            tap.skip("prometheus is not installed")
        self.folder, self.port = pathlib.Path(self.enter_context(tempfile.TemporaryDirectory())), free_port()
        (self.folder / "rules.yaml").write_text(re.sub(r"(?m)^ +for: .*\n", "", rules.read_text(encoding="utf-8")), encoding="utf-8")
        scrape = {"job_name": job, "static_configs": [{"targets": [f"127.0.0.1:{port}"], "labels": labels} for port, labels in targets.items()]}
        (self.folder / "prometheus.yaml").write_text(json.dumps({
            "global": {"scrape_interval": "2s", "scrape_timeout": "2s", "evaluation_interval": "1s"},
            "rule_files": ["rules.yaml"], "scrape_configs": [scrape]}))
        with open(self.folder / "log", "wb") as log:
            self.process = self.enter_context(subprocess.Popen(
                ["prometheus", "--config.file=prometheus.yaml", "--storage.tsdb.path=data", f"--web.listen-address=127.0.0.1:{self.port}", "--log.level=warn"],
                stdout=log, stderr=log, cwd=self.folder, env={"PATH": "/usr/bin:/bin", "HOME": str(self.folder), "GOMAXPROCS": "1"}))
        self.callback(self.process.terminate)

    def get(self, path, **query):
        """None until the server is ready."""
        assert self.process.poll() is None, (self.folder / "log").read_text()
        url = f"http://127.0.0.1:{self.port}{path}?" + urllib.parse.urlencode(query)
        try:
            with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(url, timeout=30) as answer:
                return json.load(answer)["data"]
        except urllib.error.HTTPError as error:
            assert error.code == 503, (query, error.read())
            return None
        except (urllib.error.URLError, ConnectionError):
            return None

    def series(self, expression):
        """The labels and the value of each."""
        return [(each["metric"], float(each["value"][1])) for each in (self.get("/api/v1/query", query=expression) or {"result": []})["result"]]

    def value(self, expression):
        """Of the only series that the expression gives; None without one."""
        found = self.series(expression)
        return found[0][1] if len(found) == 1 else None

    def rules(self):
        return [rule for group in (self.get("/api/v1/rules") or {"groups": []})["groups"] for rule in group["rules"]]

    def alerts(self):
        """The labels of each alert that fires."""
        return [alert["labels"] for rule in self.rules() for alert in rule["alerts"] if alert["state"] == "firing"]

    def firing(self):
        return {labels["alertname"] for labels in self.alerts()}
