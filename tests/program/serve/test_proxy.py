# serve: behind a real nginx, configured as packaging/nginx-trilha.conf says.
import json

from support import tap
from support.nginx import NGINX, Nginx
from support.server import Server


def test_the_shipped_proxy_lets_operators_in_and_nobody_who_claims_to_be_one():
    if NGINX is None:
        tap.skip("nginx is not installed")
    with Server() as server:
        text = (server.store.path / "trilha.yaml").read_text()
        server.store.write("trilha.yaml", text.replace("allow: [127.0.0.0/8]", "allow: [127.0.0.2], trusted_proxies: [127.0.0.1]", 1))
        assert server.reload()
        with Nginx(server) as proxy:
            assert proxy.ask("/api/events", client="127.0.0.2").json()["total"] == 0
            claim = {"X-Forwarded-For": "127.0.0.2", "X-Real-IP": "127.0.0.2", "Forwarded": "for=127.0.0.2"}
            assert proxy.ask("/api/events", client="127.0.0.3", **claim).status == 403
            assert proxy.ask("/api/events", client="127.0.0.2", **{"X-Forwarded-For": "127.0.0.3"}).status == 200
            sent = {"method": "POST", "client": "127.0.0.2", "body": json.dumps({"colonia": "D-4"}), "Content-Type": "application/json"}
            assert [proxy.ask("/api/events/dlq/reprocessar", **sent).status for _ in range(2)] == [200, 429]
            trail = proxy.ask("/api/v1/audit-logs?action=trilha.dead-letter-queue.retry-refused", client="127.0.0.2").json()["linhas"]
            assert [row["metadata"]["address"] for row in trail] == ["127.0.0.2"], trail
            for path in ("/metrics", "/statusz", "/", "/console/"):
                assert proxy.ask(path, client="127.0.0.2").status == 404, path
            assert proxy.ask("/api/events", "POST", client="127.0.0.2", body="x" * 70000).status == 413


if __name__ == "__main__":
    tap.run(globals())
