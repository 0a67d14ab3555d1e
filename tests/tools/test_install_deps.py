# tools: what install-deps says on other systems, and how it waits for apt. No case can install anything.
import fcntl
import os
import pathlib
import shutil
import subprocess
import tempfile

from support import tap, wait_until

ROOT = pathlib.Path(__file__).resolve().parents[2]
PROGRAMS = ("cc", "c++", "dirname", "dpkg", "head", "ls", "meson", "ninja", "pkg-config", "python3", "readelf", "sed", "xargs", "echo")
with_dpkg = tap.only_if(shutil.which("dpkg"))


def install(groups: str, *, kernel: str = "Linux", libc: str = "", old_curl: bool = False, meson_flags: str = "") -> tuple[int, str]:
    """The system is a PATH without sudo, for a user who is not root. With `libc`, it has apt and no other package."""
    scripts = {"id": "echo 1000", "uname": f'[ "$1" = -s ] && echo {kernel} || echo x86_64'}
    if libc:
        scripts |= {"apt-get": "exit 1", "dpkg-query": f'[ "$4" = libc6 ] && echo {libc}'}
    with tempfile.TemporaryDirectory() as folder:
        tools = pathlib.Path(folder, "tools")
        tools.mkdir()
        shutil.copy(ROOT / "meson.build", folder)
        shutil.copy(ROOT / "tools/install-deps", tools)
        for name in PROGRAMS:
            (tools / name).symlink_to(shutil.which(name) or "missing")
        for name, script in scripts.items():
            (tools / name).write_text(f"#!/bin/sh\n{script}\n")
            (tools / name).chmod(0o755)
        if old_curl:
            pathlib.Path(folder, "libcurl.pc").write_text("Name: libcurl\nDescription: old\nVersion: 7.81.0\n")
        done = subprocess.run([tools / "install-deps", *groups.split()], cwd=folder, capture_output=True, text=True, check=False,
                              env={"PATH": str(tools), "PKG_CONFIG_PATH": folder, "MESON_FLAGS": meson_flags})
    return done.returncode, done.stdout + done.stderr


def test_macos_and_git_bash_stop_with_their_target_of_make_dist() -> None:
    for kernel, target in (("Darwin", "darwin-x64"), ("MINGW64_NT-10.0", "win-x64")):
        status, said = install("build", kernel=kernel)
        assert status == 1 and f"make dist T={target} " in said, said


def test_another_linux_with_the_libraries_goes_on() -> None:
    assert install("build") == (0, "")
    status, said = install("build core")
    assert status == 0 and "libcmocka-dev" in said, said


def test_another_linux_stops_with_what_it_lacks_unless_meson_looks_elsewhere() -> None:
    status, said = install("build", old_curl=True)
    assert status == 1 and "lacks: libcurl >= 7.85\n" in said, said
    assert install("build", old_curl=True, meson_flags="-Dpkg_config_path=/opt/curl")[0] == 0


@with_dpkg
def test_an_old_ubuntu_stops_before_apt_unless_it_has_newer_libraries() -> None:
    status, said = install("build", libc="2.35-0ubuntu3", old_curl=True)
    assert status == 1 and "too old" in said and "apt-get" not in said, said
    assert "apt-get install" in install("build", libc="2.35-0ubuntu3")[1]


@with_dpkg
def test_apt_is_asked_only_for_packages_that_the_release_has() -> None:
    clang = {"clang-format-14", "clang-tidy-14"}
    for libc, expected in (("2.36-9", {"chromium", *clang}), ("2.39-0ubuntu8", clang), ("2.41-12", {"chromium"})):
        asked = install("build test check dist roots wine", libc=libc)[1].partition("apt-get install")[2].split()
        assert {name for name in asked if name == "chromium" or "-1" in name} == expected, asked


@with_dpkg
def test_it_waits_for_each_lock_of_apt_and_meanwhile_lets_services_start() -> None:
    """The real apt gets private state without sources, in which the package is already installed. /usr/sbin is private too."""
    unshare = ["unshare", "--map-root-user", "--mount"]
    if subprocess.run([*unshare, "true"], capture_output=True, check=False).returncode:
        tap.skip("this machine allows no user namespaces")
    with tempfile.TemporaryDirectory() as name:
        folder = pathlib.Path(name)
        for each in ("bin", "sbin", "dpkg", "etc/apt.conf.d", "etc/preferences.d", "state/lists/partial", "cache/archives/partial", "log"):
            (folder / each).mkdir(parents=True)
        (folder / "dpkg/status").write_text("Package: patchelf\nStatus: install ok installed\nArchitecture: all\nVersion: 1\n")
        (folder / "apt.conf").write_text(f'Dir {{ Etc "{folder}/etc"; State "{folder}/state"; State::status "{folder}/dpkg/status"; Cache "{folder}/cache";'
                                         f' Log "{folder}/log"; }}; APT::Sandbox::User "root";\n')
        (folder / "bin/dpkg-query").write_text('#!/bin/sh\n[ "$4" = libc6 ] && echo 2.36-9\n')
        (folder / "bin/dpkg-query").chmod(0o755)
        locks = [(folder / each).open("w") for each in ("state/lists/lock", "dpkg/lock-frontend", "cache/archives/lock")]
        for lock in locks:
            fcntl.lockf(lock, fcntl.LOCK_EX)
        output = folder / "output"
        script = f'mount --bind {folder}/sbin /usr/sbin && exec "$0" pack >{output} 2>&1'
        output.touch()
        with subprocess.Popen([*unshare, "sh", "-c", script, ROOT / "tools/install-deps"],
                              env={"PATH": f"{folder}/bin:{os.environ['PATH']}", "APT_CONFIG": str(folder / "apt.conf")}) as process:
            try:
                for lock in locks:
                    wait_until(lambda lock=lock: f"waiting for {lock.name}" in output.read_text(), output.read_text, process=process)
                    assert lock is locks[-1] or not list((folder / "sbin").iterdir())
                    lock.close()
                assert process.wait() == 0, output.read_text()
            finally:
                process.kill()
        assert output.read_text().endswith("installed: patchelf\n") and not list((folder / "sbin").iterdir())


tap.run(globals())
