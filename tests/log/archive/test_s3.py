# archive: buckets that are slow, refuse requests and rotate credentials.
import concurrent.futures
import datetime
import http.server
import itertools
import json
import pathlib
import re
import threading
import time

from mock_bucket import KEY, SECRET, Bucket
from support import program, tap, wait_until
from support.archive import TYPES, Log, Scene
from support.server import Server
from support.stores import parsed

CONSUME = ("consume", "--colony", "new", "--from", "start", *(f"--type={name}" for name in TYPES), "--each", "--shell", "cat >>out")


def archived(scene, bucket, **settings):
    """The replay, which is the same before and after archiving."""
    before = scene.log.replay()
    scene.folder.write("trilha.yaml", bucket.section(**settings))
    scene.log.archive(to=None)
    assert scene.log.replay() == before and len(scene.log.rows()) == 3
    return before


def write_private(folder, name, text):
    folder.write(name, text)
    (folder.path / name).chmod(0o600)


def credentials(key_id, token, lifetime_s=3600):
    expires = datetime.datetime.now(datetime.UTC) + datetime.timedelta(seconds=lifetime_s)
    return json.dumps({"Version": 1, "AccessKeyId": key_id, "SecretAccessKey": SECRET, "SessionToken": token, "Expiration": expires.isoformat()})


def numbers(text):
    return [int(event["sequence_number"]) for event in parsed(text)]


def test_an_upload_has_a_checksum_and_an_endpoint_may_have_a_path():
    with Scene((5,)) as s, Bucket() as bucket:
        archived(s, bucket, to="s3://events/env=prod/a+b", endpoint=bucket.endpoint + "/storage/v1/s3/", access_key_id=KEY, secret_access_key=SECRET)
        assert bucket.files()[0].startswith("/storage/v1/s3/events/env=prod/a+b/2024-01/")
        s.log.run("archive", "verify")
        assert "letters, digits" in s.log.archive(to="s3://events/a b", status=2).err


def test_doctor_lists_a_bucket_instead_of_reading_every_file():
    with Scene((), today=0) as s, Bucket() as bucket:
        months = [f"{2020 + n // 12}-{n % 12 + 1:02}-15T10:00:00.00Z" for n in range(20)]
        rows = [(f"00000000-0000-4000-8000-{n:012}", "pedido.criado", "loja", "{}", at, at) for n, at in enumerate(months)]
        s.log.sql("INSERT INTO {core}event_log (event_id, tipo, origem, payload, criado_em, timestamp) VALUES " + ", ".join(map(str, rows)))
        s.log.publish(3)
        archived(s, bucket)
        files, whole = bucket.files(), dict(bucket.objects)

        def doctor(status):
            bucket.reads.clear()
            found = [f["text"] for f in parsed(s.log.run("doctor", "--json", status=status).out) if f["level"] == "problem"]
            bucket.objects.update(whole)
            return "".join(found), {key for key, *_ in bucket.reads} & set(files)

        _, read = doctor(0)
        assert len(files) == 20 and len(read) == 8 and {files[0], files[-1]} <= read
        unread = min(set(files) - read)
        del bucket.objects[unread]
        assert unread in doctor(1)[0]
        bucket.objects[unread] = whole[unread][:-1]
        assert unread in doctor(1)[0]
        bucket.before = lambda _, key: (403, "InvalidObjectState") if key == files[0] else None
        assert files[0] in doctor(1)[0]
        bucket.before, bucket.may_list = lambda *_: None, False
        assert doctor(0)[1] == set(files)
        bucket.may_list = True
        bucket.reads.clear()
        s.log.run("archive", "verify", "--quick")
        assert {key for key, *_ in bucket.reads} >= set(files)


def test_readers_deliver_what_a_slow_bucket_has_sent():
    """The first files are slow, and the last one is held back until the reader has delivered the first."""
    with Scene((2, 2, 2, 2)) as s, Bucket() as bucket:
        expected = numbers(archived(s, bucket))
        out, delivered = s.folder.path / "out", threading.Event()

        def slow(_, key):
            time.sleep(0.6 if key == bucket.files()[1] else 0)
            assert key != bucket.files()[3] or delivered.wait(program.TIMEOUT_S)
        bucket.before = slow
        out.write_text("")
        consumer = s.log.start(*CONSUME, "--once")
        tail = s.log.start("events", "tail", "--json", "--after", "0")
        s.callback(lambda: (consumer.kill(), tail.kill(), delivered.set()))
        wait_until(out.read_text, "the consumer handles the first event")
        lines = program.read_lines(tail, 1)
        delivered.set()
        assert consumer.wait(program.TIMEOUT_S) == 0 and numbers(out.read_text()) == expected
        assert numbers(b"\n".join(lines + program.read_lines(tail, len(expected) - 1)).decode()) == expected


def test_a_search_out_of_time_says_where_to_continue():
    with Scene((2, 2, 2)) as s, Bucket() as bucket:
        expected = numbers(archived(s, bucket))
        bucket.before = lambda *_: time.sleep(0.6)
        late = s.log.run("events", "list", "--json", "--where", "total=1", "--timeout", "1", status=4)
        assert "SEARCH_TIMEOUT" in late.err and f"at sequence {expected[1]};" in late.err and len(json.loads(late.out)["linhas"]) == 1, late


def test_followers_deliver_up_to_an_unreadable_file_and_wait_for_it():
    with Scene((2, 2)) as s, Bucket() as bucket:
        expected = numbers(archived(s, bucket))
        bucket.before = lambda _, key: key == bucket.files()[1] and (403, "InvalidObjectState")
        out = s.folder.path / "out"
        out.write_text("")
        consumer = s.log.start(*CONSUME, stderr="consumer.log")
        tail = s.log.start("events", "tail", "--json", "--after", "0", stderr="tail.log")
        s.callback(lambda: (consumer.kill(), tail.kill()))
        wait_until(lambda: all("Glacier" in (s.folder.path / name).read_text() for name in ("consumer.log", "tail.log")), "both report the file")
        assert numbers(out.read_text()) == numbers(b"\n".join(program.read_lines(tail, 2)).decode()) == expected[:2]
        bucket.before = lambda *_: None
        assert numbers(b"\n".join(program.read_lines(tail, len(expected) - 2)).decode()) == expected[2:]
        wait_until(lambda: out.read_text().count("\n") == len(expected), "the consumer goes on")
        assert numbers(out.read_text()) == expected


def test_a_consumer_delivers_the_events_before_a_stalled_file():
    with Scene((2, 2)) as s, Bucket() as bucket:
        expected = numbers(archived(s, bucket))
        out, delivered = s.folder.path / "out", threading.Event()
        bucket.before = lambda _, key: key == bucket.files()[1] and delivered.wait() and None
        out.write_text("")
        consumer = s.log.start(*CONSUME, "--once")
        s.callback(lambda: (consumer.kill(), delivered.set()))
        wait_until(lambda: out.read_text().count("\n") == 2, "the consumer handles the first file")
        delivered.set()
        assert consumer.wait(program.TIMEOUT_S) == 0 and numbers(out.read_text()) == expected


def test_a_stalled_bucket_does_not_hold_up_the_end_of_a_follower():
    with Scene((2,)) as s, Bucket() as bucket:
        archived(s, bucket)
        ended = threading.Event()
        s.callback(ended.set)
        for before in (lambda *_: ended.wait() and None, lambda *_: (503, "SlowDown", "Wait.", {"Retry_After": 19})):
            bucket.before, bucket.requests = before, []
            followers = s.log.start(*CONSUME), s.log.start("events", "tail", "--after", "0")
            for follower in followers:
                s.callback(follower.kill)
            wait_until(lambda: len(bucket.requests) == 2, "both reach the bucket")
            for follower in followers:
                follower.terminate()
            assert [(*follower.communicate(timeout=15), follower.returncode)[::2] for follower in followers] == [(b"", 0)] * 2


def test_an_unreadable_file_costs_a_dead_letter_no_attempt_and_stops_no_consumer():
    with Scene((2,)) as s, Bucket() as bucket:
        s.log.consume("new", *(f"--type={name}" for name in TYPES), handler="exit 1")
        for name in TYPES:
            s.log.run("consumers", "repair", "--colony", "new", "--type", name, "--after", s.log.rows()[-1][0], "--reason", "test")
        archived(s, bucket)
        letters = "SELECT status, tentativas FROM {core}dead_letter_queue ORDER BY sequence_number"
        bucket.before = lambda *_: (403, "AccessDenied")
        refused = s.log.run("dlq", "reprocess", "--colony", "new", "--each", "--shell", "exit 1", status=1)
        assert "ARCHIVE_DENIED" in refused.err and s.log.sql(letters) == [("pendente", "1")] * 2 + [("pendente", "2")] * 3, refused
        consumer = s.log.start(*CONSUME, stderr="consumer.log")
        s.callback(consumer.kill)
        wait_until(lambda: '"failed":2' in s.folder.run("dlq", "reprocess", "--colony", "new", "--json", TRILHA_STORE=s.log.url).out, "the consumer answers")
        assert s.log.sql(letters) == [("pendente", "1")] * 2 + [("resolved", "3")] * 3
        assert consumer.poll() is None and "s3:GetObject" in (s.folder.path / "consumer.log").read_text()


def test_transient_refusals_are_repeated_with_growing_pauses():
    with Scene((5,)) as s, Bucket() as bucket:
        refusals, times = [(400, "RequestTimeout"), (503, "SlowDown"), (503, "SlowDown"), (503, "SlowDown")], []

        def refuse(request, key):
            if request.command != "PUT" or not key.endswith(".parquet"):
                return None
            times.append(time.monotonic())
            return refusals.pop(0) if refusals else None
        bucket.before = refuse
        archived(s, bucket)
        pauses = [later - earlier for earlier, later in itertools.pairwise(times)]
        assert all(pause >= least for pause, least in zip(pauses, (0.1, 0.2, 0.4, 0.8), strict=True)), pauses


def test_each_refusal_has_its_own_advice_and_the_message_of_the_server():
    cases = ((403, "InvalidObjectState", "ARCHIVE_UNAVAILABLE", "lifecycle rule"), (403, "RequestTimeTooSkewed", "ARCHIVE_UNAVAILABLE", "clock"),
             (400, "ExpiredToken", "ARCHIVE_DENIED", "credential_process"), (404, "NoSuchBucket", "ARCHIVE_UNAVAILABLE", "bucket's name"),
             (404, "NoSuchKey", "ARCHIVE_MISSING", "put the file back"), (403, "AccessDenied", "ARCHIVE_DENIED", "s3:GetObject"),
             (301, "PermanentRedirect", "ARCHIVE_UNAVAILABLE", "archive.s3.region"), (503, "SlowDown", "ARCHIVE_UNAVAILABLE", "throttling"))
    with Scene((5,)) as s, Bucket() as bucket, concurrent.futures.ThreadPoolExecutor(2) as pool:
        archived(s, bucket)
        s.folder.write("trilha.yaml", bucket.section(access_key_id="${ID}", secret_access_key=SECRET))
        bucket.keys = {case[1]: (SECRET, None) for case in cases}
        bucket.before = lambda request, _: next((*case[:2], "It&apos;s\nso.") for case in cases if f"={case[1]}/" in request.headers["Authorization"])
        outcomes = pool.map(lambda case: s.folder.run("events", "replay", TRILHA_STORE=s.log.url, ID=case[1]), cases[::-1])
        for (status, code, error, advice), outcome in zip(cases[::-1], outcomes, strict=True):
            assert f"{status} {code} (It's so.)" in outcome.err and error in outcome.err and advice in outcome.err, outcome
            assert sum(key_id == code for _, _, key_id in bucket.requests) == (7 if code == "SlowDown" else 1)


def test_a_read_names_the_setting_that_could_not_be_loaded():
    with Scene((5,)) as s, Bucket() as bucket:
        archived(s, bucket)
        s.folder.write("open", SECRET)
        (s.folder.path / "open").chmod(0o644)
        write_private(s.folder, "ini", "[default]\n")
        for s3, cause in (({"access_key_id": KEY, "secret_access_key_file": "open"}, "chmod 600"),
                          ({"access_key_id": KEY, "secret_access_key": "${S3_SECRET}"}, "S3_SECRET"),
                          ({"access_key_id": KEY, "credentials_file": "ini"}, "only one of"), ({"credentials_file": "absent"}, "absent"),
                          ({"credentials_file": "open"}, "chmod 600"), ({"credentials_file": "ini"}, "is no JSON"),
                          ({"credential_process": ["./absent"]}, "cannot run ./absent"), ({"credential_process": ["echo", "{}"]}, "lacks AccessKeyId"),
                          ({"credential_process": ["sh", "-c", "echo log in first >&2; exit 1"]}, "failed: log in first")):
            s.folder.write("trilha.yaml", bucket.section(**s3))
            outcome = s.folder.run("events", "replay", TRILHA_STORE=s.log.url)
            assert outcome.status != 0 and cause in outcome.err and "no credentials" not in outcome.err and SECRET not in outcome.err, (s3, outcome)
        s.log.publish(1)


def test_temporary_credentials_are_renewed_during_a_read():
    program_source = {"credential_process": ["sh", "-c", "echo >>runs; cat temporary"]}
    with Scene((2, 2, 2)) as s, Bucket() as bucket:
        before = archived(s, bucket)
        # The source is renewed while the second file is read. Only a program's long-lived credentials are used until the server refuses them.
        for source, lifetime_s, refused, runs in (({"credentials_file": "temporary"}, 3600, 0, 0), (program_source, 3600, 1, 2), (program_source, 0, 0, 4)):
            def rotate(_, key):
                if key == bucket.files()[1] and "new" not in bucket.keys:
                    write_private(s.folder, "temporary", credentials("new", "token/2=="))
                    bucket.keys = {"old": (SECRET, "expired"), "new": (SECRET, "token/2==")}
            write_private(s.folder, "temporary", credentials("old", "token/1==", lifetime_s))
            s.folder.write("runs", "")
            s.folder.write("trilha.yaml", bucket.section(**source))
            bucket.keys, bucket.before, bucket.requests = {"old": (SECRET, "token/1==")}, rotate, []
            assert s.log.replay() == before
            assert [key_id for _, _, key_id in bucket.requests] == ["old"] * (3 + refused) + ["new"] * 3, bucket.requests
            assert len((s.folder.path / "runs").read_text()) == runs


def test_the_manuals_recipes_fetch_the_credentials_of_ecs_and_eks():
    class Platform(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            self.send_response_only(200 if self.path == "/task" or self.headers["Authorization"] == "pod token" else 403)
            self.end_headers()
            self.wfile.write(json.dumps({"AccessKeyId": "role", "SecretAccessKey": SECRET, "Token": "token/1==", "AccountId": "1",
                                         "Expiration": "2099-01-01T00:00:00Z"}).encode())

    manual = (pathlib.Path(__file__).parents[3] / "docs/event-log/archive.md").read_text()
    ecs, eks = re.findall(r"`\[sh, -c, '(curl .*)'\]`", manual)
    with Scene((2,)) as s, Bucket() as bucket, http.server.HTTPServer(("127.0.0.1", 0), Platform) as platform:
        threading.Thread(target=platform.serve_forever, daemon=True).start()
        archived(s, bucket)
        url, bucket.keys = f"http://127.0.0.1:{platform.server_port}", {"role": (SECRET, "token/1==")}
        ecs, replaced = re.subn(r"http://[0-9.]+", url, ecs)
        assert replaced == 1 and "http" not in eks  # only this test's server is asked
        s.folder.write("token", "pod token")
        for command in (ecs, eks):
            s.folder.write("trilha.yaml", bucket.section(credential_process=["sh", "-c", command]))
            bucket.requests = []
            outcome = s.folder.run("events", "replay", TRILHA_STORE=s.log.url, AWS_CONTAINER_CREDENTIALS_RELATIVE_URI="/task",
                                   AWS_CONTAINER_CREDENTIALS_FULL_URI=f"{url}/pod", AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE="token")
            assert outcome.status == 0 and {key_id for _, _, key_id in bucket.requests} == {"role"}, outcome
        platform.shutdown()


def test_the_service_takes_new_credentials():
    with Server() as server, Bucket() as bucket:
        folder = server.store
        log = Log(folder, server.database.url if server.database else "sqlite:trilha.db")
        log.fill((2, 2, 2))
        log.publish(1)
        base, ids = (folder.path / "trilha.yaml").read_text(), [row[0] for row in log.sql("SELECT event_id FROM {core}event_log ORDER BY sequence_number")]
        base += "consumers: [{colony: audit, from: start, types: [pedido.criado, pedido.pago, pedido.raro], each: true, command: [sh, -c, 'cat >>out']}]\n"
        out = folder.path / "out"
        out.write_text("")
        write_private(folder, "secret", SECRET)
        folder.write("trilha.yaml", bucket.section(access_key_id=KEY, secret_access_key_file="secret"))
        log.archive(to=None)

        def reload(key_id):
            folder.write("trilha.yaml", base + bucket.section(access_key_id=key_id, secret_access_key_file="secret"))
            return server.reload()
        bucket.before = lambda _, key: key != bucket.files()[0] and (403, "InvalidObjectState")
        assert reload(KEY)
        server.until(lambda: server.get(f"/api/events/{ids[0]}").status == 200 and out.read_text().count("\n") == 2)

        write_private(folder, "secret", "\n second \t\n")
        bucket.keys, bucket.before = {KEY: ("second", None)}, lambda _, key: key == bucket.files()[2] and (403, "InvalidObjectState")
        assert server.get(f"/api/events/{ids[2]}").status == 200

        (folder.path / "secret").chmod(0o644)
        assert not reload("next") and "chmod 600" in str(server.log("serve.reload_failed"))
        write_private(folder, "secret", "third")
        bucket.keys, bucket.before = {"next": ("third", None)}, lambda *_: None
        assert reload("next")
        server.until(lambda: server.get(f"/api/events/{ids[4]}").status == 200 and out.read_text().count("\n") >= len(ids))
        assert not server.log("serve.restart_needed")


def test_a_stalled_query_holds_up_neither_other_routes_nor_the_end_of_the_service():
    with Server(limits=", workers: 2") as server, Bucket() as bucket, concurrent.futures.ThreadPoolExecutor(1) as pool:
        folder = server.store
        log = Log(folder, server.database.url if server.database else "sqlite:trilha.db")
        log.fill((1, 1, 1, 1))
        log.publish(1)
        folder.write("trilha.yaml", (folder.path / "trilha.yaml").read_text().replace("stop_ms: 5000", "stop_ms: 100") + bucket.section())
        log.archive(to=None)
        server.stop()
        server.start()
        ended = threading.Event()
        bucket.callback(ended.set)
        bucket.before, bucket.requests = lambda *_: ended.wait() and None, []
        server.until(lambda: server.metric("trilha_archive_files") == 4)
        pool.submit(server.get, "/api/events")
        wait_until(lambda: bucket.requests, "the query reaches the bucket")
        assert server.get("/api/v1/events").status == 503 and server.get("/api/v1/dead-letters").status == 200
        assert server.stop() == 0 and len(bucket.requests) == 1


tap.run(globals())
