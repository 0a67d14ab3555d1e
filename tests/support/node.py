# support: where Node is.
import pathlib
import subprocess


def node_folder() -> pathlib.Path:
    """The folder that tools/install-node finds. If there is none, the result holds no Node either."""
    finder = pathlib.Path(__file__).resolve().parents[2] / "tools/install-node"
    return pathlib.Path(subprocess.run([finder, "--find"], capture_output=True, text=True, check=False).stdout.strip() or finder.parent)
