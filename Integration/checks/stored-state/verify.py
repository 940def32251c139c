"""Runs a node on a copy of recorded state, and prints a line per check: verify.py PROGRAM RECORDING WORK"""

import json
import os
import shutil
import sys
import threading
from pathlib import Path
from urllib.parse import urlsplit

from common import HOST, JSONHandler, RecordedNode, acme_record, active_backend, configure, decode, get, observe, openssl, start_backends
from default_directories import verify_default_directories
from ingress_hosts import verify_ingress_hosts
from kit import serve_http, until

PROGRAM, RECORDING, WORK = sys.argv[1], Path(sys.argv[2]), Path(sys.argv[3])
MANIFEST = json.loads((RECORDING / "manifest.json").read_text())
ORDER = acme_record(RECORDING / "state", "course", "pending.example")
ACME = urlsplit(MANIFEST["values"]["acme"])
ORIGIN = f"https://{ACME.netloc}"


class ACMEServer(JSONHandler):
    """Lets the recorded order proceed to its CSR, once `proceed` is set. Pebble cannot do that: it forgets orders when it exits."""

    proceed = threading.Event()
    finalized = []

    def do_GET(self):
        self.proceed.wait()
        self.send_json({name: f"{ORIGIN}/{name}" for name in ["newNonce", "newAccount", "newOrder"]})

    do_HEAD = do_GET

    def do_POST(self):
        request = json.loads(self.body())
        if ORIGIN + self.path == ORDER["order"]:
            names = [{"type": "dns", "value": "pending.example"}]
            self.send_json({"status": "ready", "identifiers": names, "authorizations": [], "finalize": f"{ORIGIN}/finalize"})
        elif self.path == "/finalize":
            self.finalized.append(json.loads(decode(request["protected"])) | json.loads(decode(request["payload"])))


def start_acme_server():
    certificate, key = WORK / "authority-ca.pem", WORK / "acme.key"
    options = "-x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -subj /CN=acme -addext subjectAltName=IP:127.0.0.1"
    openssl("req", *options.split(), "-keyout", key, "-out", certificate)
    serve_http(ACMEServer, (ACME.hostname, ACME.port), certificate=[certificate, key])


def matches(actual, expected):
    """Compares JSON values. Objects may have gained keys."""
    if isinstance(actual, dict) and isinstance(expected, dict):
        return all(key in actual and matches(actual[key], value) for key, value in expected.items())
    if isinstance(actual, list) and isinstance(expected, list):
        return len(actual) == len(expected) and all(map(matches, actual, expected))
    return actual == expected


def check(name, actual, expected):
    name = f"{RECORDING.parent.name}: {name}"
    print(f"ok {name}" if matches(actual, expected) else f"FAILED {name}: expected {expected!r}, got {actual!r}")


def verify(node):
    for token, response in ORDER["answers"].items():
        check("response to the pending challenge", get(node, "plain", f"/.well-known/acme-challenge/{token}")[1], response)
    configure(RECORDING / "apus.yaml", WORK, MANIFEST["values"])
    check("reload with all names", node.reload(), 200)
    until("the new names", lambda: len(node.get("/v1/certificates")["certificates"]) > 1)
    if "active backend" in MANIFEST["expected"]:
        until("an active backend", lambda: active_backend(node))
    seen = observe(node, MANIFEST["cookies"])
    for name, expected in MANIFEST["expected"].items():
        check(name, seen[name], expected)
    check("no file is set aside as damaged", [path.name for path in WORK.rglob("*.damaged")], [])
    ACMEServer.proceed.set()
    request = until("the pending order to resume", lambda: ACMEServer.finalized)[0]
    check("the pending order resumes with its account", request["kid"], acme_record(RECORDING / "state", "account")["url"])
    key = openssl("req", "-inform", "DER", "-noout", "-pubkey", data=decode(request["csr"]))
    check("the pending order resumes with its key", key, openssl("pkey", "-pubout", data=ORDER["key"].encode()))
    check("rollback to the first revision", node.attempt("rollout", "back", "1").returncode, 0)
    check("served rollout after the rollback", get(node, "shared", "/")[1], "first")


def main():
    # Git does not preserve the private modes of the files.
    os.umask(0o077)
    shutil.copytree(RECORDING / "state", WORK / "state", copy_function=shutil.copyfile)
    start_acme_server()
    start_backends(WORK)
    # Resuming an order discards its stored challenges, so the node starts without that name.
    configure(RECORDING / "apus.yaml", WORK, MANIFEST["values"] | {"names": HOST})
    verify(RecordedNode(PROGRAM, WORK).start())
    for name, verify_directory in [("ingress", verify_ingress_hosts), ("default", verify_default_directories)]:
        if (RECORDING / name).is_dir():
            verify_directory(PROGRAM, RECORDING / name, WORK / name, check)


main()
