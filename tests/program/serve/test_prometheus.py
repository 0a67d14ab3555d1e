# serve: a real Prometheus scrapes /metrics, keeps what it said, and judges the alerts that are shipped.
from support import program, tap
from support.prometheus import Prometheus
from support.server import Server


def test_a_prometheus_scrapes_what_the_server_says_and_alerts_on_it():
    with Server(dead_letters="{alert_at: 1}") as server:
        assert server.store.publish({"pedido": "P-1"}).status == 0
        assert server.get("/api/events").status == 200
        server.until(lambda: server.metric("trilha_event_log_last_sequence") == 1)
        with Prometheus(program.ROOT / "packaging/prometheus-rules.yaml", "trilha", {server.status_port: {}}) as prometheus:
            server.until(lambda: prometheus.value('up{job="trilha"}') == 1, seconds=120)
            server.until(lambda: prometheus.value("trilha_event_log_last_sequence") == 1, seconds=60)
            assert prometheus.value('trilha_http_requests_total{route="events",code="200"}') == 1
            assert prometheus.value('trilha_http_request_duration_seconds_bucket{route="events",le="+Inf"}') == 1
            assert prometheus.value("histogram_quantile(0.5, trilha_http_request_duration_seconds_bucket{route=\"events\"})") > 0
            scrape = prometheus.get("/api/v1/targets")["activeTargets"][0]
            assert (scrape["health"], scrape["lastError"]) == ("up", ""), scrape
            rules = [rule for group in prometheus.get("/api/v1/rules")["groups"] for rule in group["rules"]]
            assert rules and all(rule["health"] != "err" for rule in rules), rules
            assert "TrilhaDeadLetters" not in prometheus.firing()
            server.store.run("consume", "--colony", "D-4", "--type", "pedido.criado", "--from", "start", "--once", "--each", "--shell", "exit 1")
            server.until(lambda: prometheus.value('dead_letter_queue_pending{colonia="D-4"}') == 1, seconds=60)
            server.until(lambda: "TrilhaDeadLetters" in prometheus.firing(), seconds=60)


if __name__ == "__main__":
    tap.run(globals())
