# serve: the unit, the alerts and the dashboard that are shipped are sound, and name metrics that the server has.
import re
import shutil
import subprocess
import tempfile

from support import program, tap
from support.prometheus import queries_by_row
from support.tls_server import TlsServer

PACKAGING = program.ROOT / "packaging"


def test_the_alerts_are_sound_to_prometheus():
    if shutil.which("promtool") is None:
        tap.skip("promtool is not installed")
    done = subprocess.run(["promtool", "check", "rules", PACKAGING / "prometheus-rules.yaml"], capture_output=True, text=True, check=False)
    assert done.returncode == 0, done


# Of two destinations, one at its quota whenever it is looked at but for moments, one now and then.
RULES_TEST = """
rule_files: ["{rules}"]
evaluation_interval: 30s
tests:
  - interval: 30s
    input_series:
      - series: 'trilha_outbox_tenants_at_quota{{source="billing",destination="erp"}}'
        values: '0x9 1 0 1 1 0 1x60 0x30'
      - series: 'trilha_outbox_tenants_at_quota{{source="billing",destination="log"}}'
        values: '0 0 1 0 0 0 0 0 1 0x60 1 1 0x40'
    alert_rule_test:
      - {{eval_time: 19m, alertname: TrilhaOutboxTenantAtQuota, exp_alerts: []}}
      - eval_time: 22m
        alertname: TrilhaOutboxTenantAtQuota
        exp_alerts:
          - exp_labels: {{source: billing, destination: erp, severity: warning}}
            exp_annotations:
              summary: 1 tenants of billing are at their quota for erp
              description: They have more lanes due. trilha outbox status names the tenants; trilha outbox lanes --tenant lists their lanes.
      - {{eval_time: 44m, alertname: TrilhaOutboxTenantAtQuota, exp_alerts: []}}
  # Replicas that Kubernetes replaces raise one alert, and do not restart its wait. Only the database without a worker is named.
  - interval: 30s
    input_series:
      - {{series: 'trilha_outbox_lanes_dead{{source="billing",destination="erp",instance="a",pod="a",node="1"}}', values: 1x20 stale}}
      - {{series: 'trilha_outbox_lanes_dead{{source="billing",destination="erp",instance="b",pod="b",node="2"}}', values: _x15 1x40}}
      - {{series: 'trilha_outbox_lanes_dead{{source="billing",destination="erp",instance="c",pod="c",node="2"}}', values: _x15 1x40}}
      - {{series: 'trilha_outbox_workers{{source="billing",database="acme",instance="b"}}', values: 0x60}}
      - {{series: 'trilha_outbox_lanes_ready{{source="billing",database="acme",destination="erp",instance="b"}}', values: 1x60}}
      - {{series: 'trilha_outbox_workers{{source="billing",database="idle",instance="b"}}', values: 0x60}}
      - {{series: 'trilha_outbox_lanes_ready{{source="billing",database="idle",destination="erp",instance="b"}}', values: 0x60}}
    promql_expr_test:
      - expr: 'count without (alertstate, severity, source) (ALERTS{{alertstate="firing"}})'
        eval_time: 16m
        exp_samples:
          - {{labels: '{{alertname="TrilhaOutboxLaneDead",destination="erp"}}', value: 1}}
          - {{labels: '{{alertname="TrilhaOutboxWithoutWorker",database="acme"}}', value: 1}}
  # One tenant fails at erp. All of crm is down, which has an alert of its own.
  - interval: 30s
    input_series:
      - {{series: 'trilha_outbox_tenants_failing{{source="billing",destination="erp"}}', values: 1x60}}
      - {{series: 'trilha_outbox_breaker_open{{source="billing",destination="erp"}}', values: 0x60}}
      - {{series: 'trilha_outbox_tenants_failing{{source="billing",destination="crm"}}', values: 3x60}}
      - {{series: 'trilha_outbox_breaker_open{{source="billing",destination="crm"}}', values: 1x60}}
      - {{series: 'trilha_outbox_failing_age_seconds{{source="billing",destination="erp"}}', values: 0+30x60}}
    promql_expr_test:
      - {{expr: 'ALERTS{{alertname=~".*Failing",alertstate="firing"}}', eval_time: 4m, exp_samples: []}}
      - expr: 'sum by (alertname, destination) (ALERTS{{alertname=~".*Failing",alertstate="firing"}})'
        eval_time: 20m
        exp_samples:
          - {{labels: '{{alertname="TrilhaOutboxTenantFailing",destination="erp"}}', value: 1}}
          - {{labels: '{{alertname="TrilhaOutboxMessageFailing",destination="erp"}}', value: 1}}
"""


# With a scrape every two minutes, one slow scrape lasts longer than the store's `for`. Replicas that take turns would outlast the outbox's.
SCRAPES_TEST = """
rule_files: ["{rules}"]
evaluation_interval: 15s
tests:
  - interval: 2m
    input_series:
      - {{series: 'trilha_store_up{{instance="a"}}', values: 0 1 1 0 1 1 1 1 0x9 1x5}}
      - {{series: 'trilha_outbox_up{{source="billing",instance="a"}}', values: 0 1 0 1 0 1 1 1 0x9 1x5}}
      - {{series: 'trilha_outbox_up{{source="billing",instance="b"}}', values: 1 0 1 0 1 0 1 1 1x9 1x5}}
    promql_expr_test:
      - {{expr: 'count_over_time(ALERTS[17m])', eval_time: 17m, exp_samples: []}}
      - expr: 'count by (alertname) (ALERTS{{alertstate="firing"}})'
        eval_time: 19m
        exp_samples: [{{labels: '{{alertname="TrilhaStoreUnreachable"}}', value: 1}}]
      - expr: 'count by (alertname, source) (ALERTS{{alertstate="firing"}})'
        eval_time: 23m
        exp_samples:
          - {{labels: '{{alertname="TrilhaStoreUnreachable"}}', value: 1}}
          - {{labels: '{{alertname="TrilhaOutboxUnreachable",source="billing"}}', value: 1}}
      - {{expr: ALERTS, eval_time: 37m, exp_samples: []}}
"""


def check_rules(cases):
    if shutil.which("promtool") is None:
        tap.skip("promtool is not installed")
    with tempfile.TemporaryDirectory() as folder:
        path = folder + "/test.yaml"
        with open(path, "w", encoding="utf-8") as test:
            test.write(cases.format(rules=PACKAGING / "prometheus-rules.yaml"))
        done = subprocess.run(["promtool", "test", "rules", path], capture_output=True, text=True, check=False)
        assert done.returncode == 0, done.stdout + done.stderr


def test_a_tenant_that_stays_at_its_quota_is_told_and_one_that_was_there_for_moments_is_not():
    check_rules(RULES_TEST)


def test_one_slow_scrape_raises_no_alert_and_an_outage_does():
    check_rules(SCRAPES_TEST)


def test_alerts_and_dashboard_name_metrics_that_the_server_has():
    rows = queries_by_row(PACKAGING / "grafana-dashboard.json")
    del rows["Handlers (.NET)"]
    texts = re.findall(r"expr: (.*)", (PACKAGING / "prometheus-rules.yaml").read_text())
    texts += [query for queries in rows.values() for query in queries]
    used = {name for text in texts for name in re.findall(r"\b(?:trilha_\w+|dead_letter_queue_pending)", text)}
    with TlsServer() as server:
        server.until(lambda: server.metric("trilha_store_up") == 1)
        known = set(re.findall(r"^# TYPE (\w+)", server.status("/metrics").body.decode(), re.M))
    assert len(used) >= 10 and {re.sub("_bucket$", "", name) for name in used} <= known, used - known


def test_the_unit_is_sound_to_systemd():
    if shutil.which("systemd-analyze") is None:
        tap.skip("systemd-analyze is not installed")
    with tempfile.TemporaryDirectory() as folder:
        text = (PACKAGING / "trilha-serve.service").read_text().replace("/usr/local/bin/trilha", program.PROGRAM)
        path = folder + "/trilha-serve.service"
        with open(path, "w", encoding="utf-8") as unit:
            unit.write(text)
        done = subprocess.run(["systemd-analyze", "verify", path], capture_output=True, text=True, check=False)
        ours = [line for line in done.stderr.splitlines() if "trilha-serve" in line and "man trilha-serve" not in line]
        assert not ours, done.stderr


if __name__ == "__main__":
    tap.run(globals())
