"""The sources of the bundled libraries, pinned by digest. They come from the registries that cargo and apt are configured with."""
import dataclasses
import hashlib
import pathlib
import shutil
import sys
import tempfile
import urllib.request

from . import user_cache
from .toolchain import run, say


@dataclasses.dataclass(frozen=True)
class Source:
    title: str
    origin: str  # a crate as NAME@VERSION, or a path below Debian's pool/main
    sha256: str
    licence: str
    notices: tuple[str, ...]  # files with the licence's text, in the source or, if absolute, on this system; of a header, its first comment


SOURCES = {
    "sqlite": Source("SQLite 3.55.0", "libsqlite3-sys@0.41.0", "7afda52a0fe64b054cb7027592478e1121f85e3a81cb767e9920eeb4578572aa", "public domain", ()),
    # Debian 12's version, so that both builds give a subject the same canonical form.
    "utf8proc": Source("utf8proc 2.8.0", "u/utf8proc/utf8proc_2.8.0.orig.tar.gz",
                       "a0a60a79fe6f6d54e7d411facbfcc867a6e198608f2cd992490e46f04b1bcecc", "MIT and Unicode", ("LICENSE.md",)),
    "idn2": Source("libidn2 2.3.3", "libi/libidn2/libidn2_2.3.3.orig.tar.gz", "f3ac987522c00d33d44b323cae424e2cffcb4c63c6aa6cd1376edacbf1c36eb0",
                   "LGPL 3 or later, as are its parts of libunistring and gnulib; Unicode",
                   ("COPYING", "COPYING.LESSERv3", "/usr/share/common-licenses/GPL-3", "COPYING.unicode")),
    "openssl": Source("OpenSSL 3.5.5", "openssl-src@300.5.5+3.5.5", "3f1787d533e03597a7934fd0a765f0d28e94ecc5fb7789f8053b1e699a56f709",
                      "Apache 2.0", ("openssl/LICENSE.txt",)),
    "pq": Source("libpq 18.6", "pq-src@0.3.14+libpq-18.6", "b335e98a4cdac5e3bff3fa043a45142a4b6dc9bc02885fc769ba4d30282c4dec",
                 "PostgreSQL", ("/usr/share/doc/libpq5/copyright",)),
    # Debian 12's version, so that both builds accept the same patterns.
    "pcre2": Source("PCRE2 10.42", "p/pcre2/pcre2_10.42.orig.tar.gz", "c33b418e3b936ee3153de2c61cc638e7e4fe3156022a5c77d0711bcbb9d64f1f",
                    "BSD", ("LICENCE",)),
    # Versions before 0.9 contain a header under the GPL.
    "fyaml": Source("libfyaml 0.9.4", "libf/libfyaml/libfyaml_0.9.4.orig.tar.gz", "e76b79f0e98dc9a143c57bc4b7dfce27e0155deee4c373a86059d0599cbcc29e",
                    "MIT; its xxHash is under BSD 2-Clause, and its BLAKE3 under CC0", ("LICENSE", "src/xxhash/xxhash.h")),
    "zstd": Source("Zstandard 1.5.7", "zstd-sys@2.1.3+zstd.1.5.7", "f729a06d0257428fd9d997ac8db7e1407bd0262ab016b085b36bc52957c0052d",
                   "BSD", ("zstd/LICENSE",)),
    "curl": Source("libcurl 8.22.0", "curl-sys@0.4.91+curl-8.22.0", "cd39579123e45bf762716bb893d43886ed1cabe6289455be29a4f1d4e37afb06",
                   "curl", ("curl/COPYING",)),
    "microhttpd": Source("libmicrohttpd 1.0.1", "libm/libmicrohttpd/libmicrohttpd_1.0.1.orig.tar.gz",
                         "a89e09fc9b4de34dde19f4fcb4faaa1ce10299b9908db1132bbfa1de47882b94", "LGPL 2.1 or later", ("COPYING",)),
    "gmp": Source("GMP 6.3.0", "g/gmp/gmp_6.3.0+dfsg.orig.tar.xz", "bd2966e6d277f79328e894a5a9f3ba3fbf2ed2be81def5f48623e30c23fb1572",
                  "LGPL 3 or later, whose text is under libidn2; in libtrilha-gnutls.so", ()),
    "nettle": Source("Nettle 3.10.1", "n/nettle/nettle_3.10.1.orig.tar.gz", "b0fcdd7fc0cdea6e80dcf1dd85ba794af0d5b4a57e26397eee3bc193272d9132",
                     "LGPL 3 or later, whose text is under libidn2; in libtrilha-gnutls.so", ()),
    "gnutls": Source("GnuTLS 3.8.13", "g/gnutls28/gnutls28_3.8.13.orig.tar.xz", "ffed8ec1bf09c2426d4f14aae377de4753b53e537d685e604e99a8b16ca9c97e",
                     "LGPL 2.1 or later, whose text is under libmicrohttpd, as is its libtasn1; its parts of libunistring are under LGPL 3 or later;\n"
                     "its assembly code and inih are under BSD 3-Clause", ("lib/accelerated/x86/license.txt", "lib/inih/LICENSE.txt")),
}


def from_cargo(origin: str, scratch: pathlib.Path) -> bytes:
    name, version = origin.split("@")
    (scratch / "Cargo.toml").write_text(f'[package]\nname = "fetch"\nversion = "0.0.0"\n[lib]\npath = "none.rs"\n[workspace]\n[dependencies]\n'
                                        f'{name} = {{ version = "={version.partition("+")[0]}", default-features = false }}\n')
    for configuration in pathlib.Path.home().glob(".cargo/config*"):
        shutil.copy(configuration, scratch)
    run("cargo", "fetch", cwd=scratch, CARGO_HOME=str(scratch))
    return next(scratch.glob(f"registry/cache/*/{name}-{version}.crate")).read_bytes()


def from_debian(origin: str, scratch: pathlib.Path) -> bytes:
    mirror = run("apt-get", "download", "--print-uris", "hostname", cwd=scratch).rpartition("/pool/")[0].rpartition("'")[2]
    if not mirror.startswith("http"):
        sys.exit("dist: apt has no Debian mirror over HTTP; run `apt-get update`")
    with urllib.request.urlopen(f"{mirror}/pool/main/{origin}", timeout=120) as answer:
        return bytes(answer.read())


def archive(source: Source) -> pathlib.Path:
    path = user_cache.folder() / "sources" / source.origin.rpartition("/")[2]
    path.parent.mkdir(parents=True, exist_ok=True)
    if path.exists():
        content = path.read_bytes()
    else:
        say(f"downloading {source.title}")
        with tempfile.TemporaryDirectory() as scratch:
            try:
                content = (from_cargo if "@" in source.origin else from_debian)(source.origin, pathlib.Path(scratch))
            except OSError as error:
                sys.exit(f"dist: cannot download {source.origin}: {error}. A copy of it can be put at {path}")
    if hashlib.sha256(content).hexdigest() != source.sha256:
        path.unlink(missing_ok=True)
        sys.exit(f"dist: {source.origin} does not have the pinned SHA-256, and was not used; the next run downloads it again")
    if not path.exists():
        user_cache.write(path, content)
    return path


def unpack(source: Source, folder: pathlib.Path) -> None:
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir(parents=True)
    run("tar", "-x", "--no-same-owner", "--strip-components=1", "-f", archive(source), "-C", folder)


def licence_text(source: Source) -> str:
    def read(name: str) -> str:
        if name.startswith("/"):
            return pathlib.Path(name).read_text()
        text = run("tar", "-xO", "--wildcards", "--no-wildcards-match-slash", "-f", archive(source), f"*/{name}")
        return text.partition("*/")[0] if name.endswith(".h") else text
    return "\n".join(map(read, source.notices))
