"""Markdown for a package or a release's page, where relative links lead nowhere."""
import os
import re
from pathlib import Path

from . import version
from .commands import ROOT

CODE_OR_LINK = re.compile(r"(?s:```.*?```)|`[^`\n]*`|\[(?P<text>[^][]+)\]\((?!\w+:|#)(?P<path>[^)#\s]+)(?P<anchor>[^)\s]*)\)")


def with_working_links(text: str, folder: Path) -> str:
    """Links lead to the release's tag. Without a repository, they become file names."""
    def rewrite(match: re.Match[str]) -> str:
        if not match["path"]:
            return match[0]
        path = os.path.relpath(folder / match["path"], ROOT)
        if repository := os.environ.get("RELEASE_REPOSITORY"):
            return f"[{match['text']}]({repository}/blob/v{version.current()}/{path}{match['anchor']})"
        return f"`{path}`" if match["text"] == path else f"{match['text']} (`{path}` in Trilha's sources)"

    return CODE_OR_LINK.sub(rewrite, text)


def copy(source: Path, output: Path) -> None:
    output.write_text(with_working_links(source.read_text(encoding="utf-8"), source.resolve().parent), encoding="utf-8")
