"""Nodes with small stacks and a heap counter."""

import http.client
import json
import socket
import string
from pathlib import Path

from common import TIMEOUT, TIMEOUT_FACTOR, launch, replace_file, run, spawn, until

TEMPLATE = string.Template(Path(__file__).with_name("apus.yaml").read_text())
STACK_KIB = 512
# On the fake clock, timers have their default durations. On the real clock, they all fire within a round.
DEFAULT_TIMERS = {"ban": "10m", "blocklist": "1h", "session": "12h", "sticky": "30m", "tcp_idle": "10m", "tunnel": "1h", "override": "20h"}
SHORT_TIMERS = dict.fromkeys(DEFAULT_TIMERS, "20s")


class Node:
    def __init__(self, work, clock, name, host, has_rollout):
        self.work, self.clock, self.name, self.host, self.has_rollout = work, clock, name, host, has_rollout
        self.timers = DEFAULT_TIMERS if clock.is_fake else SHORT_TIMERS
        self.home = work / name
        (self.home / "state").mkdir(parents=True, exist_ok=True)
        self.log = self.home / "node.log"
        self.configure()

    def configure(self, is_extended=False):
        """Writes the configuration. The extended one has another listener and pool, and other settings."""
        settings = {"extra_listener": "", "extra_pool": "", "extra_output": "", "log_format": "json", "keepalive": "5s"}
        if is_extended:
            settings = {
                "extra_listener": f'extra: {{address: "{self.host}:8082", pool: extra}}',
                "extra_pool": "extra: {<<: *pair, health_check: *check}",
                "extra_output": f'- {{to: "{self.home}/extra.log", match: {{listener: extra}}}}',
                "log_format": "combined",
                "keepalive": "4s",
            }
        settings.update(self.timers, name=self.name, host=self.host, home=self.home, work=self.work, limit=2 if is_extended else 1)
        replace_file(self.home / "apus.yaml", TEMPLATE.substitute(settings, rollout=self.has_rollout, notice=1 + TIMEOUT_FACTOR))

    def start(self):
        prefix = ["prlimit", f"--stack={STACK_KIB * 1024}", *self.clock.prefix(self.work / "malloc_count.so")]
        command = [f"APUS_MALLOC_COUNT={self.home}/heap", self.work / "apus", "run", "--config", self.home / "apus.yaml"]
        self.process = spawn([*prefix, *command], self.log)

    def wait_until_ready(self):
        until(f"{self.name} is ready", lambda: self.process.poll() is not None or self.call("GET", "/readyz"))
        assert self.process.poll() is None, self.log.read_text()[-2000:]

    def connect(self, port):
        return socket.create_connection((self.host, port), TIMEOUT)

    def call(self, method, path, body=None, status=200):
        """Sends a request to the admin API, and returns the body of the response."""
        connection = http.client.HTTPConnection("localhost")
        with socket.socket(socket.AF_UNIX) as connection.sock:
            connection.sock.settimeout(TIMEOUT)
            connection.sock.connect(str(self.home / "admin.sock"))
            connection.request(method, path, body and json.dumps(body), {"Content-Type": "application/json"})
            response = connection.getresponse()
            text = (response.readline() if path.endswith("/events") else response.read()).decode()
        assert response.status == status, f"{method} {path} at {self.name}: {response.status} {text[:300]}"
        return text

    def get(self, path):
        return json.loads(self.call("GET", path))

    def metric(self, prefix):
        """Returns the sum of the series that start with a prefix."""
        return sum(float(line.rpartition(" ")[2]) for line in self.call("GET", "/metrics").splitlines() if line.startswith(prefix))

    def members(self):
        return {member["name"]: member["state"] for member in self.get("/v1/members")["members"]}

    def backends(self, pool):
        """Returns the states of a pool's backends by name."""
        found = next(entry for entry in self.get("/v1/pools")["pools"] if entry["name"] == pool)
        return {backend["name"]: backend["state"] for backend in found["backends"]}

    def words(self, *arguments):
        return [self.work / "apus", *arguments, "--admin", f"unix:{self.home}/admin.sock"]

    def command(self, *arguments):
        return run(*self.words(*arguments))

    def launch(self, *arguments):
        return launch(*self.words(*arguments))


class Guest(Node):
    """A member that joins and leaves, and is not measured."""

    def configure(self, is_extended=False):
        configuration = {
            "node": {"name": self.name, "host": self.name, "threads": 1, "state_directory": f"{self.home}/state"},
            "cluster": {"address": f"{self.host}:7946", "join": "127.0.0.11:7946", "key_file": f"{self.work}/cluster.key"},
            "admin": {"address": f"unix:{self.home}/admin.sock"},
            "drain": {"notice": "0s"},
            "rollout": self.has_rollout,
            "listeners": {"web": {"address": f"{self.host}:8080", "pool": "web"}},
            "pools": {"web": {"backends": [{"name": "first", "address": "127.0.0.1:8001"}]}},
        }
        replace_file(self.home / "apus.yaml", json.dumps(configuration))
