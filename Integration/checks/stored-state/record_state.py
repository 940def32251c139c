"""Has a released program write its state files, and saves them: record_state.py PROGRAM DIRECTORY WORK ACME-URL"""

import http.server
import json
import shutil
import sys
import threading
import time
from pathlib import Path
from urllib.parse import parse_qs, urlencode, urlsplit

from common import HOST, JSONHandler, acme_record, configure, encode, get, observe, openssl
from program import Node, Program, until

PROGRAM, OUTPUT, WORK = Program(sys.argv[1]), Path(sys.argv[2]), Path(sys.argv[3])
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


class Provider(JSONHandler):
    """An OIDC provider that accepts `USER.NONCE` as an authorization code."""

    def do_GET(self):
        url = self.server.url
        if self.path == "/keys":
            modulus = bytes.fromhex(openssl("rsa", "-in", KEY, "-noout", "-modulus").decode().partition("=")[2])
            self.respond({"keys": [{"kty": "RSA", "e": "AQAB", "n": encode(modulus)}]})
        else:
            self.respond({"issuer": url, "authorization_endpoint": url, "token_endpoint": f"{url}/token", "jwks_uri": f"{url}/keys"})

    def do_POST(self):
        user, nonce = parse_qs(self.body())["code"][0].split(".")
        now = int(time.time())
        claims = {"iss": self.server.url, "aud": "apus", "sub": user, "nonce": nonce, "iat": now, "exp": now + 3600}
        if user == "large":
            # Too large for a cookie, so the node has to store the session.
            claims["groups"] = [f"group-{number}" for number in range(300)]
        payload = ".".join(encode(json.dumps(part).encode()) for part in [{"alg": "RS256"}, claims])
        signature = encode(openssl("dgst", "-sha256", "-sign", KEY, data=payload.encode()))
        self.respond({"id_token": f"{payload}.{signature}", "access_token": "access", "refresh_token": "refresh"})


def command(node, *arguments):
    status, output = PROGRAM.run(*arguments, "--admin", f"unix:{node.admin}")
    assert status == 0, (arguments, output)


def cookie_header(headers):
    pairs = [value.partition(";")[0] for value in headers.get_all("Set-Cookie")]
    return "; ".join(pair for pair in pairs if not pair.endswith("="))


def log_in(node, user):
    """Returns the cookie of a new OIDC session."""
    headers = get(node, "secure", "/", {"Sec-Fetch-Mode": "navigate", "Accept": "text/html"})[2]
    query = parse_qs(urlsplit(headers["Location"]).query)
    callback = urlencode({"state": query["state"][0], "code": f"{user}.{query['nonce'][0]}"})
    cookie = cookie_header(get(node, "secure", f"/oauth2/callback?{callback}", {"Cookie": cookie_header(headers)})[2])
    assert get(node, "secure", "/", {"Cookie": cookie})[:2] == (200, user)
    return cookie


def fill(node, values):
    """Creates state of every kind, and returns the OIDC cookies."""
    until("a certificate", lambda: acme_record(STATE, "certificate", HOST))
    for line in COMMANDS:
        command(node, *line.split())
    get(node, "plain", "/trap", {"X-Forwarded-For": "192.0.2.9"})
    get(node, "plain", "/key-trap", {"X-Forwarded-For": "192.0.2.10", "X-Api-Key": "banned"})
    until("the bans", lambda: node.tell("/v1/bans")["count"] == 6)
    cookies = {user: log_in(node, user) for user in ["small", "large", "logged-out"]}
    get(node, "secure", "/oauth2/sign_out", {"Cookie": cookies["logged-out"]})
    (WORK / "site.yaml").write_text("include: listeners.yaml\n")
    for note in ["first", "second"]:
        listener = {"address": "127.0.0.1:0", "routes": [{"respond": {"body": note}}]}
        (WORK / "listeners.yaml").write_text(json.dumps({"listeners": {"shared": listener}}))
        command(node, "rollout", WORK / "site.yaml", "--watch", "0s", "--note", note)
    for name, fault, key in [("failed.example", "/order-plz 403 100", "error"), ("pending.example", "/chalZ slow 100", "answers")]:
        (WORK / "front/trouble").write_text(fault)
        values["names"] += f", {name}"
        configure(TEMPLATE, WORK, values)
        command(node, "reload")
        until(f"the order for {name}", lambda name=name, key=key: acme_record(STATE, "course", name).get(key))
    return cookies


def main():
    openssl("genrsa", "-out", KEY, "2048")
    provider = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Provider)
    provider.url = f"http://127.0.0.1:{provider.server_port}"
    threading.Thread(target=provider.serve_forever, daemon=True).start()
    values = {"acme": sys.argv[4], "issuer": provider.url, "names": HOST}
    STATE.mkdir()
    node = Node(PROGRAM, configure(TEMPLATE, WORK, values), str(WORK / "admin.sock"))
    try:
        cookies = fill(node, values)
        expected = observe(PROGRAM, node, cookies)
        node.end()
    finally:
        node.kill()
    assert acme_record(STATE, "course", "pending.example").get("answers"), "the order is no longer pending"
    shutil.rmtree(OUTPUT / "state", ignore_errors=True)
    shutil.copytree(STATE, OUTPUT / "state")
    shutil.copy(TEMPLATE, OUTPUT)
    manifest = {"time": int(time.time()) + 1, "values": values, "cookies": cookies, "expected": expected}
    (OUTPUT / "manifest.json").write_text(json.dumps(manifest, indent=2) + "\n")


main()
