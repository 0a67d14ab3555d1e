"""The sources of the bundled libraries. pins.json pins each by digest, and tools/dist-pins keeps that file current.

They come from apt's mirrors. Debian removes replaced files there, so each has fallbacks, and a release keeps an archive of them all."""
import dataclasses
import gzip
import hashlib
import http.client
import io
import json
import lzma
import pathlib
import re
import shutil
import sys
import tarfile
import urllib.request
import zlib

from . import debian, user_cache
from .toolchain import run, say

PINS = pathlib.Path(__file__).with_name("pins.json")
SNAPSHOTS = "https://snapshot.debian.org/archive"
# The makers' own files, for the libraries that Debian does not repack. {0} is the version.
RELEASES = {
    "utf8proc": "https://github.com/JuliaStrings/utf8proc/archive/v{0}.tar.gz",
    "idn2": "https://ftp.gnu.org/gnu/libidn/libidn2-{0}.tar.gz",
    "pcre2": "https://github.com/PCRE2Project/pcre2/releases/download/pcre2-{0}/pcre2-{0}.tar.gz",
    "openssl": "https://github.com/openssl/openssl/releases/download/openssl-{0}/openssl-{0}.tar.gz",
    "pq": "https://ftp.postgresql.org/pub/source/v{0}/postgresql-{0}.tar.bz2",
    "curl": "https://curl.se/download/curl-{0}.tar.gz",
    "microhttpd": "https://ftp.gnu.org/gnu/libmicrohttpd/libmicrohttpd-{0}.tar.gz",
    "nettle": "https://ftp.gnu.org/gnu/nettle/nettle-{0}.tar.gz",
    "gnutls": "https://www.gnupg.org/ftp/gcrypt/gnutls/v3.8/gnutls-{0}.tar.xz",
}


@dataclasses.dataclass(frozen=True)
class Pin:
    version: str  # with Debian's revision if its patches are applied
    # The SHA-256 of the source, and then of Debian's patches. Each key is a path below Debian's pool.
    files: dict[str, str]
    date: str = ""  # a day on which Debian's archive had these files, as YYYY-MM-DD


@dataclasses.dataclass(frozen=True)
class Source:
    name: str
    title: str
    licence: str
    notices: tuple[str, ...]  # files with the licence's text, in the source or, if absolute, on this system; of a header, its first comment
    debian: str  # the source package
    suite: str = "sid"  # the release of Debian that the pin follows

    @property
    def pin(self) -> Pin:
        return Pin(**json.loads(PINS.read_text())[self.name])


SOURCES = {source.name: source for source in (
    Source("sqlite", "SQLite", "public domain", (), "sqlite3"),
    # These three follow Debian 12, so that both builds give a subject the same canonical form, and accept the same host names and patterns.
    Source("utf8proc", "utf8proc", "MIT and Unicode", ("LICENSE.md",), "utf8proc", "bookworm"),
    Source("idn2", "libidn2", "LGPL 3 or later, as are its parts of libunistring and gnulib; Unicode",
           ("COPYING", "COPYING.LESSERv3", "/usr/share/common-licenses/GPL-3", "COPYING.unicode"), "libidn2", "bookworm"),
    Source("pcre2", "PCRE2", "BSD", ("LICENCE",), "pcre2", "bookworm"),
    Source("openssl", "OpenSSL", "Apache 2.0", ("LICENSE.txt",), "openssl", "trixie"),
    Source("pq", "libpq", "PostgreSQL", ("COPYRIGHT",), "postgresql-18"),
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


def fallbacks(source: Source, origin: str) -> list[str]:
    pin = source.pin
    snapshot = f"{SNAPSHOTS}/debian{'-security' if origin.startswith('updates/') else ''}/{pin.date.replace('-', '')}T235959Z/pool/{origin}"
    return [snapshot, *([RELEASES[source.name].format(upstream(pin.version))] if source.name in RELEASES and ".orig." in origin else [])]


def cached(origin: str) -> pathlib.Path:
    folder = user_cache.folder() / "sources"
    folder.mkdir(exist_ok=True)
    return folder / origin.rpartition("/")[2]


def archive(origin: str, sha256: str, other_urls: list[str]) -> pathlib.Path:
    """Returns the cached file, after downloading it from the first place that has it with this digest."""
    path, failures = cached(origin), ""
    if path.exists() and hashlib.sha256(path.read_bytes()).hexdigest() == sha256:
        return path
    say(f"downloading {path.name}")
    for url in debian.pool_urls(origin) + other_urls:
        try:
            with urllib.request.urlopen(url, timeout=120) as answer:
                content = answer.read()
        except (OSError, http.client.HTTPException) as error:
            failures += f"  {url}: {error}\n"
            continue
        if hashlib.sha256(content).hexdigest() == sha256:
            user_cache.write(path, content)
            return path
        failures += f"  {url}: not the pinned SHA-256\n"
    sys.exit(f"dist: cannot download {origin}:\n{failures}"
             f"Pass the release's sources with SOURCES=FILE, put a copy at {path}, or pin a newer version with `tools/dist-pins --update`.")


def archives(source: Source) -> list[pathlib.Path]:
    return [archive(origin, sha256, fallbacks(source, origin)) for origin, sha256 in source.pin.files.items()]


def write_bundle(bundle: pathlib.Path) -> None:
    """Archives pins.json and every pinned file. The same pins give the same bytes."""
    files = [PINS, *(path for source in SOURCES.values() for path in archives(source))]
    with tarfile.open(bundle, "w") as tar:
        for path in files:
            member, content = tarfile.TarInfo(f"sources/{path.name}"), path.read_bytes()
            member.size = len(content)
            tar.addfile(member, io.BytesIO(content))


def read_bundle(bundle: pathlib.Path) -> None:
    """Copies the pinned files from such an archive into the cache. It finds them by digest, so no name in the archive becomes a path."""
    wanted = {sha256: origin for source in SOURCES.values() for origin, sha256 in source.pin.files.items()}
    try:
        with tarfile.open(bundle) as tar:
            for member in tar:
                content = file.read() if member.isfile() and (file := tar.extractfile(member)) else b""
                if origin := wanted.pop(hashlib.sha256(content).hexdigest(), ""):
                    user_cache.write(cached(origin), content)
            if not any(name.endswith(PINS.name) for name in tar.getnames()):
                raise tarfile.ReadError(f"it has no {PINS.name}")
    except (OSError, EOFError, tarfile.TarError, zlib.error, lzma.LZMAError) as error:
        sys.exit(f"dist: cannot read {bundle} as a trilha-VERSION-sources.tar: {error}")
    for origin in wanted.values():
        say(f"{bundle.name} lacks the pinned {cached(origin).name}, which will come from the cache or be downloaded")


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
    original, *patches = archives(source)
    run("tar", "-x", "--no-same-owner", "--strip-components=1", "-f", original, "-C", folder)
    for each in patches:
        apply_patches(each, folder)


def licence_text(source: Source) -> str:
    def read(name: str) -> str:
        if name.startswith("/"):
            return pathlib.Path(name).read_text()
        text = run("tar", "-xO", "--wildcards", "--no-wildcards-match-slash", "-f", archives(source)[0], f"*/{name}")
        return text.partition("*/")[0] if name.endswith(".h") else text
    return "\n".join(map(read, source.notices))
