"""The sources of the bundled libraries. pins.json pins each by digest, and tools/dist-pins keeps that file current.

They come from the registries that cargo and apt are configured with."""
import dataclasses
import gzip
import hashlib
import json
import pathlib
import re
import shutil
import sys
import tempfile
import urllib.request

from . import user_cache
from .toolchain import run, say

PINS = pathlib.Path(__file__).with_name("pins.json")


@dataclasses.dataclass(frozen=True)
class Pin:
    version: str  # with Debian's revision if its patches are applied
    # The SHA-256 of the source, and then of Debian's patches. Each key is a crate as NAME@VERSION, or a path below Debian's pool.
    files: dict[str, str]


@dataclasses.dataclass(frozen=True)
class Source:
    name: str
    title: str
    licence: str
    notices: tuple[str, ...]  # files with the licence's text, in the source or, if absolute, on this system; of a header, its first comment
    debian: str  # the source package
    suite: str = "sid"  # the release of Debian that the pin follows
    crate: str = ""  # the source comes from this crate instead; Debian only shows whether it lags

    @property
    def pin(self) -> Pin:
        return Pin(**json.loads(PINS.read_text())[self.name])


SOURCES = {source.name: source for source in (
    Source("sqlite", "SQLite", "public domain", (), "sqlite3", crate="libsqlite3-sys"),
    # These three follow Debian 12, so that both builds give a subject the same canonical form, and accept the same host names and patterns.
    Source("utf8proc", "utf8proc", "MIT and Unicode", ("LICENSE.md",), "utf8proc", "bookworm"),
    Source("idn2", "libidn2", "LGPL 3 or later, as are its parts of libunistring and gnulib; Unicode",
           ("COPYING", "COPYING.LESSERv3", "/usr/share/common-licenses/GPL-3", "COPYING.unicode"), "libidn2", "bookworm"),
    Source("pcre2", "PCRE2", "BSD", ("LICENCE",), "pcre2", "bookworm"),
    Source("openssl", "OpenSSL", "Apache 2.0", ("LICENSE.txt",), "openssl", "trixie"),
    Source("pq", "libpq", "PostgreSQL", ("/usr/share/doc/libpq5/copyright",), "postgresql-18", crate="pq-src"),
    # Versions before 0.9 contain a header under the GPL.
    Source("fyaml", "libfyaml", "MIT; its xxHash is under BSD 2-Clause, and its BLAKE3 under CC0", ("LICENSE", "src/xxhash/xxhash.h"), "libfyaml"),
    Source("zstd", "Zstandard", "BSD", ("LICENSE",), "libzstd", "trixie"),
    Source("curl", "libcurl", "curl", ("COPYING",), "curl"),
    Source("microhttpd", "libmicrohttpd", "LGPL 2.1 or later", ("COPYING",), "libmicrohttpd"),
    Source("gmp", "GMP", "LGPL 3 or later, whose text is under libidn2; in libtrilha-gnutls.so", (), "gmp"),
    Source("nettle", "Nettle", "LGPL 3 or later, whose text is under libidn2; in libtrilha-gnutls.so", (), "nettle"),
    Source("gnutls", "GnuTLS",
           "LGPL 2.1 or later, whose text is under libmicrohttpd, as is its libtasn1; its parts of libunistring are under LGPL 3 or later;\n"
           "its assembly code and inih are under BSD 3-Clause", ("lib/accelerated/x86/license.txt", "lib/inih/LICENSE.txt"), "gnutls28"),
)}


def upstream(version: str) -> str:
    """Without Debian's epoch, revision and mark of repacking."""
    return re.sub(r"^\d+:|[-+].*", "", version)


def from_cargo(origin: str, scratch: pathlib.Path) -> bytes:
    name, version = origin.split("@")
    (scratch / "Cargo.toml").write_text(f'[package]\nname = "fetch"\nversion = "0.0.0"\n[lib]\npath = "none.rs"\n[workspace]\n[dependencies]\n'
                                        f'{name} = {{ version = "={version.partition("+")[0]}", default-features = false }}\n')
    for configuration in pathlib.Path.home().glob(".cargo/config*"):
        shutil.copy(configuration, scratch)
    run("cargo", "fetch", cwd=scratch, CARGO_HOME=str(scratch))
    return next(scratch.glob(f"registry/cache/*/{name}-{version}.crate")).read_bytes()


def mirror(security: bool) -> str:
    found = run("apt-get", "indextargets", "--format", "$(REPO_URI)", f"Label: Debian{'-Security' if security else ''}").split()
    if not found or not found[0].startswith("http"):
        sys.exit(f"dist: apt has no mirror of Debian{'-Security' if security else ''} over HTTP; run `apt-get update`")
    return found[0].rstrip("/")


def from_debian(origin: str) -> bytes:
    """The pool of the security archive is updates/main. A point release moves its files to main."""
    security = origin.startswith("updates/")
    try:
        with urllib.request.urlopen(f"{mirror(security)}/pool/{origin}", timeout=120) as answer:
            return bytes(answer.read())
    except OSError:
        if not security:
            raise
        return from_debian(origin.removeprefix("updates/"))


def archive(origin: str, sha256: str) -> pathlib.Path:
    path = user_cache.folder() / "sources" / origin.rpartition("/")[2]
    path.parent.mkdir(parents=True, exist_ok=True)
    if path.exists():
        content = path.read_bytes()
    else:
        say(f"downloading {path.name}")
        with tempfile.TemporaryDirectory() as scratch:
            try:
                content = from_cargo(origin, pathlib.Path(scratch)) if "@" in origin else from_debian(origin)
            except OSError as error:
                sys.exit(f"dist: cannot download {origin}: {error}. If Debian has replaced it, run `tools/dist-pins --update`; or put a copy at {path}")
    if hashlib.sha256(content).hexdigest() != sha256:
        path.unlink(missing_ok=True)
        sys.exit(f"dist: {origin} does not have the pinned SHA-256, and was not used; the next run downloads it again")
    if not path.exists():
        user_cache.write(path, content)
    return path


def archives(pin: Pin) -> list[pathlib.Path]:
    return [archive(origin, sha256) for origin, sha256 in pin.files.items()]


def apply_patches(patches: pathlib.Path, folder: pathlib.Path) -> None:
    """Debian has two formats: one compressed diff, or an archive with a series of patches."""
    if patches.name.endswith(".diff.gz"):
        files = [folder / "debian.diff"]
        files[0].write_bytes(gzip.decompress(patches.read_bytes()))
    else:
        run("tar", "-x", "--no-same-owner", "-f", patches, "-C", folder)
        series = folder / "debian/patches/series"
        files = [series.parent / name for name in re.findall(r"(?m)^[^#\s]+", series.read_text())]
    for file in files:
        run("patch", "--strip=1", "--forward", "--fuzz=0", "--input", file, cwd=folder)


def unpack(source: Source, folder: pathlib.Path) -> None:
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir(parents=True)
    original, *patches = archives(source.pin)
    run("tar", "-x", "--no-same-owner", "--strip-components=1", "-f", original, "-C", folder)
    for each in patches:
        apply_patches(each, folder)


def licence_text(source: Source) -> str:
    def read(name: str) -> str:
        if name.startswith("/"):
            return pathlib.Path(name).read_text()
        text = run("tar", "-xO", "--wildcards", "--no-wildcards-match-slash", "-f", archives(source.pin)[0], f"*/{name}")
        return text.partition("*/")[0] if name.endswith(".h") else text
    return "\n".join(map(read, source.notices))
