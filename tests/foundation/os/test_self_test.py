# os: `trilha doctor --self-test` passes here, and fails on a faulty system.
"""test_self_test.py PROGRAM FAULTS"""
import json
import os
import subprocess
import sys
import tempfile

from support import tap

PROGRAM, FAULTS = map(os.path.abspath, sys.argv[1:3])


def self_test(**variables):
    with tempfile.TemporaryDirectory() as folder:
        done = subprocess.run([PROGRAM, "doctor", "--self-test", "--json"], cwd=folder, env=os.environ | variables, capture_output=True, text=True, check=False)
        findings = {finding["check"]: finding for finding in map(json.loads, done.stdout.splitlines())}
        assert os.path.realpath(folder) in findings["system"]["text"] and os.listdir(folder) == [], done
    return done.returncode, findings


def test_it_passes_without_opening_the_users_store():
    status, findings = self_test(TRILHA_STORE="postgresql://127.0.0.1:1/none")
    assert (status, {name: finding["level"] for name, finding in findings.items()}) == (
        0, dict.fromkeys(("system", "locks", "wake_ups", "killed_writer", "files"), "ok")), findings


def test_faulty_locks_are_a_problem():
    for fault, text in (("locks do nothing", "a lock was given twice"), ("no locks", "No locks available"), ("locks crash", "crashed")):
        status, findings = self_test(LD_PRELOAD=FAULTS, OS_FAULT=fault)
        assert status == 1 and text in findings["locks"]["text"] and findings["wake_ups"]["level"] == "ok", findings
    assert findings["killed_writer"]["level"] == "problem"


def test_a_folder_that_is_not_writable_is_a_warning():
    done = subprocess.run([PROGRAM, "doctor", "--self-test", "--json"], cwd="/proc", capture_output=True, text=True, check=False)
    system = json.loads(done.stdout.splitlines()[0])
    assert system["level"] == "warning" and "not writable" in system["text"], done


def test_an_interruption_is_not_blamed_on_the_machine():
    with tempfile.TemporaryDirectory() as folder:
        done = subprocess.run([PROGRAM, "doctor", "--self-test"], cwd=folder, env=os.environ | {"LD_PRELOAD": FAULTS, "OS_FAULT": "locks interrupt"},
                              capture_output=True, text=True, check=False)
        assert done.returncode == 1 and "was interrupted" in done.stdout and os.listdir(folder) == [], done


tap.run(globals())
