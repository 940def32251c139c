"""Records and verifies the state directories of configuration files without `node.state_directory`.

The directories are named after the files' absolute paths. Each node therefore runs in a private mount namespace, in which `work/lib`
replaces /var/lib, and holds the files too.
"""

import json
import shutil
from pathlib import Path

from kit import Node

# The backend that the node of each file adds. They get /var/lib/apus, a directory within it, and one in XDG_STATE_HOME.
ADDITIONS = {"first": "127.0.0.1:11", "second": "127.0.0.1:12", "personal": "127.0.0.1:13"}


def write_files(work: Path, link_target: str) -> None:
    """Writes the configuration files, and a symbolic link to one of them."""
    configuration = {
        "node": {"name": "lb", "threads": 1},
        "admin": {"address": f"unix:{work}/admin.sock"},
        "drain": {"notice": "0s"},
        "listeners": {"web": {"address": "127.0.0.1:0", "routes": [{"pool": "web"}]}},
        "pools": {"web": {"backends": ["127.0.0.1:1"]}},
    }
    (work / "lib/sites").mkdir(parents=True)
    for name in [*ADDITIONS, "next", "unrelated"]:
        (work / f"lib/sites/{name}.yaml").write_text(json.dumps(configuration))
    (work / "lib/sites/link.yaml").symlink_to(f"{link_target}.yaml")


def start_node(program: str, work: Path, name: str) -> Node:
    node = Node(program, work, "lb")
    node.configuration = Path(f"/var/lib/sites/{name}.yaml")
    variables = {"HOME": "/var/lib/home", "STATE_DIRECTORY": "", "XDG_STATE_HOME": "/var/lib/state" if name == "personal" else ""}
    return node.start("unshare", "--mount", "sh", "-c", 'mount --bind "$0" /var/lib && exec "$@"', work / "lib", env=variables)


def added_backends(program: str, work: Path, name: str) -> list[str]:
    node = start_node(program, work, name)
    addresses = [row["address"] for row in node.get("/v1/additions")["additions"]]
    node.stop()
    return addresses


def record_default_directories(program: str, work: Path, output: Path) -> None:
    """Saves what the nodes of several files on one host leave in /var/lib."""
    write_files(work, link_target="second")
    for name, address in ADDITIONS.items():
        node = start_node(program, work, name)
        node.command("backend", "add", "web", address)
        node.stop()
    assert added_backends(program, work, "link") == [ADDITIONS["second"]]
    shutil.copytree(work / "lib", output, ignore=shutil.ignore_patterns("sites"))


def verify_default_directories(program: str, recording: Path, work: Path, check) -> None:
    shutil.copytree(recording, work / "lib", copy_function=shutil.copyfile)
    write_files(work, link_target="next")
    # This node starts first, so only the stored owner keeps it from taking /var/lib/apus.
    check("a new file gets an empty default directory", added_backends(program, work, "unrelated"), [])
    for name, address in ADDITIONS.items():
        check(f"{name}.yaml finds its default directory", added_backends(program, work, name), [address])
    check("a repointed link keeps its default directory", added_backends(program, work, "link"), [ADDITIONS["second"]])
