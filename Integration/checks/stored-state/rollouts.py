"""Has a released program store a rollout history with two revisions, two failed attempts and a placeholder."""

import json
import shutil
from pathlib import Path

from program import Node, Program, until


def write_site(work: Path, note: str, port: object = 0) -> None:
    """Writes a site that responds with `note`. An included file, a map and an error page are in UTF-16."""
    listener = {
        "address": f"127.0.0.1:{port}",
        "limits": {"header_count": 20},
        "error_pages": {"431": "431.txt"},
        "routes": [{"respond": {"body": "${map:note}"}}],
    }
    (work / "site.yaml").write_text("include: [listeners.yaml, maps.yaml]\n")
    (work / "listeners.yaml").write_text(json.dumps({"listeners": {"shared": listener}}))
    (work / "maps.yaml").write_text('maps: {note: {key: "${path}", exact: note.map}}\n', encoding="utf-16")
    (work / "note.map").write_text(f"/ {note}\n", encoding="utf-16")
    (work / "431.txt").write_text("Trop d'en-têtes", encoding="utf-16")


def record_rollouts(program: Program, work: Path) -> None:
    """Fills `work/state/rollouts-lb`. Two nodes continue one history separately, and their merge adds the placeholder."""

    def start(name: str, host: str, seeds: list[str]) -> Node:
        state, admin, file = work / f"{name}-state", work / f"{name}.sock", work / f"{name}.yaml"
        state.mkdir(exist_ok=True)
        configuration = {
            "node": {"name": name, "host": host, "threads": 1, "state_directory": str(state)},
            "cluster": {"address": "127.0.0.1:0", "key_file": str(work / "cluster.key"), **({"join": seeds} if seeds else {})},
            "admin": {"address": f"unix:{admin}"},
            "drain": {"notice": "0s"},
            "listeners": {"local": {"address": "127.0.0.1:0", "routes": [{"respond": {"body": "ok"}}]}},
            "rollout": True,
        }
        file.write_text(json.dumps(configuration))
        return Node(program, str(file), str(admin))

    def roll_out(node: Node, note: str, port: object = 0) -> bool:
        write_site(work, note, port)
        return bool(program.run("rollout", work / "site.yaml", "--watch", "0s", "--note", note, "--admin", f"unix:{node.admin}")[0] == 0)

    (work / "cluster.key").touch(mode=0o600)
    (work / "cluster.key").write_text(program.run("keygen")[1])
    node = start("lb", "host-1", [])
    assert roll_out(node, "first")
    node.end()
    shutil.copytree(work / "lb-state/rollouts-lb", work / "other-state/rollouts-other")
    node, other = start("lb", "host-1", []), start("other", "host-2", [])
    assert roll_out(node, "second")
    for note in ["invalid", "still invalid"]:
        assert not roll_out(other, note, port="none")
    other.end()
    other = start("other", "host-2", [node.tell("/v1/members")["members"][0]["address"]])
    until("the placeholder", lambda: node.tell("/v1/rollouts")["rollouts"][0]["note"].startswith("conflict resolved"))
    other.end()
    node.end()
    shutil.copytree(work / "lb-state/rollouts-lb", work / "state/rollouts-lb")
