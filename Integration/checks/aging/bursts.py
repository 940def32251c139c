"""Bursts of HTTP/1.1 requests of every kind, including those that fail or are rejected."""

import base64
import collections
import re
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass

PIPELINE_DEPTH = 50


@dataclass
class Kind:
    """In `request` and `header`, `{key}` is new for each request, and `{client}` is an address that may be banned."""

    name: str
    request: str
    statuses: tuple[int, ...]
    header: str = ""
    # Expensive kinds get fewer requests.
    divisor: int = 1


KINDS = [
    Kind("mirrored requests", "GET /fields?key={key}", (200,)),
    Kind("cache misses", "GET /cached/page?key={key}", (200,)),
    Kind("cache hits", "GET /cached/page", (200,)),
    Kind("removed cookies", "GET /cached/page", (200,), "Cookie: _ga={key}", divisor=10),
    Kind("purges by a backend", "POST /cached/edit?key={key}", (200,), "Content-Length: 0"),
    Kind("PURGE requests", "PURGE /cached/{key}", (200,), divisor=10),
    Kind("invalid PURGE requests", "PURGE /cached/*/{key}*", (400,)),
    Kind("forbidden PURGE requests", "PURGE /cached/page", (403,), "X-Forwarded-For: 192.0.2.1"),
    Kind("compressed responses", "GET /page.txt", (200,), "Accept-Encoding: gzip"),
    Kind("static files", "GET /static.txt", (200,)),
    Kind("rate limit keys", "GET /ok/keyed?key={key}", (200,)),
    Kind("requests over a rate limit", "GET /ok/limited", (200, 429)),
    Kind("requests under a client limit", "GET /ok/single", (200, 429), divisor=10),
    Kind("requests that compete for that limit", "GET /ok/single", (200, 429), divisor=10),
    Kind("valid passwords", "GET /ok/basic", (200,), "Authorization: Basic " + base64.b64encode(b"ann:secret").decode()),
    Kind("wrong passwords", "GET /ok/basic", (401,), "Authorization: Basic {password}", divisor=5),
    Kind("valid JWTs", "GET /ok/jwt", (200,), "Authorization: Bearer {token}"),
    Kind("invalid JWTs", "GET /ok/jwt", (401,), "Authorization: Bearer e30.e30.{password}", divisor=5),
    Kind("forward authentication", "GET /ok/forward", (200,)),
    Kind("abandoned logins", "GET /ok/private", (303,), "Accept: text/html\r\nX-Forwarded-Proto: https", divisor=5),
    Kind("split traffic", "GET /ok/split", (200,), divisor=5),
    Kind("requests under a connection limit", "GET /ok/queued", (200,), divisor=5),
    Kind("sticky table keys", "GET /ok/table?key={key}", (200,), divisor=5),
    Kind("requests to discovered backends", "GET /ok/discovered?key={key}", (200,)),
    Kind("requests to an HTTP/2 backend", "GET /ok/h2", (200,)),
    Kind("scripts that outlive their response", "GET /php/page.php?key={key}", (200,), divisor=10),
    Kind("missing scripts", "GET /php/{key}.php", (404,), divisor=10),
    Kind("paths without a script", "GET /php/{key}", (404,), divisor=10),
    Kind("bans by a rule", "GET /trap", (403, 404), "X-Forwarded-For: {client}", divisor=10),
    Kind("requests to refusing backends", "GET /refused", (502, 503)),
    Kind("requests to a pool that is down", "GET /nobody", (502, 503)),
    Kind("errors from backends", "GET /unavailable", (503,)),
    Kind("retries", "GET /flaky", (200, 502, 503), divisor=10),
    Kind("broken backend connections", "GET /broken", (502, 503), divisor=50),
    Kind("malformed requests", "POST /tiny", (400,), "Content-Length: 4\r\nTransfer-Encoding: chunked", divisor=10),
    Kind("new connections", "GET /tiny", (200,), "Connection: close", divisor=10),
]


def read_response(reader):
    """Returns the status, and whether the connection stays open. http.client cannot pipeline requests."""
    head = b""
    while (line := reader.readline()) != b"\r\n":
        if not line:
            raise ConnectionError("closed before the response")
        head += line.lower()
    if length := re.search(rb"\ncontent-length: (\d+)", head):
        reader.read(int(length[1]))
    else:
        while size := int(reader.readline(), 16):
            reader.read(size + 2)
        reader.readline()
    return int(head[9:12]), b"\nconnection: close" not in head


def send(node, requests):
    """Pipelines requests, on a new connection whenever the node closes one, and counts the statuses."""
    statuses = collections.Counter()
    while (done := statuses.total()) < len(requests):
        with node.connect(8080) as connection, connection.makefile("rb") as reader:
            # The first response shows whether the connection can be used again.
            batch, is_open = requests[done : done + 1], True
            while batch and is_open:
                connection.sendall("".join(batch).encode())
                for _ in batch:
                    status, is_open = read_response(reader)
                    statuses[status] += 1
                    if not is_open:
                        break
                batch = requests[statuses.total() : statuses.total() + PIPELINE_DEPTH]
    return statuses


def send_kind(deployment, node, kind, count):
    template = "\r\n".join(filter(None, [f"{kind.request} HTTP/1.1", "Host: check.example", kind.header])) + "\r\n\r\n"
    requests = []
    for _ in range(max(1, count // kind.divisor)):
        key = next(deployment.numbers)
        client = "{client}" in template and deployment.new_client()
        # Each credential is new, so the heap grows unless expired results are freed.
        password = base64.b64encode(b"ann:%d" % key).decode()
        token = "{token}" in template and deployment.services.authority.token(jti=key)
        requests.append(template.format(key=key, client=client, token=token, password=password))
    statuses = send(node, requests)
    good = sum(statuses[status] for status in kind.statuses)
    deployment.tally.add(kind.name, good, len(requests) - good, f"{node.name} returned {dict(statuses)}")


def send_bursts(deployment, count):
    """Sends up to `count` requests of each kind to each node, all at once."""
    with ThreadPoolExecutor(2 * len(KINDS)) as pool:
        for node in deployment.nodes:
            for kind in KINDS:
                pool.submit(deployment.tally.attempt, kind.name, send_kind, deployment, node, kind, count)
