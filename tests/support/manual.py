# support: the folder whose README, docs and examples a test follows.
"""That is this tree, unless tests/release/released_manual.py names a copy of the last release's."""
import os
import pathlib

IS_RELEASED = "TRILHA_TEST_MANUAL" in os.environ
MANUAL = pathlib.Path(os.environ["TRILHA_TEST_MANUAL"]) if IS_RELEASED else pathlib.Path(__file__).resolve().parents[2]


def section(page: str, heading: str) -> str:
    return (MANUAL / page).read_text(encoding="utf-8").split(f"\n## {heading}\n")[1].split("\n## ")[0]


def nestjs_quick_start() -> str:
    """Release 0.8.0 has these steps in its README."""
    if IS_RELEASED and "\n## From NestJS\n" in (MANUAL / "README.md").read_text(encoding="utf-8"):
        return section("README.md", "From NestJS")
    return section("docs/guide/nestjs.md", "Quick start")
