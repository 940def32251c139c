"""Opens connections and holds them until it is killed, or for five minutes.

usage: hold_connections.py HOST:PORT COUNT ready|tls|h2|none HELD_FILE [FOLDER PATH]

With `ready`, one request is answered on each connection first, so that it is an idle keep-alive connection; `tls` does so over
TLS, `h2` over HTTP/2 with TLS. With `none` nothing is sent. HELD_FILE gets the number of connections when all are there.

With FOLDER and PATH each connection loads a page instead: the file at PATH, which must have the same bytes as in FOLDER, and many
small answers. On SIGUSR1 all connections are used in the same way once more, and the program ends.
"""

import http.client
import os
import pathlib
import signal
import socket
import ssl
import sys

SMALL = "/small"
# A page has so many rounds of small requests, and over HTTP/2 each round has several.
ROUNDS, STREAMS_AT_ONCE = 12, 10
DATA, HEADERS, SETTINGS, WINDOW_UPDATE = 0, 1, 4, 8
ACKNOWLEDGED, ENDS_STREAM, WHOLE = 1, 1, 5
INITIAL_WINDOW, WINDOW = 4, 1 << 24


def frame(kind, flags, stream, payload=b""):
    """Returns a frame of HTTP/2."""
    return len(payload).to_bytes(3, "big") + bytes([kind, flags]) + stream.to_bytes(4, "big") + payload


def settings(protocol):
    """Returns the settings of connections with TLS over which this protocol is spoken."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE
    context.set_alpn_protocols([protocol])
    return context


class TextClient:
    """A connection of HTTP/1.1."""

    at_once = 1

    def __init__(self, connection):
        self.connection = connection

    def ask(self, path, count=1):
        """Returns the bodies of so many answers."""
        bodies = []
        for _ in range(count):
            self.connection.sendall(b"GET %s HTTP/1.1\r\nHost: check.example\r\n\r\n" % path.encode())
            answer = http.client.HTTPResponse(self.connection)
            answer.begin()
            bodies.append(answer.read())
        return bodies


class FrameClient:
    """A connection of HTTP/2, with windows as large as a browser's."""

    at_once = STREAMS_AT_ONCE

    def __init__(self, connection):
        self.connection, self.reader, self.stream = connection, connection.makefile("rb"), -1
        window = WINDOW.to_bytes(4, "big")
        first = frame(SETTINGS, 0, 0, INITIAL_WINDOW.to_bytes(2, "big") + window) + frame(WINDOW_UPDATE, 0, 0, window)
        connection.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + first)

    def ask(self, path, count=1):
        """Returns the bodies of so many answers, which are asked for together."""
        # As RFC 7541 writes it: GET and https by their numbers, path and host as they are.
        fields = b"\x82\x87\x04%c%s\x01\x0dcheck.example" % (len(path), path.encode())
        bodies = {self.stream + 2 * (index + 1): b"" for index in range(count)}
        self.stream = max(bodies)
        self.connection.sendall(b"".join(frame(HEADERS, WHOLE, stream, fields) for stream in bodies))
        while count > 0:
            head = self.reader.read(9)
            if len(head) < 9:
                sys.exit("a connection was closed")
            kind, flags, payload = head[3], head[4], self.reader.read(int.from_bytes(head[:3], "big"))
            if kind == SETTINGS and not flags & ACKNOWLEDGED:
                self.connection.sendall(frame(SETTINGS, ACKNOWLEDGED, 0))
            if kind == DATA:
                bodies[int.from_bytes(head[5:], "big")] += payload
            if kind in (DATA, HEADERS) and flags & ENDS_STREAM:
                count -= 1
        return list(bodies.values())


def use(client, page):
    """Makes a connection's requests, and ends the program at a wrong answer; `page` is a path and its bytes, or None."""
    if page and client.ask(page[0]) != [page[1]]:
        sys.exit(f"{page[0]} came with other bytes")
    for count in [client.at_once] * ROUNDS if page else [1]:
        if not all(body.endswith(b"months.\n") for body in client.ask(SMALL, count)):
            sys.exit(f"{SMALL} came with other bytes")


def main():
    host, port = sys.argv[1].rsplit(":", 1)
    count, manner, held_file = int(sys.argv[2]), sys.argv[3], sys.argv[4]
    page = (sys.argv[6], pathlib.Path(sys.argv[5] + sys.argv[6]).read_bytes()) if len(sys.argv) > 5 else None
    tls = {"tls": settings("http/1.1"), "h2": settings("h2")}.get(manner)
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGUSR1])
    held = []
    for _ in range(count):
        connection = socket.create_connection((host.strip("[]"), int(port)), timeout=20)
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if tls:
            connection = tls.wrap_socket(connection)
        held.append(FrameClient(connection) if manner == "h2" else TextClient(connection))
        if manner != "none":
            use(held[-1], page)
    with open(held_file + ".new", "w") as file:
        file.write("%d\n" % len(held))
    os.rename(held_file + ".new", held_file)
    if signal.sigtimedwait([signal.SIGUSR1], 300):
        for client in held:
            use(client, page)


main()
