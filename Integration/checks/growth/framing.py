"""Inputs other than bodies: heads, HTTP/1.1 framing and tunnels. Each function takes the factor by which to enlarge its input."""

import asyncio
import contextlib

GET, CHUNKED = b"GET /raw HTTP/1.1\r\nHost: a\r\n", b"Transfer-Encoding: chunked\r\n\r\n"
OK, EMPTY, LAST_CHUNK = b"HTTP/1.1 200 OK\r\n", b"Content-Length: 0\r\n\r\n", b"0\r\n\r\n"
UPGRADE = b"Connection: upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\n"


def headers(factor):
    return {f"x-{number}": "value" for number in range(10 * factor)}


def lines(factor):
    return "".join(f"{name}: {value}\r\n" for name, value in headers(factor).items()).encode()


def put(route):
    return b"PUT /%s HTTP/1.1\r\nHost: a\r\n" % route + CHUNKED


# The headers to add to a request and to its response, in every HTTP version.
HEADS = {
    "many request headers": lambda factor: (headers(9 * factor), {}),
    "long request header": lambda factor: ({"x-long": "v" * 2500 * factor}, {}),
    "many cookies": lambda factor: ({"cookie": "; ".join(f"c{number}=1; tracker=1" for number in range(40 * factor))}, {}),
    "long path": lambda factor: ({":path": "/h1" + "/%41" * 200 * factor}, {}),
    "long query": lambda factor: ({":path": "/h1?" + "a=1&" * 200 * factor}, {}),
    "many response headers": lambda factor: ({}, headers(factor)),
    "long response header": lambda factor: ({}, {"x-long": "v" * 2500 * factor}),
}

# What the client sends, what the backend sends after the request's head, and the status that the client must get.
MESSAGES = {
    "request head": lambda factor: (GET + lines(9 * factor) + b"\r\n", OK + EMPTY, 200),
    "request head over the limit": lambda factor: (GET + b"x: " + b"v" * 40_000 * factor + b"\r\n\r\n", b"", 431),
    "bytes after a malformed request": lambda factor: (b"GET\0 / HTTP/1.1\r\n\r\n" + b"v" * 20_000 * factor, b"", 400),
    "pipelined requests": lambda factor: (b"GET /moved HTTP/1.1\r\nHost: a\r\n\r\n" * 300 * factor, b"", 301),
    "one-byte chunks of a rejected upload": lambda factor: (put(b"private") + b"1\r\nv\r\n" * 10_000 * factor + LAST_CHUNK, b"", 401),
    "extensions of a rejected upload": lambda factor: (put(b"private") + b"1;name=value\r\nv\r\n" * 90 * factor + LAST_CHUNK, b"", 401),
    "trailers of a rejected upload": lambda factor: (put(b"private") + b"0\r\n" + lines(5 * factor) + b"\r\n", b"", 401),
    "bad chunk in a rejected upload": lambda factor: (put(b"private") + b"1\r\nv\r\n" * 9 + b"v" * 20_000 * factor, b"", 401),
    "response head": lambda factor: (GET + b"\r\n", OK + b"x: " + b"v" * 2500 * factor + b"\r\n" + EMPTY, 200),
    "response head over the limit": lambda factor: (GET + b"\r\n", OK + b"x: " + b"v" * 80_000 * factor + b"\r\n" + EMPTY, 502),
    "interim responses": lambda factor: (GET + b"\r\n", b"HTTP/1.1 103 Early Hints\r\n\r\n" * factor + OK + EMPTY, 103),
    "one-byte chunks of a response": lambda factor: (GET + b"\r\n", OK + CHUNKED + b"1\r\nv\r\n" * 10_000 * factor + LAST_CHUNK, 200),
    "trailers of a response": lambda factor: (GET + b"\r\n", OK + CHUNKED + b"0\r\n" + lines(factor) + b"\r\n", 200),
    "bytes after a response": lambda factor: (GET + b"\r\n", OK + EMPTY + b"v" * 20_000 * factor, 200),
    "WebSocket frames": lambda factor: (
        GET + UPGRADE + b"Sec-WebSocket-Key: " + b"A" * 22 + b"==\r\n\r\n",
        b"HTTP/1.1 101 Switching Protocols\r\n" + UPGRADE + b"\r\n" + b"\x82\x01v" * 6000 * factor,
        101,
    ),
    "TCP stream": lambda factor: (OK + b"v" * 40_000 * factor, None, 200),
}


async def discard(reader):
    while await reader.read(1 << 16):
        pass


class RawPeers:
    """A client and a backend that write given bytes, at once or in 100 pieces per unit of size."""

    def __init__(self, node):
        self.node = node

    async def listen(self):
        await asyncio.start_server(self.serve, "127.0.0.1", 86)
        await asyncio.start_server(self.echo, "127.0.0.1", 87)

    async def write(self, writer, data):
        step = max(1, len(data) // self.pieces)
        for start in range(0, len(data), step):
            if writer.is_closing():
                return
            writer.write(data[start : start + step])
            await self.node.idle()
        while writer.transport.get_write_buffer_size() and not writer.is_closing():
            await asyncio.sleep(0.001)

    async def serve(self, reader, writer):
        await reader.readuntil(b"\r\n\r\n")
        await self.write(writer, self.response)
        writer.close()
        self.responded.set()

    async def echo(self, reader, writer):
        # The client resets its connection, and the check may end before that arrives.
        with contextlib.suppress(ConnectionError, asyncio.CancelledError):
            while data := await reader.read(1 << 16):
                writer.write(data)
        writer.close()

    async def run(self, message, pieces):
        request, self.response, status = message
        self.pieces, self.responded = pieces, asyncio.Event()
        reader, writer = await asyncio.open_connection("127.0.0.1", 90 if self.response is None else 80)
        writing = asyncio.create_task(self.write(writer, request))
        line = await reader.readline()
        assert line.startswith(b"HTTP/1.1 %d " % status), f"the response began with {line}"
        reading = asyncio.create_task(discard(reader))
        await writing
        if self.response:
            await self.responded.wait()
        await self.node.drained()
        reading.cancel()
        writer.transport.abort()
