"""The nodes under test, and the state that operators expect them to have. All paths are relative to the working directory."""

import http.client
import json
import shutil
import signal
import socket
import subprocess
import threading
import time
from contextlib import closing, suppress
from dataclasses import dataclass
from pathlib import Path

from lan import Lan, run
from traffic import CACHED_HOST, CHECK_PORT, DATABASE_PORT, ERRORS, WEB_PORT, Clients, Server, in_background

LISTENERS = ["db", "quorum", "limited", "web", "cached"]
CLIENT, VISITOR, OFFENDER = "10.0.2.1", "10.0.2.2", "10.0.2.3"
SERVERS = {name: f"10.0.1.{index}" for index, name in enumerate("abcxy", 1)}
MAX_CONNECTIONS = 2
CLIENT_LIMIT = 2


def pool(servers, port, **settings):
    backends = [{"name": name, "address": f"{SERVERS[name]}:{port}"} for name in servers]
    return {"backends": backends, "health_check": {"port": CHECK_PORT, "interval": "2s", "unhealthy_threshold": 2}, **settings}


def longest_cpu_wait():
    """Returns the most seconds that a live thread of this PID namespace has spent waiting for a CPU."""
    waits = [0]
    for process in Path("/proc").glob("[0-9]*"):
        with suppress(OSError):
            waits += [int(file.read_text().split()[1]) for file in process.glob("task/*/schedstat")]
    return max(waits) / 1e9


@dataclass
class Purge:
    page: str
    started_at: float
    ended_at: float
    not_reached: list


class Node:
    def __init__(self, lan, number, host, program, is_old, quorum):
        self.lan, self.number, self.host, self.program, self.is_old = lan, number, host, program, is_old
        self.name = f"n{number}"
        # The page that is purged at this node.
        self.page = f"/cached/{number}"
        self.process = None
        self.bad_exits = []
        self.pools = {
            "db": pool("abc", DATABASE_PORT, single_active=True, on_down="close", critical=True),
            "limited": pool("x", WEB_PORT, max_connections=MAX_CONNECTIONS),
            "web": pool("xy", WEB_PORT, algorithm="least_connections"),
            "quorum": pool("abc", DATABASE_PORT, single_active={"quorum": quorum}, on_down="close"),
        }
        self.database_pools = [name for name, settings in self.pools.items() if "single_active" in settings]

    def __repr__(self):
        return self.name + " (old)" * self.is_old

    def port(self, listener):
        return 5000 + 10 * self.number + LISTENERS.index(listener)

    def configure(self):
        listeners = {name: {"address": f"{self.host}:{self.port(name)}", "pool": name} for name in self.pools}
        listeners["web"]["client_limit"] = {"connections": CLIENT_LIMIT}
        listeners["cached"] = {"address": f"{self.host}:{self.port('cached')}", "pool": "web"} | ({} if self.is_old else {"cache": True})
        for name in self.database_pools:
            listeners[name]["protocol"] = "tcp"
        seeds = [f"{host}:{7000 + number}" for number, host in enumerate(self.lan.hosts, 1)]
        configuration = {
            "node": {"name": self.name, "host": self.host, "threads": 1 + self.number % 2, "state_directory": f"{Path.cwd()}/{self.name}"},
            "cluster": {"address": f"{self.host}:{7000 + self.number}", "key_file": f"{Path.cwd()}/key", "join": seeds},
            "admin": {"address": f"unix:{Path.cwd()}/{self.name}.sock"},
            "drain": {"notice": "0s", "deadline": "1s"},
            "listeners": listeners,
            "pools": self.pools,
        }
        Path(f"{self.name}.yaml").write_text(json.dumps(configuration))

    def start(self, keeps_state=True):
        if not keeps_state:
            shutil.rmtree(self.name)
        Path(self.name).mkdir(exist_ok=True)
        self.configure()
        command = [*self.lan.prefix(self.host), self.program, "run", f"{self.name}.yaml"]
        with open(f"{self.name}.log", "ab") as log:
            self.process = subprocess.Popen(command, stdout=log, stderr=log)

    def stop(self, how=signal.SIGKILL):
        self.process.send_signal(how)
        if (status := self.process.wait(60)) != (0 if how == signal.SIGTERM else -how):
            self.bad_exits.append(status)

    def call(self, path, method="GET", body=None):
        """Returns the JSON of a successful admin API request, and raises an error for any other."""
        with closing(http.client.HTTPConnection("localhost")) as connection:
            connection.sock = socket.socket(socket.AF_UNIX)
            connection.sock.settimeout(30)
            connection.sock.connect(f"{self.name}.sock")
            connection.request(method, path, None if body is None else json.dumps(body), {"Content-Type": "application/json"})
            response = connection.getresponse()
            if response.status >= 300:
                raise http.client.HTTPException(f"{self} {path}: {response.status} {response.read()[:300]}")
            return json.load(response)

    def report(self):
        return {pool["name"]: pool for pool in self.call("/v1/pools")["pools"]}

    def descriptor_count(self):
        return len(list(Path(f"/proc/{self.process.pid}/fd").iterdir()))


class Cluster:
    """Nodes beyond `host_count` are second instances. The node numbered `old` runs `old_program`."""

    def __init__(self, program, node_count, host_count, quorum, old_program=None, old=None):
        self.hosts = [f"10.0.0.{number}" for number in range(1, host_count + 1)]
        self.lan = Lan(self.hosts, [CLIENT, VISITOR, OFFENDER, *SERVERS.values()])
        self.servers = {name: Server(name, address) for name, address in SERVERS.items()}
        self.clients = Clients()
        self.quorum = quorum
        # The values that operators have set, by (pool, backend, key).
        self.overrides = {}
        self.is_banned = False
        self.purges = []
        Path("key").touch(0o600)
        Path("key").write_text(run(program, "keygen"))
        self.nodes = [
            Node(self.lan, number, self.hosts[(number - 1) % host_count], old_program if number == old else program, number == old, quorum)
            for number in range(1, node_count + 1)
        ]
        for node in self.nodes:
            node.start()
            self.clients.start(node, [other.page for other in self.nodes])

    def hosts_except(self, *hosts):
        return [host for host in self.hosts if host not in hosts]

    def writers(self):
        """Returns the active backends by pool."""
        node = next(node for node in self.nodes if not node.is_old)
        return {name: pool["active"].get("backend") for name, pool in node.report().items() if name in node.database_pools}

    def override(self, node, pool, backend, key, value):
        node.call(f"/v1/pools/{pool}/backends/{backend}", "PUT", {key: value})
        self.overrides[pool, backend, key] = value

    def purge(self, node, delay=0):
        """Purges a node's page there, unless the node is stopped or too old."""
        time.sleep(delay)
        started_at = time.monotonic()
        with suppress(*ERRORS):
            report = node.call("/v1/purge", "POST", {"urls": [f"http://{CACHED_HOST}{node.page}"]})
            self.purges.append(Purge(node.page, started_at, time.monotonic(), report["not_reached"]))

    def fill_client_limit(self, node):
        """Starts as many requests as the visitor may have, and returns the event that ends them."""
        key, release = str(time.monotonic_ns()), threading.Event()
        for server in self.servers.values():
            server.holds[key] = release
        for _ in range(CLIENT_LIMIT):
            in_background(self.clients.post, node, "web", f"held/{key}", VISITOR, None)
        return release
