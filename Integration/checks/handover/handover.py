"""Echoes random bodies through pools whose few connections all threads must share."""

import json
import os
import re
import socket
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, suppress
from functools import partial
from http.client import HTTPConnection
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from random import Random
from threading import Thread

CLIENTS, REQUESTS, LIMIT = 16, 20, 3
UNVERIFIED = {"verify": False, "server_name": "backend.test"}
# Each pool's backend is another listener of the same node, in front of the echo server.
POOLS: dict[str, dict[str, object]] = {
    "plain": {},
    "tls": {"tls": UNVERIFIED},
    "h2": {"tls": UNVERIFIED, "protocol": "h2"},
    "auto": {"tls": UNVERIFIED, "protocol": "auto"},
}


class Echo(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_POST(self) -> None:
        body = self.rfile.read(int(self.headers["Content-Length"]))
        self.wfile.write(b"HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n%b" % (len(body), body))


def connect(path: Path) -> HTTPConnection:
    connection = HTTPConnection("localhost")
    connection.sock = socket.socket(socket.AF_UNIX)
    connection.sock.connect(str(path))
    connection.sock.settimeout(120)
    return connection


def count_errors(path: Path, seed: int) -> int:
    random, errors = Random(seed), 0
    with closing(connect(path)) as connection:
        for _ in range(REQUESTS):
            body = random.randbytes(random.choices([10, 20_000, 1_000_000], [20, 4, 1])[0])
            connection.request("POST", "/", body)
            errors += connection.getresponse().read() != body
    return errors


def admin(directory: Path, target: str) -> str:
    """Returns the body of a successful response, waiting for the node to start."""
    for _ in range(600):
        with suppress(OSError), closing(connect(directory / "admin")) as connection:
            connection.request("GET", target)
            if (response := connection.getresponse()).status == 200:
                return response.read().decode()
        time.sleep(0.1)
    sys.exit(f"error: the node does not respond to {target}")


def configure(directory: Path, echo_port: int) -> Path:
    pem = str(directory / "backend.pem")
    command = ["openssl", "req", "-x509", "-nodes", "-newkey", "rsa:2048", "-subj", "/CN=backend.test", "-keyout", pem, "-out", pem]
    subprocess.run(command, check=True, capture_output=True)
    listeners: dict[str, object] = {}
    pools: dict[str, object] = {"echo": {"backends": [f"127.0.0.1:{echo_port}"]}}
    for name, settings in POOLS.items():
        backend = f"unix:{directory}/{name}-backend"
        listeners[name] = {"address": f"unix:{directory}/{name}", "pool": name}
        listeners[f"{name}-backend"] = {"address": backend, "pool": "echo", **({"tls": {"certificates": [pem]}} if settings else {})}
        timeouts = {"queue": {"timeout": "2m"}, "timeouts": {"connect": "30s"}}
        pools[name] = {"backends": [{"address": backend, "max_connections": LIMIT}], **timeouts, **settings}
    configuration = {
        "node": {"threads": CLIENTS, "state_directory": str(directory)},
        "admin": {"address": f"unix:{directory}/admin"},
        "health": {"address": "127.0.0.1:0"},
        "drain": {"notice": "0s"},
        "listeners": listeners,
        "pools": pools,
    }
    (directory / "apus.yaml").write_text(json.dumps(configuration))
    return directory / "apus.yaml"


def check_pool(directory: Path, name: str) -> bool:
    with ThreadPoolExecutor(CLIENTS) as clients:
        errors = sum(clients.map(partial(count_errors, directory / name), range(CLIENTS)))
    opened = sum(map(int, re.findall(rf'apus_backend_connects_total{{pool="{name}".*}} (\d+)', admin(directory, "/metrics"))))
    print(f"{name}: {CLIENTS * REQUESTS} requests on {opened} connections, {errors} wrong responses")
    return errors == 0 and 0 < opened <= CLIENTS * REQUESTS // 10


def main() -> None:
    with tempfile.TemporaryDirectory() as name, ThreadingHTTPServer(("127.0.0.1", 0), Echo) as echo:
        directory = Path(name)
        Thread(target=echo.serve_forever, daemon=True).start()
        environment = {**os.environ, "TSAN_OPTIONS": f"log_path={directory}/races"}
        with subprocess.Popen([sys.argv[1], "run", "--config", configure(directory, echo.server_port)], env=environment) as node:
            try:
                admin(directory, "/readyz")
                results = [check_pool(directory, pool) for pool in POOLS]
            finally:
                node.terminate()
        races = "".join(path.read_text() for path in directory.glob("races*"))
        if races or node.returncode or not all(results):
            sys.exit(f"{races}error: the handover failed; the node's exit status was {node.returncode}")


if __name__ == "__main__":
    main()
