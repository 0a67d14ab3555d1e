# support: the folder whose README, docs and examples a test follows.
"""That is this tree, unless tests/release/released_manual.py names a copy of the last release's."""
import os
import pathlib

IS_RELEASED = "TRILHA_TEST_MANUAL" in os.environ
MANUAL = pathlib.Path(os.environ["TRILHA_TEST_MANUAL"]) if IS_RELEASED else pathlib.Path(__file__).resolve().parents[2]
