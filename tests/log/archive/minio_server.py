# archive: a private MinIO server, and an archive in its bucket.
import contextlib
import functools
import json
import secrets
import subprocess
import urllib.request

from support import free_port, program, tap, wait_until

KEY, SECRET = "archiver", secrets.token_urlsafe(24) + "/+:"
servers = contextlib.ExitStack()


def is_ready(port):
    try:
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(f"http://127.0.0.1:{port}/minio/health/cluster", timeout=10):
            return True
    except OSError:
        return False


@functools.cache
def minio():
    """The port of a server with the bucket `events`. Another program may take a free port first, so it tries again."""
    if subprocess.run([program.ROOT / "tools/install-minio", "--find"], capture_output=True, check=False).returncode != 0:
        tap.skip("MinIO is not installed: run tools/install-minio")
    folder = servers.enter_context(program.Folder())
    for _ in range(5):
        port = free_port()
        process = subprocess.Popen([program.ROOT / "tools/private-minio", folder.path, str(port), "events"], stdout=subprocess.DEVNULL,
                                   env=program.environment(HOME=str(folder.path), MINIO_ROOT_USER=KEY, MINIO_ROOT_PASSWORD=SECRET))
        servers.callback(process.wait)
        servers.callback(process.kill)
        wait_until(lambda process=process, port=port: process.poll() is not None or is_ready(port), "MinIO starts")
        if process.poll() is None:
            return port
    raise AssertionError("MinIO did not start")


def configure(scene, port, to, secret=SECRET):
    (scene.folder.path / "secret").write_text(secret + "\r\n", encoding="utf-8-sig")  # as Windows saves it
    (scene.folder.path / "secret").chmod(0o600)
    s3 = {"endpoint": f"http://127.0.0.1:{port}", "access_key_id": KEY, "secret_access_key_file": "secret"}
    scene.folder.write("trilha.yaml", json.dumps({"archive": {"to": to, "s3": s3}}))
