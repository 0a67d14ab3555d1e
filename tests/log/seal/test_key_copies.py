# seal: where the database keeps a copy of a destroyed key.
import os
import pathlib

from support import tap
from support.restores import Scene
from support.sealed_log import Log
from support.server import KIND


def wrapped_keys(log):
    return {text for text, in log.db.sql("SELECT wrapped FROM {core}subject_key WHERE wrapped IS NOT NULL")}


@tap.only_if(KIND == "sqlite")
def test_no_file_keeps_a_destroyed_key_while_another_process_has_the_database_open():
    with Scene() as scene:
        log = Log(scene)
        reader = log.db.start("events", "tail", "--from-start", "--type", "demand", **log.env)
        try:
            log.publish({"who": "first"})
            reader.stdout.readline()
            log.publish(*({"who": f"p{n}"} for n in range(600)))
            log.db.sql("ANALYZE")
            before = wrapped_keys(log)
            log.erase("p7")
            [destroyed] = before - wrapped_keys(log)
            files = b"".join(path.read_bytes() for path in log.folder.path.glob("app.db*"))
            assert destroyed.encode() not in files and all(key.encode() in files for key in before - {destroyed})
            assert [key for key in before if files.count(key.encode()) > 1] == []
        finally:
            reader.kill()
            reader.communicate()


@tap.only_if(KIND != "sqlite")
def test_statistics_and_the_servers_log_get_no_key_and_doctor_warns_of_the_settings():
    with Scene() as scene:
        log = Log(scene)
        log.publish({"who": "first"})
        [(database, data)] = log.db.sql("SELECT current_database(), current_setting('data_directory')")
        assert "log_parameter_max_length" not in log.run("doctor").out
        for setting in ("log_min_duration_statement = 0", "log_statement = 'mod'"):
            log.db.sql(f"ALTER DATABASE {database} RESET ALL", f"ALTER DATABASE {database} SET {setting}")
            assert "log_parameter_max_length" in log.run("doctor").out
            with pathlib.Path(data, "../log").open(errors="replace") as server_log:
                server_log.seek(0, os.SEEK_END)
                log.publish({"who": setting})
                written = server_log.read()
            assert "INSERT INTO core.subject_key " in written and not [key for key in wrapped_keys(log) if key in written]
        log.db.sql(f"ALTER DATABASE {database} SET log_parameter_max_length = 0")
        assert "log_parameter_max_length" not in log.run("doctor").out
        log.consume("open", shell="exit 1")
        log.db.sql("ANALYZE")
        sampled = {name for name, in log.db.sql("SELECT attname FROM pg_stats WHERE tablename IN ('subject_key', 'dead_letter_queue')")}
        assert {"kid", "status"} <= sampled and not sampled & {"wrapped", "mensagem_erro", "pilha_erro"}


if __name__ == "__main__":
    tap.run(globals())
