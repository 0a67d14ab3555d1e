"""Builds the bundled libraries for Windows. SQLite and utf8proc are linked in; each of the others is a DLL beside Trilha's.

A DLL binds each import to the DLL that it names, so the host's own OpenSSL and SQLite cannot replace these."""
import inspect
import pathlib
import re
import shutil
import sys

from .libraries import Build, Plan, cmake, describe, pcre2, sqlite, utf8proc
from .toolchain import Word, run, write_if_changed

SYSTEM_LIBRARIES = tuple(f"-l{name}" for name in ("ws2_32", "crypt32", "bcrypt", "secur32", "iphlpapi"))
# Any user may create C:\etc, so no default path leads there.
PROTECTED_FOLDER = "C:/Windows/System32/drivers/etc"
PQ_CALLS = pathlib.Path(__file__).with_name("windows_pq.c")


class WindowsBuild(Build):
    def shared(self, package: str, inputs: list[Word]) -> None:
        """Exports every function of the inputs, unless they come from exporting(). By itself, the linker would export parts of the C runtime too."""
        if "exports.def" not in inputs:
            inputs = [*exporting(self, re.findall(r"(?m) T ([A-Za-z]\w*)$", run("nm", *inputs))), *inputs]
        self.run(self.tools["CC"], "-shared", "-O2", "-o", self.lib / self.file, f"-Wl,--out-implib,{self.lib / self.file}.a", *inputs, *SYSTEM_LIBRARIES)
        describe(self.prefix, package, self.version, libs=f"${{libdir}}/{self.file}.a", soname=f"./{self.file}")


def replace(b: Build, pattern: str, old: str, new: str) -> None:
    """Replaces a regular expression in the source files. It must match, so that a new version cannot drop the change unnoticed."""
    matches = 0
    for path in b.files(pattern):
        text, count = re.subn(old, new, path.read_text())
        write_if_changed(path, text)
        matches += count
    if matches == 0:
        sys.exit(f"dist: {b.name} {b.version} has no {old} in {pattern}: update its recipe in {__file__}")


def exporting(b: Build, names: list[str]) -> list[Word]:
    """The start of the linker's inputs for a DLL that exports these functions, and takes only what they need from the archives."""
    (b.source / "exports.def").write_text("\n".join(["EXPORTS", *sorted(set(names)), ""]))
    return ["exports.def"]


def openssl(b: Build) -> None:
    without = "tests apps docs module legacy engine dso autoload-config quic comp cmp cms ct ts ocsp srp dtls http idea mdc2 rc2 rc4 seed sm2 sm3 sm4 aria"
    without += " camellia cast bf whirlpool slh-dsa ml-dsa argon2 blake2 siphash rmd160 md4 ec2m dsa ocb siv srtp psk nextprotoneg ssl-trace filenames"
    without += " async rfc3779 ui-console shared makedepend atexit"
    b.run("perl", "Configure", "mingw64", "--prefix=/", "CFLAGS=-Os -w", *(f"no-{name}" for name in without.split()))
    b.make("build_generated")
    b.headers("include/openssl/*.h", folder="openssl")
    b.make("libcrypto.a", "libssl.a", f"OPENSSLDIR={PROTECTED_FOLDER}")
    b.shared("libcrypto", [*b.files("libcrypto.a", "libssl.a")])


def idn2(b: Build) -> None:
    b.configure("--disable-doc", "--disable-nls", "--with-included-libunistring", "--disable-gcc-warnings", "CPPFLAGS=-DIDN2_STATIC")
    for folder in ("gl", "unistring", "lib"):
        b.make("-C", folder)
    b.headers("lib/idn2.h")
    b.shared("libidn2", [*exporting(b, re.findall(r"_IDN2_API[^;(#]*\b(idn2_\w+)", (b.source / "lib/idn2.h").read_text())), "lib/.libs/libidn2.a"])


def pq(b: Build) -> None:
    calls = {"CreateFile": ("src/port/*.c", "create_file"), "GetFileAttributes": ("src/port/*.c", "file_attributes"),
             "SHGetFolderPath": ("src/interfaces/libpq/*.c", "folder_path"), "GetUserName": ("src/interfaces/libpq/*.c", "user_name"),
             "getenv": ("src/interfaces/libpq/*.c", "getenv"), "SSL_CTX_set_default_verify_paths": ("src/interfaces/libpq/*.c", "trust_system")}
    for old, (pattern, new) in calls.items():
        replace(b, pattern, rf"\b{old}\(", f"({{ extern __typeof__({old}) trilha_pq_{new}; trilha_pq_{new}; }})(")
    # Otherwise the host's child processes inherit its connections, and keep their transactions and locks after its death.
    replace(b, "src/interfaces/libpq/fe-connect.c", r"= socket\((.*)\);", r"= WSASocketW(\1, NULL, 0, WSA_FLAG_OVERLAPPED | WSA_FLAG_NO_HANDLE_INHERIT);")
    replace(b, "src/port/win32ntdll.c", r'\{"NtFlushBuffersFileEx".*', "")  # only the server calls it, and Wine 8 lacks it
    replace(b, "src/template/win32", "LDFLAGS=.*", "")  # zig does not know these options
    crypto = b.lib / "libtrilha-openssl.dll.a"
    for name in ("crypto", "ssl"):  # only for the checks of configure
        (b.source / f"lib{name}.a").symlink_to(crypto)
    b.configure("--with-ssl=openssl", "--without-readline", "--without-zlib", "--without-icu", f"CPPFLAGS=-I{b.include}", f"LDFLAGS=-L{b.source}",
                f"--sysconfdir={PROTECTED_FOLDER}")
    # configure records the compiler's suffix, which is .o or .obj depending on the build of zig. The makefiles have rules only for .o.
    makefile = b.source / "src/Makefile.global"
    write_if_changed(makefile, re.sub(r"\.obj\b", ".o", makefile.read_text()))
    b.make("-C", "src/backend", "generated-headers")
    archives = ("src/port/libpgport_shlib.a", "src/common/libpgcommon_shlib.a")
    for archive in archives:
        b.make("-C", *archive.rsplit("/", 1))
    files = [path for path in b.files("src/interfaces/libpq/*.c") if "gssapi" not in path.name]
    includes = (f"-I{folder}" for folder in ("src/include", "src/include/port/win32", "src/port", b.include))
    objects = b.compile(files, "-DFRONTEND", "-D_POSIX_C_SOURCE", "-fwrapv", "-fno-strict-aliasing", *includes)
    objects += b.compile([pathlib.Path(shutil.copy(PQ_CALLS, b.source))], f"-I{b.include}")
    b.headers("src/interfaces/libpq/libpq-[fe][ev]*.h", "src/include/postgres_ext.h")
    names = re.findall(r"(?m)^PQ\w+", (b.source / "src/interfaces/libpq/exports.txt").read_text())
    b.shared("libpq", [*exporting(b, names), *objects, *archives, crypto])


def cmake_for_windows(b: Build, goal: str, *options: str) -> None:
    """With -Os, zig would build another runtime for the checks."""
    cmake(b, goal, "-DCMAKE_SYSTEM_NAME=Windows", "-DCMAKE_RC_COMPILER=/bin/false", "-DCMAKE_C_FLAGS=-O2 -w", "-DCMAKE_C_FLAGS_DEBUG=", *options)


def fyaml(b: Build) -> None:
    cmake_for_windows(b, "fyaml", "-DENABLE_PORTABLE_TARGET=ON", "-DENABLE_LIBCLANG=OFF", "-DENABLE_NETWORK=OFF")
    b.headers("include/libfyaml.h")
    b.shared("libfyaml", [*b.files("built/libfyaml.a")])


def curl(b: Build) -> None:
    """With OpenSSL, since Schannel reads no PEM keys. It trusts Windows' root store."""
    off = ("BUILD_CURL_EXE", "BUILD_EXAMPLES", "BUILD_LIBCURL_DOCS", "BUILD_MISC_DOCS", "CURL_USE_LIBPSL", "CURL_USE_LIBSSH2", "CURL_USE_PKGCONFIG",
           "CURL_ZLIB", "CURL_BROTLI", "CURL_ZSTD", "USE_NGHTTP2", "USE_LIBIDN2", "CURL_HIDDEN_SYMBOLS", "PICKY_COMPILER")
    on = ("CURL_USE_OPENSSL", "CURL_CA_NATIVE", "ENABLE_UNICODE", "CURL_DISABLE_INSTALL", "CMAKE_DISABLE_FIND_PACKAGE_Perl", "CMAKE_UNITY_BUILD")
    protocols = "DICT FILE FTP GOPHER IMAP IPFS LDAP LDAPS MQTT POP3 RTSP SMTP TELNET TFTP WEBSOCKETS"
    crypto = b.lib / "libtrilha-openssl.dll.a"
    cmake_for_windows(b, "libcurl_static", "-DCURL_CA_BUNDLE=none", "-DCURL_CA_PATH=none", "-DCMAKE_UNITY_BUILD_BATCH_SIZE=50",
                      f"-DOPENSSL_INCLUDE_DIR={b.include}", f"-DLIB_EAY={crypto}", f"-DSSL_EAY={crypto}",
                      *(f"-D{name}=ON" for name in on), *(f"-D{name}=OFF" for name in off), *(f"-DCURL_DISABLE_{name}=ON" for name in protocols.split()))
    b.headers("include/curl/*.h", folder="curl")
    b.shared("libcurl", [*exporting(b, re.findall(r"curl_\w+", (b.source / "lib/libcurl.def").read_text())), "built/lib/libcurl.a", crypto])


def runtime_licences(zig_lib: pathlib.Path) -> str:
    """MinGW-w64's own, and those that its threads and number conversions have at the top of their headers."""
    headers = ("include/any-windows-any/pthread.h", "mingw/gdtoa/gdtoa.h")
    return "\n".join([(zig_lib / "libc/mingw/COPYING").read_text(), *((zig_lib / "libc" / name).read_text().partition("\n#")[0] for name in headers)])


PLAN = Plan(WindowsBuild, (openssl, sqlite, utf8proc, idn2, pq, pcre2, fyaml, curl), {pq: openssl, curl: openssl},
            {"rdkafka": ("librdkafka", "./"), "libzstd": ("zstd*.h", "./"), "gnutls": ("gnutls", "./"), "libmicrohttpd": ("microhttpd.h", "./")},
            "".join([inspect.getsource(WindowsBuild), inspect.getsource(replace), inspect.getsource(exporting), inspect.getsource(cmake_for_windows),
                     *SYSTEM_LIBRARIES, PROTECTED_FOLDER, PQ_CALLS.read_text()]))
