"""Runs one scenario, and prints a line per check: scenarios.py PROGRAM WORK NAME"""

import atexit
import http.client
import json
import os
import select
import shutil
import signal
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


def get(address: tuple[str, int], path: str = "/web", headers: dict[str, str] | None = None) -> int:
    connection = http.client.HTTPConnection(*address, timeout=PATIENCE)
    connection.request("GET", path, headers={"Connection": "close"} | (headers or {}))
    return connection.getresponse().status


def configure(**sections: object) -> None:
    """Replaces sections in the file of node a."""
    (WORK / "a.yaml").write_text(json.dumps(json.loads((WORK / "a.yaml").read_text()) | sections))


def reload(node: Node, **sections: object) -> int:
    configure(**sections)
    return int(node.ask("POST", "/v1/reload", "{}")[0])


def has_logged(text: str) -> bool:
    return bool(until(f"'{text}' in the log", lambda: text in (WORK / "a.yaml.log").read_text()))


def drain(node):
    status, _, body = node.ask("PUT", "/v1/pools/web/backends/one", '{"drain": true}')
    return status, json.loads(body)


def with_descriptors(limit: int) -> Program:
    wrapper = WORK / "limited"
    wrapper.write_text(f'#!/bin/sh\nexec prlimit --nofile={limit} "{PROGRAM.path}" "$@"\n')
    wrapper.chmod(0o755)
    return Program(wrapper)


def descriptors():
    pools = POOLS | {"echo": {"backends": [backends.start("echo", backends.Datagram)]}}
    listeners = {"web": {"address": ANY, "pool": "web"}, "udp": {"address": ANY, "protocol": "udp", "pool": "echo"}}
    node = start("a", program=with_descriptors(128), listeners=listeners, pools=pools)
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


def cached_files() -> None:
    routes = [{"match": {"path": "/web"}, "respond": {"status": 204}}, {"files": str(WORK)}]
    node = start("a", program=with_descriptors(256), listeners={"web": {"address": ANY, "routes": routes}})
    address, table = node.address("web"), Path(f"/proc/{node.process.pid}/fd")
    for number in range(32):
        (WORK / f"{number}.txt").write_text("text")

    def fill_cache() -> bool:
        statuses = {get(address, f"/{number}.txt") for number in range(32)}
        return statuses == {200} and len(os.listdir(table)) >= idle + 28

    def is_served(client: http.client.HTTPConnection) -> bool:
        try:
            client.request("GET", "/web")
            return client.getresponse().status == 204
        except ConnectionError:
            return False

    idle = len(os.listdir(table))
    for attempt in ["first", "second"]:
        until("cached files", fill_cache)
        # Traffic may use 222 descriptors, so these clients fit only without the files.
        clients = [http.client.HTTPConnection(*address, timeout=PATIENCE) for _ in range(210 - idle)]
        check(f"cached files give way to the {attempt} wave of clients", sum(map(is_served, clients)), len(clients))
        for client in clients:
            client.close()
        until("the clients to leave", lambda: len(os.listdir(table)) <= idle + 4)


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


def threads() -> None:
    # The limit counts all threads of a user, and does not apply to root.
    user = 40000 + os.getpid() % 20000
    as_user = f"setpriv --reuid={user} --regid={user} --clear-groups --inh-caps=+dac_override --ambient-caps=+dac_override"
    wrapper = WORK / "unprivileged"
    wrapper.write_text(f'#!/bin/sh\nexec {as_user} "{PROGRAM.path}" "$@"\n')
    wrapper.chmod(0o755)
    (WORK / "file").write_text("text")
    hashed = subprocess.check_output(["openssl", "passwd", "-6", "secret"], text=True).strip()
    routes = [{"match": {"path": "/web"}, "basic_auth": {"users": {"ann": hashed}}, "pool": "web"}, {"files": str(WORK)}]
    node = start("a", program=Program(wrapper), listeners={"web": {"address": ANY, "routes": routes}})
    address = node.address("web")

    def limit(count: int) -> None:
        subprocess.run([*as_user.split(), "prlimit", f"--pid={node.process.pid}", f"--nproc={count}:"], check=True)

    def statuses() -> tuple[int, int]:
        return get(address, "/web", {"Authorization": "Basic YW5uOnNlY3JldA=="}), get(address, "/file")

    limit(1)
    check("a login and a file get 503 without a thread", statuses(), (503, 503))
    check("a reload can move the log", reload(node, log={"access": f"{WORK}/moved.log"}), 200)
    check("the moved log gets lines", until("a line", lambda: statuses() and (WORK / "moved.log").stat().st_size > 0))
    configure(docker={"socket": f"{WORK}/missing.sock", "listener": "web"})
    node.process.send_signal(signal.SIGHUP)
    check("a signal adds a Docker source, which reports the shortage", has_logged("no thread is available"))
    limit(1000)
    check("both work once threads can start", statuses(), (200, 200))
    limit(1)
    node.process.terminate()
    check("the node stops without a new thread", node.process.wait(PATIENCE), 0)
    with (WORK / "a.yaml.log").open("w") as log:
        starved = subprocess.Popen(["prlimit", "--nproc=3", "--core=0", wrapper, "run", WORK / "a.yaml"], stdout=log, stderr=log)
    atexit.register(starved.kill)
    check("a start without enough threads names the cause", has_logged("cannot start a thread"))


def stalled_log() -> None:
    os.mkfifo(WORK / "pipe")
    reader = os.open(WORK / "pipe", os.O_RDONLY | os.O_NONBLOCK)
    settings = {"name": "a", "threads": 2, "state_directory": str(WORK / "a"), "max_memory": "64MiB"}
    listeners = {"web": {"address": ANY, "routes": [{"respond": {"status": 204}}]}}
    log = {"access": {"to": f"{WORK}/pipe", "format": "${status} " + "x" * 32_000}, "max_message_size": "32KiB"}
    node = start("a", node=settings, log=log, listeners=listeners)
    address = node.address("web")
    # The lines take 64 MiB.
    seen = {get(address) for _ in range(2100)}
    status = dict(line.split(":", 1) for line in Path(f"/proc/{node.process.pid}/status").read_text().splitlines())
    check("a stalled log leaves half of the memory to clients", (seen, int(status["RssAnon"].split()[0]) < 32 * 1024), ({204}, True))
    check("its loss is logged", has_logged("dropped access log lines"))
    check("a reload can move it", reload(node, log={"access": "/dev/null"}), 200)
    hangup = select.poll()
    hangup.register(reader, select.POLLHUP)
    check("the node gives up on it", bool(hangup.poll(2 * PATIENCE * 1000)))


def hung_log_disk() -> None:
    (WORK / "disk").mkdir()
    disk = subprocess.Popen(["/usr/bin/python3", Path(__file__).with_name("disk.py"), WORK / "disk"], stdout=sys.stderr)
    atexit.register(disk.kill)
    until("the mount", (WORK / "disk").is_mount)
    # The first close tells the kernel that the file system has no flush operation.
    (WORK / "disk/access.log").open("a").close()

    def log(*names: str) -> dict[str, object]:
        return {"access": {"outputs": [{"to": f"{WORK}/{name}"} for name in names]}}

    def is_logged(name: str) -> bool:
        size = (WORK / name).stat().st_size
        return bool(until(f"lines in {name}", lambda: get(address) and (WORK / name).stat().st_size > size + 4096))

    node = start("a", log=log("disk/access.log", "other.log"))
    address = node.address("web")
    disk.send_signal(signal.SIGSTOP)
    get(address)
    check("a hung disk is reported", has_logged("the disk does not respond"))
    check("another output still gets lines", is_logged("other.log"))
    check("a reload may keep the hung output", reload(node, log=log("disk/access.log", "third.log")), 200)
    check("a reload cannot add one", reload(node, log=log("disk/new.log")), 422)
    check("a reload moves the log away", (reload(node, log=log("moved.log")), is_logged("moved.log")), (200, True))
    node.process.terminate()
    check("the node stops", node.process.wait(PATIENCE), 0)
    node = start("a", log=log(*(f"disk/{number}/access.log" for number in range(200)), "other.log"))
    address = node.address("web")
    check("200 logs on a disk that hangs from the start silence no other", is_logged("other.log"))
    check("they do not get a thread each", len(os.listdir(f"/proc/{node.process.pid}/task")) < 80)


def start_buffering(**listener: object) -> Node:
    settings = {"name": "a", "threads": 2, "state_directory": str(WORK / "a"), "max_memory": "256MiB"}
    routes = [{"match": {"path": "/file"}, "files": str(WORK)}, {"pool": "web"}]
    pools = {"web": POOLS["web"] | {"request_buffering": True}}
    return start("a", node=settings, pools=pools, listeners={"web": {"address": ANY, "routes": routes} | listener})


def upload(address: tuple[str, int], mebibytes: int) -> int:
    connection = http.client.HTTPConnection(*address, timeout=PATIENCE)
    connection.request("POST", "/web", (bytes(1 << 20) for _ in range(mebibytes)))
    return connection.getresponse().status


def full_upload_disk() -> None:
    node = start_buffering()
    address, state = node.address("web"), WORK / "a"

    def peak() -> int:
        return int(Path(f"/proc/{node.process.pid}/status").read_text().split("VmHWM:")[1].split()[0]) >> 10

    subprocess.run(["mount", "-t", "tmpfs", "-o", "size=64m", "small", state], check=True)
    check("one client cannot take all the space", (upload(address, 40), has_logged("its client's share")), (503, True))
    check("its file is freed", until("free space", lambda: shutil.disk_usage(state).used < 1 << 20))
    check("an upload within its share passes", upload(address, 20), 200)
    until("free space", lambda: shutil.disk_usage(state).used < 1 << 20)
    (state / "ballast").write_bytes(bytes(58 << 20))
    check("a full disk rejects only large uploads", [upload(address, size) for size in (20, 10)], [503, 200])
    status, body = drain(node)
    check("the reserve remains for state", (status, body.get("not_kept")), (200, None))
    subprocess.run(["mount", "-t", "tmpfs", "-o", "ro", "unwritable", state], check=True)
    node.ask("PUT", "/v1/pools/web/backends/one", '{"drain": false}')
    check("without a writable disk, memory is the limit", [upload(address, size) for size in (20, 40)], [200, 503])
    # This upload comes last, because it counts against its pool's share until the disk has freed its blocks.
    for _ in range(2):
        subprocess.run(["umount", "--lazy", state], check=True)
    before = peak()
    check("an upload larger than max_memory passes in little memory", (upload(address, 300), peak() - before < 48), (200, True))


def hung_upload_disk() -> None:
    (WORK / "file").write_text("text")
    (WORK / "disk").mkdir()
    address = start_buffering(timeouts={"body": "2s"}).address("web")
    disk = subprocess.Popen(["/usr/bin/python3", Path(__file__).with_name("disk.py"), WORK / "disk"], stdout=sys.stderr)
    atexit.register(disk.kill)
    until("the mount", (WORK / "disk").is_mount)
    subprocess.run(["mount", "--bind", WORK / "disk", WORK / "a"], check=True)
    disk.send_signal(signal.SIGSTOP)
    check("uploads that wait for a hung disk get 503", {upload(address, 20) for _ in range(5)}, {503})
    check("the cause is logged", has_logged("waiting for the disk"))
    check("files and smaller uploads still pass", (get(address, "/file"), upload(address, 10)), (200, 200))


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
