"""Request and response bodies on every path through a node, in every HTTP version."""

import asyncio
import contextlib
import itertools
import random
import ssl
import struct
from dataclasses import dataclass

from aioquic.asyncio import connect
from aioquic.quic.configuration import QuicConfiguration
from h2.errors import ErrorCodes
from h2.exceptions import StreamClosedError
from streams import ABORTED, COMPLETE, HTTP1, HTTP2, HTTP3, HTTP2Stream, HTTP3Stream

PROTOCOLS = ["http/1.1", "h2", "h3"]
TEXT = random.Random(1).randbytes(1 << 20).hex().encode()
NUMBERS = itertools.count()
# In place of a status: the backend reads the body, and then resets the stream as unprocessed.
REFUSED = 0


@dataclass
class Body:
    """A body that is either written at once with a declared length, or in pieces that the node has time to read one by one."""

    size: int = 0
    piece: int | None = None

    async def send(self, stream, head, node, ends=True):
        length = {} if self.piece or not self.size else {"content-length": str(self.size + (not ends))}
        stream.send_headers(head | length, is_last=not self.size)
        sent = 0
        while sent < self.size and not is_stopped(stream):
            size = min(self.piece or self.size, self.size - sent, window(stream))
            if size:
                await stream.send_data(TEXT[sent : (sent := sent + size)], ends and sent == self.size)
            await node.idle()
        while isinstance(stream, HTTP1) and stream.transport.get_write_buffer_size() and not is_stopped(stream):
            await asyncio.sleep(0.001)


@dataclass
class Transfer:
    """`sender` sends the body. With `ends` false, it then breaks off; with `leaves`, the receiver does at the first byte."""

    name: str
    route: str
    sender: str
    status: int | None = 200
    # The statuses of the attempts that reach a backend, of which only the first has a body.
    attempts: tuple[int, ...] = (200,)
    ends: bool = True
    leaves: bool = False
    # Whether the backend responds before it has read the request body.
    responds_early: bool = False
    # Whether the node may hold the body while it passes, and keep it afterwards.
    holds: bool = False
    keeps: bool = False
    # Divides the usual sizes, for a path that only small bodies take.
    divisor: int = 1


TRANSFERS = [
    Transfer("accepted upload", "/h1", "client"),
    Transfer("upload to an HTTP/2 backend", "/h2", "client", holds=True),
    Transfer("buffered upload", "/buffered", "client", holds=True),
    Transfer("upload to FastCGI", "/fastcgi", "client", holds=True),
    Transfer("upload that is routed by its body", "/routed", "client", holds=True),
    Transfer("upload that is searched without a limit", "/scanned", "client", holds=True),
    Transfer("mirrored upload", "/mirrored", "client", holds=True),
    Transfer("upload that is too large to retry", "/retried", "client", 503, attempts=(503,)),
    Transfer("upload that an HTTP/2 backend refuses once", "/h2", "client", attempts=(REFUSED, 200), holds=True, divisor=32),
    Transfer("upload over the limit", "/limited", "client", 413),
    Transfer("upload without a password", "/private", "client", 401),
    Transfer("upload that forward_auth denies", "/authorized", "client", 403, attempts=(403,)),
    Transfer("redirected upload", "/moved", "client", 308),
    Transfer("upload to a dead backend", "/down", "client", 502),
    Transfer("upload that the backend rejects", "/h1", "client", 403, attempts=(403,), responds_early=True),
    Transfer("upload that an HTTP/2 backend rejects", "/h2", "client", 403, attempts=(403,), responds_early=True, holds=True),
    Transfer("upload that the client abandons", "/h1", "client", None, ends=False),
    Transfer("buffered upload that the client abandons", "/buffered", "client", None, ends=False, holds=True),
    Transfer("upload that the backend abandons", "/h1", "client", 502, leaves=True),
    Transfer("download", "/h1", "backend"),
    Transfer("download from an HTTP/2 backend", "/h2", "backend", holds=True),
    Transfer("download from FastCGI", "/fastcgi", "backend", holds=True),
    Transfer("buffered download", "/buffered", "backend", holds=True),
    Transfer("compressed download", "/compressed", "backend"),
    Transfer("cached download", "/cached", "backend", holds=True, keeps=True),
    Transfer("response of a mirror", "/mirrored", "mirror"),
    Transfer("error that is retried", "/retried", "backend", attempts=(503, 200)),
    Transfer("error that a page replaces", "/intercepted", "backend", 503, attempts=(503,)),
    Transfer("denial of forward_auth", "/authorized", "backend", None, attempts=(403,), holds=True),
    Transfer("download that the client abandons", "/h1", "backend", leaves=True),
    Transfer("download that the backend abandons", "/h1", "backend", ends=False),
    Transfer("cached download that the backend abandons", "/cached", "backend", ends=False, holds=True),
]


def window(stream):
    return stream.codec.local_flow_control_window(stream.id) if isinstance(stream, HTTP2Stream) else len(TEXT)


def is_stopped(stream):
    """Whether the node has closed the connection, or has reset the stream because it needs no more of the body."""
    if isinstance(stream, HTTP3Stream):
        state = stream.quic._streams.get(stream.id)
        return state is None or state.sender._reset_error_code is not None
    if isinstance(stream, HTTP2Stream):
        return stream.id not in stream.codec.streams or stream.codec.streams[stream.id].closed
    return stream.transport.is_closing()


async def receive(stream, leaves=False):
    """Reads a message to its end, and returns its head, the size of its body and whether it is complete."""
    head, size = {}, 0
    while not isinstance(event := await stream.inbound.get(), str):
        if isinstance(event, dict):
            head = event | head
        elif (size := size + len(event)) and leaves:
            with contextlib.suppress(StreamClosedError):
                stream.abort()
            event = ABORTED
            break
    return head, size, event == COMPLETE


class Uploader(HTTP1):
    """Keeps sending after the node has closed its side, as wget does."""

    def eof_received(self):
        self.deliver(ABORTED)
        return True


@contextlib.asynccontextmanager
async def client(protocol):
    """Yields a stream on a new connection."""
    loop = asyncio.get_running_loop()
    if protocol == "h3":
        settings = QuicConfiguration(alpn_protocols=[protocol], verify_mode=ssl.CERT_NONE)
        async with connect("127.0.0.1", 443, configuration=settings, create_protocol=HTTP3) as connection:
            yield HTTP3Stream(connection)
        return
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    tls.check_hostname, tls.verify_mode = False, ssl.CERT_NONE
    tls.set_alpn_protocols([protocol])
    kind, port, tls = (HTTP2, 443, tls) if protocol == "h2" else (Uploader, 80, None)
    transport, connection = await loop.create_connection(kind, "127.0.0.1", port, ssl=tls)
    try:
        yield HTTP2Stream(connection) if protocol == "h2" else connection
    finally:
        transport.abort()


class Peers:
    """The client and the backends of one transfer at a time."""

    def __init__(self, node):
        self.node, self.tasks = node, []

    async def listen(self):
        loop = asyncio.get_running_loop()
        for port, kind, role in (81, HTTP1, "backend"), (82, HTTP2, "backend"), (83, HTTP1, "backend"), (84, HTTP1, "mirror"):
            await loop.create_server(lambda kind=kind, role=role: kind(lambda stream: self.accept(stream, role)), "127.0.0.1", port)
        await asyncio.start_server(self.serve_fastcgi, "127.0.0.1", 85)

    def accept(self, stream, role):
        self.tasks.append(asyncio.create_task(self.serve(stream, role)))

    def body_of(self, role):
        return self.body if role == self.transfer.sender else Body()

    async def serve(self, stream, role):
        transfer, body = self.transfer, self.body_of(role)
        status = 200
        if role == "mirror":
            self.mirrored.set()
        else:
            status, body = transfer.attempts[self.attempt], Body() if self.attempt else body
            self.attempt += 1
        if not transfer.responds_early:
            _, size, is_complete = await receive(stream, transfer.leaves)
            self.received = max(self.received, size)
            if not is_complete:
                return
        if status == REFUSED:
            stream.codec.reset_stream(stream.id, ErrorCodes.REFUSED_STREAM)
            return stream.connection.flush()
        head = {":status": str(status), "content-type": "text/plain"} | self.response_headers
        if transfer.responds_early and isinstance(stream, HTTP1):
            head["connection"] = "close"
        await body.send(stream, head | ({} if body.size else {"content-length": "0"}), self.node, transfer.ends)
        if transfer.responds_early:
            await receive(stream)
        if not transfer.ends:
            await self.node.drained()
            stream.abort()

    async def serve_fastcgi(self, reader, writer):
        def write(kind, content):
            writer.write(struct.pack(">BBHHxx", 1, kind, 1, len(content)) + content)

        stdin, stdout, end = 5, 6, 3
        while True:
            kind, size, padding = struct.unpack(">xBxxHBx", await reader.readexactly(8))
            await reader.readexactly(size + padding)
            self.received += size * (kind == stdin)
            if kind == stdin and not size:
                break
        body = self.body_of("backend")
        write(stdout, b"Content-Type: text/plain\r\n\r\n")
        for start in range(0, body.size, step := body.piece or 60_000):
            write(stdout, TEXT[start : min(start + step, body.size)])
            await self.node.idle()
        write(end, bytes(8))
        writer.close()

    async def run(self, stream, transfer, body, request_headers=None, response_headers=None):
        """Runs a transfer, and checks that it took the intended path."""
        self.transfer, self.body, self.response_headers = transfer, body, response_headers or {}
        self.attempt, self.received, self.mirrored = 0, 0, asyncio.Event()
        is_upload = transfer.sender == "client"
        head = {":method": "PUT" if is_upload else "GET", ":scheme": "https", ":authority": "check.example"}
        head |= {":path": f"{transfer.route}/index.php?{next(NUMBERS)}", "accept-encoding": "gzip"} | (request_headers or {})
        await self.body_of("client").send(stream, head, self.node, transfer.ends or not is_upload)
        if is_upload and not transfer.ends:
            if isinstance(stream, HTTP3Stream):
                await stream.connection.ping()
            await self.node.drained()
            stream.abort()
        else:
            response, size, is_complete = await receive(stream, transfer.leaves and not is_upload)
            assert transfer.status in (None, int(response.get(":status", 0))), f"the response was {response}"
            assert ("content-encoding" in response) == (transfer.route == "/compressed"), f"the response was {response}"
            if transfer.status == 200 and transfer.attempts == (200,) and transfer.ends and not transfer.leaves:
                passed = self.received if is_upload else size
                is_unchanged = transfer.sender != "mirror" and transfer.route != "/compressed"
                assert is_complete and (passed == body.size or not is_unchanged), f"{passed} of {body.size} bytes arrived"
        assert transfer.status != 200 or transfer.route == "/fastcgi" or self.attempt == len(transfer.attempts), f"{self.attempt} attempts"
        if transfer.sender == "mirror":
            await self.mirrored.wait()
        if not is_upload:
            await asyncio.gather(*self.tasks)

    def cancel(self):
        while self.tasks:
            self.tasks.pop().cancel()
