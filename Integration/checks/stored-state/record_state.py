"""Has a released program write its state files, and saves them: record_state.py PROGRAM DIRECTORY WORK ACME-URL"""

import json
import shutil
import sys
import time
from pathlib import Path

from common import (
    HOST,
    ON_DEMAND_HOST,
    JSONHandler,
    RecordedNode,
    acme_record,
    active_backend,
    configure,
    fingerprint,
    get,
    observe,
    room_backends,
    start_backends,
)
from default_directories import record_default_directories
from ingress_hosts import record_ingress_hosts
from kit import serve_http, until
from oidc import log_in, start_provider
from rollouts import record_rollouts

PROGRAM, OUTPUT, WORK = sys.argv[1], Path(sys.argv[2]), Path(sys.argv[3])
TEMPLATE, STATE, KEY = Path(__file__).with_name("apus.yaml"), WORK / "state", WORK / "provider.key"
COMMANDS = [
    "backend add web 127.0.0.1:3 --weight 5",
    "backend add web [::1]:4 --expires 1h",
    "backend remove web 127.0.0.1:2",
    "ban 192.0.2.7 198.51.100.0/24 2001:db8::/48 --for 2h --reason scraping",
    "ban 192.0.2.8 --limit 60",
    "ban 192.0.2.1",
    "unban 192.0.2.1",
]


class Blocklist(JSONHandler):
    def do_GET(self):
        self.send_json(["203.0.113.0/25", "2001:db8:1::1"])


class Permission(JSONHandler):
    def do_GET(self):
        if self.path.endswith(f"domain={ON_DEMAND_HOST}"):
            self.send_json({})
        else:
            self.send_error(404)


def start_server(handler):
    """Returns the URL of a server that ends with the recording, so that later nodes have only what was stored."""
    return f"http://{serve_http(handler).address}/"


def fill(node, values):
    """Creates state of every kind, and returns the OIDC cookies."""
    until("a certificate", lambda: acme_record(STATE, "certificate", HOST))
    # Only the stored choice keeps a later node from choosing the first backend.
    until("an active backend", lambda: active_backend(node))
    node.command("drain", "writer/first")
    until("the switch", lambda: active_backend(node).get("backend") == "second")
    node.command("undrain", "writer/first")
    # Only the stored table keeps a later node from hashing half of these keys to the first backend.
    node.command("drain", "rooms/first")
    assert set(room_backends(node, "remembered")) == {"second"}
    node.command("undrain", "rooms/first")
    assert set(room_backends(node, "hashed")) == {"first", "second"}
    for line in COMMANDS:
        node.command(*line.split())
    get(node, "plain", "/trap", {"X-Forwarded-For": "192.0.2.9"})
    get(node, "plain", "/key-trap", {"X-Forwarded-For": "192.0.2.10", "X-Api-Key": "banned"})
    until("the bans", lambda: node.get("/v1/bans")["count"] == 6)
    cookies = {user: log_in(node, user) for user in ["small", "large", "logged-out"]}
    get(node, "secure", "/oauth2/sign_out", {"Cookie": cookies["logged-out"]})
    until("an on-demand certificate", lambda: fingerprint(node, ON_DEMAND_HOST) and node.get("/v1/certificates")["on_demand"]["valid"])
    for name, fault, key in [("failed.example", "/order-plz 403 100", "error"), ("pending.example", "/chalZ slow 100", "answers")]:
        (WORK / "front/trouble").write_text(fault)
        values["names"] += f", {name}"
        configure(TEMPLATE, WORK, values)
        node.command("reload")
        until(f"the order for {name}", lambda name=name, key=key: acme_record(STATE, "course", name).get(key))
    until("the blocklist snapshot", lambda: list(STATE.glob("blocklist-*.bin")))
    node.command("node", "drain", "--host")
    return cookies


def main():
    values = {"acme": sys.argv[4], "issuer": start_provider(KEY), "names": HOST}
    values |= {"blocklist": start_server(Blocklist), "ask": start_server(Permission)}
    for name in ["ingress", "default", "state"]:
        shutil.rmtree(OUTPUT / name, ignore_errors=True)
    record_ingress_hosts(PROGRAM, WORK / "ingress", OUTPUT / "ingress")
    record_default_directories(PROGRAM, WORK / "default", OUTPUT / "default")
    STATE.mkdir()
    record_rollouts(PROGRAM, WORK)
    start_backends(WORK)
    configure(TEMPLATE, WORK, values)
    node = RecordedNode(PROGRAM, WORK).start()
    cookies = fill(node, values)
    expected = observe(node, cookies)
    node.stop()
    assert acme_record(STATE, "course", "pending.example").get("answers"), "the order is no longer pending"
    shutil.copytree(STATE, OUTPUT / "state")
    shutil.copy(TEMPLATE, OUTPUT)
    manifest = {"time": int(time.time()) + 1, "values": values, "cookies": cookies, "expected": expected}
    (OUTPUT / "manifest.json").write_text(json.dumps(manifest, indent=2) + "\n")


main()
