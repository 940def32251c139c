"""Runs one scenario, and prints a line per check: scenarios.py PROGRAM WORK NAME"""

import http.client
import json
import os
import socket
import ssl
import subprocess
import sys
import time
from pathlib import Path

import backends
from program import PATIENCE, Node, Program, until

PROGRAM, WORK = Program(sys.argv[1]), Path(sys.argv[2])
ANY = "127.0.0.1:0"
POOLS = {"web": {"backends": [{"name": "one", "address": backends.start("one", backends.Web)}]}}


def check(name, actual, expected=True):
    print(f"ok {name}" if actual == expected else f"FAILED {name}: expected {expected!r}, got {actual!r}")


def start(name, sockets=(), program=PROGRAM, **sections):
    (WORK / name).mkdir(exist_ok=True)
    configuration = {
        "node": {"name": name, "threads": 2, "state_directory": str(WORK / name), "max_connections": 1000},
        "admin": {"address": f"unix:{WORK}/{name}.sock"},
        "listeners": {"web": {"address": ANY, "pool": "web"}},
        "pools": POOLS,
    }
    (WORK / f"{name}.yaml").write_text(json.dumps(configuration | sections))
    return Node(program, f"{WORK}/{name}.yaml", f"{WORK}/{name}.sock", sockets)


def start_pair():
    cluster = {"address": ANY, "insecure": True}
    first = start("a", cluster=cluster)
    second = start("b", cluster=cluster | {"join": [first.tell("/v1/members")["members"][0]["address"]]})
    until("two members", lambda: [bool(member.get("protocol")) for member in first.tell("/v1/members")["members"]] == [True] * 2)
    return first, second


def get(address):
    connection = http.client.HTTPConnection(*address, timeout=PATIENCE)
    connection.request("GET", "/web", headers={"Connection": "close"})
    return connection.getresponse().status


def drain(node):
    status, _, body = node.ask("PUT", "/v1/pools/web/backends/one", '{"drain": true}')
    return status, json.loads(body)


def descriptors():
    wrapper = WORK / "limited"
    wrapper.write_text(f'#!/bin/sh\nexec prlimit --nofile=128 "{PROGRAM.path}" "$@"\n')
    wrapper.chmod(0o755)
    pools = POOLS | {"echo": {"backends": [backends.start("echo", backends.Datagram)]}}
    listeners = {"web": {"address": ANY, "pool": "web"}, "udp": {"address": ANY, "protocol": "udp", "pool": "echo"}}
    node = start("a", program=Program(wrapper), listeners=listeners, pools=pools)
    web, udp, log = node.address("web"), node.address("udp"), WORK / "a.yaml.log"
    senders = [socket.socket(type=socket.SOCK_DGRAM) for _ in range(150)]

    def send():
        for sender in senders:
            sender.sendto(b"a", udp)

    until("UDP sessions to take all descriptors", lambda: send() or "Too many open files" in log.read_text())
    clients = [socket.create_connection(web) for _ in range(50)]
    check("UDP sessions and clients leave a reserve", len(os.listdir(f"/proc/{node.process.pid}/fd")) <= 120)
    status, _, body = node.ask("PUT", "/v1/pools/web/backends/one", '{"weight": 2}')
    check("an override is stored during the shortage", (status, json.loads(body).get("not_kept")), (200, None))
    configuration = json.loads((WORK / "a.yaml").read_text())
    configuration["listeners"]["udp"]["accept_from"] = ["127.0.0.2"]
    (WORK / "a.yaml").write_text(json.dumps(configuration))
    check("a reload works during the shortage", node.ask("POST", "/v1/reload", "{}")[0], 200)
    for client in clients:
        client.close()
    check("denied UDP sessions end", until("their end", lambda: send() or len(os.listdir(f"/proc/{node.process.pid}/fd")) < 64))
    check("the node serves again", until("a response", lambda: get(web) == 200))


def memory():
    subprocess.run(["mount", "-t", "tmpfs", "mock", "/sys/fs/cgroup"], check=True)
    Path("/sys/fs/cgroup/memory").symlink_to(".")
    address = start("a").address("web")

    def status_of_fifth_client():
        others = [socket.create_connection(address) for _ in range(4)]
        try:
            return get(address)
        finally:
            for other in others:
                other.close()

    for limit, status in [(1 << 20, 503), (1 << 32, 200)]:
        Path("/sys/fs/cgroup/memory.max").write_text(f"{limit}\n")
        check(f"a new memory limit of {limit} gives {status}", until(status, lambda status=status: status_of_fifth_client() == status))


def member_disk():
    first, _ = start_pair()
    check("a member confirms an override", until("a confirmation", lambda: "not_confirmed" not in drain(first)[1]))
    (WORK / "b").rename(WORK / "away")
    (WORK / "b").touch()
    check("a member that cannot store it is named", list(until("a warning", lambda: drain(first)[1].get("not_confirmed"))), ["b"])


def full_override_table():
    lines = [f"drain 1 {int(time.time() - 86400) * 1000 + index}.0 - a web gone-{index:05}\n" for index in range(16384)]
    text, checksum = "apus overrides 1\n" + "".join(lines), 0xCBF29CE484222325
    for byte in text.encode():
        checksum = (checksum ^ byte) * 0x100000001B3 % 2**64
    (WORK / "a").mkdir()
    (WORK / "a/overrides-a.txt").write_text(f"{text}end {len(lines)} {checksum:x}\n")
    node = start("a")
    check("a drain works when the table is full", drain(node)[0], 200)
    names = {override["backend"] for override in node.tell("/v1/decisions")["decisions"]}
    check("only the oldest drains make room", [name in names for name in ["gone-00000", "gone-00100", "one"]], [False, True, True])


def slow_start():
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as systemd, socket.create_server(("127.0.0.1", 0)) as silent:
        systemd.bind(f"{WORK}/notify")
        systemd.settimeout(PATIENCE)
        pool = {"backends": [f"127.0.0.1:{silent.getsockname()[1]}"], "health_check": {"interval": "30s", "timeout": "20s"}}
        sections = {"listeners": {"web": {"address": ANY, "pool": "web"}}, "pools": {"web": pool}, "admin": {"address": ANY}}
        (WORK / "a.yaml").write_text(json.dumps(sections | {"node": {"state_directory": str(WORK)}}))
        environment = os.environ | {"NOTIFY_SOCKET": f"{WORK}/notify"}
        node = subprocess.Popen([PROGRAM.path, "run", WORK / "a.yaml"], env=environment, stdout=sys.stderr)
        try:
            message = next(text for text in iter(lambda: systemd.recv(4096), b"") if b"READY=1" in text or b"EXTEND" in text)
            check("a node that waits to serve asks systemd for more time", message.startswith(b"EXTEND_TIMEOUT_USEC="))
        finally:
            node.kill()


def shared_socket():
    sockets = {name: socket.create_server(("127.0.0.1", 0)) for name in ["web", "api"]}
    first = start("a", sockets.items(), listeners={name: {"socket": name, "routes": [{"respond": {"status": 201}}]} for name in sockets})
    start("b", sockets.items(), listeners={"web": {"socket": "web", "routes": [{"respond": {"status": 202}}]}})
    first.ask("PUT", "/v1/node", '{"drain": true}')
    web, api = (listener.getsockname() for listener in sockets.values())
    check("a drained instance leaves a socket to its sibling", until("the sibling", lambda: {get(web) for _ in range(20)} == {202}))
    check("it keeps the socket on which the sibling has no listener", {get(api) for _ in range(5)}, {201})


def lost_access():
    for name in ["old", "new"]:
        options = f"req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -subj /CN={name} -addext subjectAltName=DNS:a"
        subprocess.run(["openssl", *options.split(), "-keyout", WORK / f"{name}.key", "-out", WORK / name], check=True, capture_output=True)
    (WORK / "both").write_text((WORK / "old").read_text() + (WORK / "new").read_text())
    tls = {"certificates": [{"certificate": f"{WORK}/old", "key": f"{WORK}/old.key"}]}
    listener = {"address": ANY, "protocol": "tcp", "tls": tls, "pool": "echo"}
    node = start("a", listeners={"db": listener}, pools={"echo": {"backends": [backends.start("echo", backends.Stream)]}})

    def echoes(client):
        try:
            client.sendall(b"a")
            return client.recv(1) == b"a"
        except (ConnectionError, ssl.SSLError):
            return False

    for change, certificate, ca, keys, stays in [
        ("a certificate becomes required", "old", "old", {}, False),
        ("a CA is added", "old", "both", {}, True),
        ("the client's CA is removed", "old", "new", {}, False),
        ("the listener moves and excludes the client", "new", "new", {"address": "127.0.0.2:0", "accept_from": "127.0.0.3"}, False),
    ]:
        context = ssl.create_default_context(cafile=WORK / "old")
        context.load_cert_chain(WORK / certificate, WORK / f"{certificate}.key")
        client = context.wrap_socket(socket.create_connection(node.address("db"), PATIENCE), server_hostname="a")
        was_served = echoes(client)
        tls["client_certificates"] = {"ca": f"{WORK}/{ca}"}
        (WORK / "a.yaml").write_text(json.dumps(json.loads((WORK / "a.yaml").read_text()) | {"listeners": {"db": listener | keys}}))
        status = node.ask("POST", "/v1/reload", "{}")[0]
        check(f"a connection {'stays' if stays else 'closes'} when {change}", (was_served, status, echoes(client)), (True, 200, stays))


globals()[sys.argv[3]]()
