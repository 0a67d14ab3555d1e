# archive: the npm package reads events that were moved to a bucket.
import json
import os
import subprocess
import sys

from minio_server import KEY, SECRET, configure, minio, servers
from support import program, tap
from support.archive import Scene
from support.stores import parsed

PACKAGE = program.ROOT / "bindings" / "node"
READER = """
const { openBus } = require(process.env.PACKAGE), store = process.env.STORE, archive = JSON.parse(process.env.ARCHIVE);
const read = (bus) => bus.replayDeSequence(0).then((events) => events.map((event) => event.event_id), (error) => [error.code, error.message]);
(async () => {
  const [given, later] = [await openBus({ store, archive }), await openBus({ store })];
  const answers = { given: await read(given), none: await read(later) };
  await later.configureArchive({ ...archive, secretAccessKey: 'wrong-secret' });
  answers.wrong = await read(later);
  await later.configureArchive(archive);
  answers.renewed = await read(later);
  const { endpoint, accessKeyId: AccessKeyId, secretAccessKey: SecretAccessKey } = archive;
  await later.configureArchive({ endpoint, credentialProcess: ['echo', JSON.stringify({ Version: 1, AccessKeyId, SecretAccessKey })] });
  answers.program = await read(later);
  const refusal = (wrong) => openBus({ store, archive: wrong }).catch((error) => error.code);
  answers.refused = await Promise.all([{ access_key_id: 'a' }, { endpoint: 'nonsense' }].map(refusal));
  await Promise.all([given.close(), later.close()]);
  console.log(JSON.stringify(answers));
})();
"""


def test_credentials_are_given_at_opening_or_renewed_later():
    if len(sys.argv) < 3:
        tap.skip("the addon was not built: run tools/install-tools node")
    subprocess.run([PACKAGE / "scripts" / "compile"], check=True)
    with Scene((5,)) as s:
        ids = [event["event_id"] for event in parsed(s.log.replay())]
        configure(s, minio(), "s3://events/node")
        s.log.archive(to=None)
        archive = {"endpoint": f"http://127.0.0.1:{minio()}", "accessKeyId": KEY, "secretAccessKey": SECRET}
        env = program.environment(PACKAGE=str(PACKAGE), STORE=s.log.url, ARCHIVE=json.dumps(archive), TRILHA_NODE_ADDON=os.path.abspath(sys.argv[2]))
        answers = json.loads(subprocess.run(["node", "-e", READER], env=env, stdout=subprocess.PIPE, check=True).stdout)
        assert answers["given"] == answers["renewed"] == answers["program"] == ids, answers
        assert answers["none"][0] == answers["wrong"][0] == "ARCHIVE_DENIED" and "openBus()" in answers["none"][1], answers
        assert "wrong-secret" not in answers["wrong"][1] and answers["refused"] == ["ARGUMENT_INVALID", "ARCHIVE_SETTING_INVALID"], answers


with servers:
    tap.run(globals())
