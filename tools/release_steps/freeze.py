"""Records what a release promises, in the commit that its tag names."""
import hashlib
import tempfile
from pathlib import Path

from ci_steps.catalogue import BUILD

from . import version
from .commands import ROOT, ReleaseError, attempt, run, say

RECORDS = ROOT / "tests/release"
DOTNET = ROOT / "bindings/dotnet"
FROZEN_SQL = DOTNET / "src/Trilha/Sql/Releases"
# What a release's packages are built from.
PRODUCT = ("bindings/dotnet/src", "bindings/node/native", "bindings/node/src", "console", "include", "meson.build", "sql", "src")
API_HEADING = "#nullable enable"
REMOVED = "*REMOVED*"  # precedes a shipped member that the release no longer has


def lines_of(path: Path) -> list[str]:
    return path.read_text(encoding="utf-8-sig").splitlines()


def write_lines(path: Path, lines: list[str], mode: str = "w") -> None:
    with path.open(mode, encoding="utf-8") as file:
        file.writelines(f"{line}\n" for line in lines)


def checksum_line(path: Path) -> str:
    return f"{hashlib.sha256(path.read_bytes()).hexdigest()}  {path.relative_to(ROOT)}"


def record(release: str) -> None:
    say("building, and checking the migrations")
    run("make", "test", "T=release-frozen routines", f"TEST_BUILD={BUILD}")
    run("ninja", "-C", BUILD, "bindings/node/trilha.node")
    run("bindings/node/scripts/compile")
    say(f"recording the data of {release}")
    with tempfile.TemporaryDirectory() as scratch:
        Path(scratch).chmod(0o755)  # the server may run as another user
        run("tools/private-postgres", "run", f"{scratch}/server", "--no-fsync", "--", "tools/test-python", "-B", RECORDS / "record.py", release, ROOT, BUILD)
    run(DOTNET / "scripts/export-schema", ROOT / BUILD / "trilha", FROZEN_SQL)
    write_lines(RECORDS / "dotnet-sql.sha256", [checksum_line(path) for path in sorted(FROZEN_SQL.glob(f"{release}-*"))], "a")


def unshipped_members() -> dict[Path, set[str]]:
    return {path: members for path in DOTNET.glob("src/*/PublicAPI.Unshipped.txt") if (members := set(lines_of(path)) - {API_HEADING, ""})}


def ship_members() -> None:
    for unshipped, members in unshipped_members().items():
        shipped = unshipped.with_name("PublicAPI.Shipped.txt")
        removed = {line for member in members if member.startswith(REMOVED) for line in (member, member.removeprefix(REMOVED))}
        write_lines(shipped, [API_HEADING, *sorted((members | set(lines_of(shipped))) - removed - {API_HEADING, ""})])
        write_lines(unshipped, [API_HEADING])


def hide_migrations(release: str) -> None:
    """From searches and diffs. The patterns name whole times, because the next release may add a migration on the same day."""
    times = {line.rpartition("/")[2].partition("_")[0] for line in lines_of(RECORDS / release / "migrations.sha256")}
    for name, suffix in ((".ignore", ""), (".gitattributes", " linguist-generated")):
        write_lines(ROOT / name, [f"/sql/*/*/{time}_*.sql{suffix}" for time in sorted(times)], "a")


def commit(subject: str) -> str:
    run("git", "add", "--all")
    run("git", "commit", "--message", subject)
    return run("git", "rev-parse", "HEAD")


def same_product(given: str) -> str:
    """Returns the commit's full name. The records are made with this tree, so they are true only of a commit with the same product."""
    if attempt("git", "merge-base", "--is-ancestor", given, "HEAD").returncode != 0:
        raise ReleaseError(f"'{given}' is not a commit of this branch: give the commit that was released")
    if changed := run("git", "diff", "--name-only", given, "HEAD", "--", *PRODUCT):
        raise ReleaseError(f"the product has changed since {given}: freeze on a branch from that commit, and merge it. Changed:\n{changed}")
    return run("git", "rev-parse", f"{given}^{{commit}}")


def freeze(following: str | None, given: str | None = None) -> None:
    release = version.current()
    major, minor, _ = release.split(".")
    tag, following, start = f"v{release}", following or f"{major}.{int(minor) + 1}.0", run("git", "rev-parse", "HEAD")
    version.require_unreleased()
    version.require_later(following, release)
    if changes := run("git", "status", "--porcelain", "--untracked-files=normal"):
        raise ReleaseError(f"commit or stash these changes first:\n{changes}")
    if run("git", "tag", "--list", tag):
        raise ReleaseError(f"the tag {tag} exists: delete it if nothing of it was published, or else run tools/release renumber")
    pinned = same_product(given) if given else None
    run("git", "var", "GIT_COMMITTER_IDENT")
    try:
        record(release)
        ship_members()
        hide_migrations(release)
        version.date()
        released = commit(f"Release {release}")
        write_lines(version.RELEASES, [f"{release} {pinned or released}"], "a")
        version.begin(following)
        commit(f"Begin {following}")
        run("git", "tag", "--annotate", "--message", f"Trilha {release}", tag, released)
    except BaseException:
        run("git", "reset", "--soft", start)
        run("git", "stash", "--include-untracked", "--message", f"unfinished release {release}")
        say("the tree is as before; `git stash list` shows any unfinished work")
        raise
    say(f"tagged {tag} and began {following}. To publish: git push --atomic origin HEAD {tag}")


def check_tag(tag: str) -> None:
    release = version.current()
    if tag != f"v{release}":
        raise ReleaseError(f"this tree has the version {release}, so its tag is v{release} and not {tag}: let tools/release freeze create the tag")
    recorded = {line for path in RECORDS.glob("*/migrations.sha256") for line in lines_of(path)}
    faults = {
        "the tag does not name this commit": attempt("git", "rev-parse", f"refs/tags/{tag}^{{commit}}").stdout.strip() != run("git", "rev-parse", "HEAD"),
        "CHANGELOG.md has no date for it": not version.is_dated(),
        f"tests/release/{release} is missing": not (RECORDS / release).is_dir(),
        "the migrations differ from the recorded ones": {checksum_line(path) for path in ROOT.glob("sql/*/*/[0-9]*.sql")} != recorded,
        "a PublicAPI.Unshipped.txt lists members": bool(unshipped_members()),
    }
    if found := [text for text, applies in faults.items() if applies]:
        raise ReleaseError(f"{tag} is not a frozen release: {'; '.join(found)}. Let tools/release freeze create the tag")
    say(f"this tree is the release {release}")
