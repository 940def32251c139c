"""Echoes random bodies through pools whose few connections all threads must share."""

import signal
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from functools import partial
from pathlib import Path
from random import Random

from kit import Handler, Node, UnixConnection, run, serve_http

CLIENTS, REQUESTS, LIMIT = 16, 20, 3
UNVERIFIED = {"verify": False, "server_name": "backend.test"}
# Each pool's backend is another listener of the same node, in front of the echo server.
POOLS: dict[str, dict[str, object]] = {
    "plain": {},
    "tls": {"tls": UNVERIFIED},
    "h2": {"tls": UNVERIFIED, "protocol": "h2"},
    "auto": {"tls": UNVERIFIED, "protocol": "auto"},
}


class Echo(Handler):
    def do_POST(self) -> None:
        self.respond(200, self.body())


def count_errors(path: Path, seed: int) -> int:
    random, errors = Random(seed), 0
    with closing(UnixConnection(path, 120)) as connection:
        for _ in range(REQUESTS):
            body = random.randbytes(random.choices([10, 20_000, 1_000_000], [20, 4, 1])[0])
            connection.request("POST", "/", body)
            errors += connection.getresponse().read() != body
    return errors


def configure(node: Node) -> None:
    directory = node.directory
    pem = str(directory / "backend.pem")
    run("openssl", "req", "-x509", "-nodes", "-newkey", "rsa:2048", "-subj", "/CN=backend.test", "-keyout", pem, "-out", pem)
    listeners: dict[str, object] = {}
    pools: dict[str, object] = {"echo": {"backends": [serve_http(Echo).address]}}
    for name, settings in POOLS.items():
        backend = f"unix:{directory}/{name}-backend"
        listeners[name] = {"address": f"unix:{directory}/{name}", "pool": name}
        listeners[f"{name}-backend"] = {"address": backend, "pool": "echo", **({"tls": {"certificates": [pem]}} if settings else {})}
        timeouts = {"queue": {"timeout": "2m"}, "timeouts": {"connect": "30s"}}
        pools[name] = {"backends": [{"address": backend, "max_connections": LIMIT}], **timeouts, **settings}
    configuration = {
        "node": {"threads": CLIENTS},
        "health": {"address": "127.0.0.1:0"},
        "drain": {"notice": "0s"},
        "listeners": listeners,
        "pools": pools,
    }
    node.configure(configuration)


def check_pool(node: Node, name: str) -> bool:
    with ThreadPoolExecutor(CLIENTS) as clients:
        errors = sum(clients.map(partial(count_errors, node.directory / name), range(CLIENTS)))
    opened = int(node.metric(f'apus_backend_connects_total{{pool="{name}"'))
    print(f"{name}: {CLIENTS * REQUESTS} requests on {opened} connections, {errors} wrong responses")
    return errors == 0 and 0 < opened <= CLIENTS * REQUESTS // 10


def main() -> None:
    with tempfile.TemporaryDirectory() as directory:
        node = Node(sys.argv[1], directory, "handover", seconds=60)
        configure(node)
        suppressions = Path(__file__).resolve().with_name("suppressions")
        with node.start(env={"TSAN_OPTIONS": f"log_path={directory}/races suppressions='{suppressions}'"}, stdout=None, stderr=None):
            results = [check_pool(node, pool) for pool in POOLS]
            status = node.end(signal.SIGTERM)
        races = "".join(path.read_text() for path in node.directory.glob("races*"))
        if races or status or not all(results):
            sys.exit(f"{races}error: the handover failed; the node's exit status was {status}")


if __name__ == "__main__":
    main()
