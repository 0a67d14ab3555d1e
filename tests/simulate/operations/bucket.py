"""The archive in a bucket of a real MinIO."""
import contextlib
import hashlib
import hmac
import http.client
import pathlib
import re
import secrets
import subprocess
import time

from operations import archive
from operations.deploys import deploy
from program import TIMEOUT_S, environment
from registry import hook, operation
from support import free_port

TOOL = pathlib.Path(__file__).resolve().parents[3] / "tools/private-minio"
KEY, BUCKET = "archiver", "events"


class Minio:
    """One server for a run."""

    def __init__(self, installation):
        self.secret, folder = secrets.token_hex(16), installation.new_folder()
        for _ in range(5):  # another program may take the port first
            self.port = free_port()
            process = subprocess.Popen([TOOL, folder, str(self.port), BUCKET], stdout=subprocess.DEVNULL,
                                       env=environment(HOME=str(folder), MINIO_ROOT_USER=KEY, MINIO_ROOT_PASSWORD=self.secret))
            installation.callback(lambda process=process: (process.kill(), process.wait()))
            end = time.monotonic() + TIMEOUT_S
            while process.poll() is None and time.monotonic() < end:
                with contextlib.suppress(OSError):
                    self.request("HEAD", "")
                    return
                time.sleep(0.05)
        raise OSError("MinIO does not start: run tools/install-minio, or pass --without bucket")

    def request(self, method, name, body=b"", query=""):
        """Signs with AWS Signature Version 4. `name` and `query` must need no encoding."""
        now, digest, path = time.strftime("%Y%m%dT%H%M%SZ", time.gmtime()), hashlib.sha256(body).hexdigest(), f"/{BUCKET}/{name}"
        headers = {"host": f"127.0.0.1:{self.port}", "x-amz-content-sha256": digest, "x-amz-date": now}
        canonical = "\n".join([method, path, query, *(f"{header}:{value}" for header, value in headers.items()), "", ";".join(headers), digest])
        scope, key = f"{now[:8]}/us-east-1/s3/aws4_request", f"AWS4{self.secret}".encode()
        for part in (*scope.split("/"), f"AWS4-HMAC-SHA256\n{now}\n{scope}\n{hashlib.sha256(canonical.encode()).hexdigest()}"):
            key = hmac.digest(key, part.encode(), "sha256")
        headers["authorization"] = f"AWS4-HMAC-SHA256 Credential={KEY}/{scope}, SignedHeaders={';'.join(headers)}, Signature={key.hex()}"
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", self.port, timeout=TIMEOUT_S)) as connection:
            connection.request(method, f"{path}?{query}", body, headers)
            answer = connection.getresponse()
            content = answer.read()
        if answer.status >= 300:
            raise OSError(f"{method} {path}: {answer.status} {content}")
        return content


class Prefix:
    """Has the methods of `archive.Volume`."""

    def __init__(self, world):
        self.server, self.prefix = world.installation.once("minio", lambda: Minio(world.installation)), secrets.token_hex(8)
        self.secret_file = world.folder / "s3.secret"
        self.write_secret(self.server.secret)
        self.settings = {"to": f"s3://{BUCKET}/{self.prefix}",
                         "s3": {"endpoint": f"http://127.0.0.1:{self.server.port}", "access_key_id": KEY, "secret_access_key_file": "s3.secret"}}
        world.callback(self.delete)

    def write_secret(self, secret):
        self.secret_file.touch(0o600)
        self.secret_file.write_text(secret)

    def names(self):
        return re.findall(f"<Key>{self.prefix}/(.*?)</Key>", self.server.request("GET", "", query=f"list-type=2&prefix={self.prefix}").decode())

    def read(self):
        return {name: self.server.request("GET", f"{self.prefix}/{name}") for name in self.names()}

    def write(self, files):
        for name, content in files.items():
            self.server.request("PUT", f"{self.prefix}/{name}", content)

    def delete(self):
        for name in self.names():
            self.server.request("DELETE", f"{self.prefix}/{name}")

    def disconnect(self):
        """A lifecycle rule expires the objects. Returns the function that puts them back from a backup."""
        files = self.read()
        self.delete()
        return lambda: self.write(files)


@hook("open")
def start_in_the_bucket(world):
    if "bucket" in world.setup.options and world.upgraded:
        archive.create(world, Prefix(world))


@operation(when=archive.is_reachable, options=("bucket",), needs=("archive",), maintenance=True, damaged=(False, True))
def move_archive_to_bucket(world, damaged):
    """Like move_archive, to a new prefix of the bucket."""
    archive.move(world, Prefix(world), damaged)


@operation(when=lambda world: archive.is_reachable(world) and isinstance(archive.location(world), Prefix), options=("bucket",),
           needs=("archive", "move_archive_to_bucket"))
def deploy_wrong_bucket_key(world):
    """A deploy brings a secret that the bucket refuses."""
    prefix = archive.location(world)

    def deploy_secret(secret):
        prefix.write_secret(secret)
        deploy(world)
    archive.cut_off(world, lambda: deploy_secret(prefix.server.secret))
    deploy_secret("revoked-secret")
