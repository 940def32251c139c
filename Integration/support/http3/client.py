"""A client of HTTP/3, made of aioquic, whose calls wait for their results."""

import select
import socket
import ssl
import threading
import time

from aioquic.h3.connection import FrameType, H3Connection
from aioquic.h3.events import DataReceived, HeadersReceived
from aioquic.quic.configuration import QuicConfiguration
from aioquic.quic.connection import QuicConnection
from aioquic.quic.events import HandshakeCompleted, StreamReset

NAME = "check.example"
# Seconds after which something is taken never to happen.
PATIENCE = 60


def place(server):
    """The address of a server that is given by its address, or by its port on this host."""
    return ("127.0.0.1", server) if isinstance(server, int) else server


class Ended(Exception):
    """The connection is over, or nothing comes."""


class Answer:
    def __init__(self):
        self.fields, self.body, self.reset, self.is_over = {}, bytearray(), None, False

    @property
    def status(self):
        return int(self.fields.get(":status", 0)) if self.reset is None else None


class Frames(H3Connection):
    """aioquic does not tell of GOAWAY."""

    is_leaving = False

    def _handle_control_frame(self, frame_type, frame_data):
        self.is_leaving |= frame_type == FrameType.GOAWAY
        super()._handle_control_frame(frame_type, frame_data)


class Client:
    def __init__(self, server, name=NAME, authority=None, ticket=None, certificate=None, first_version=None):
        """Begins to connect; without `authority`, a file, any certificate is believed."""
        settings = QuicConfiguration(alpn_protocols=["h3"], server_name=name, session_ticket=ticket, cafile=authority)
        settings.verify_mode = ssl.CERT_REQUIRED if authority else ssl.CERT_NONE
        if certificate:
            settings.load_cert_chain(certificate)
        if first_version:
            settings.supported_versions = [first_version, 1]
        self.name, self.address, self.answers, self.tickets = name, place(server), {}, []
        self.handshake = self.end = None
        self.last_sent = b""
        self.socket = socket.socket(type=socket.SOCK_DGRAM)
        self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4 << 20)
        self.quic = QuicConnection(configuration=settings, session_ticket_handler=self.tickets.append)
        self.quic.connect(self.address, time.monotonic())
        self.frames = None

    def flush(self):
        for self.last_sent, _ in self.quic.datagrams_to_send(time.monotonic()):
            self.socket.sendto(self.last_sent, self.address)

    def is_reset(self, datagram):
        """Whether it is a stateless reset for this connection, which aioquic does not look for."""
        return datagram[-16:] == self.quic._peer_cid.stateless_reset_token

    def until(self, is_done):
        give_up = time.monotonic() + PATIENCE
        while self.flush() or not is_done():
            if self.end or time.monotonic() > give_up:
                raise Ended(self.end or "nothing comes")
            timer = self.quic.get_timer() or give_up
            if not select.select([self.socket], [], [], min(1, max(0, timer - time.monotonic())))[0]:
                self.quic.handle_timer(time.monotonic())
            elif self.is_reset(datagram := self.socket.recv(65536)):
                self.end = "stateless reset"
            else:
                self.quic.receive_datagram(datagram, self.address, time.monotonic())
            while event := self.quic.next_event():
                self.note(event)
            # aioquic would tell of the end only when it has waited for late packets.
            if self.quic._close_event:
                self.end = f"closed with {self.quic._close_event.error_code:#x}"

    def note(self, event):
        if isinstance(event, HandshakeCompleted):
            self.handshake, self.frames = event, Frames(self.quic)
        elif isinstance(event, StreamReset) and event.stream_id in self.answers:
            self.answers[event.stream_id].reset, self.answers[event.stream_id].is_over = event.error_code, True
        for part in self.frames.handle_event(event) if self.frames else []:
            if not isinstance(part, (HeadersReceived, DataReceived)):
                continue
            answer = self.answers[part.stream_id]
            if isinstance(part, HeadersReceived):
                answer.fields |= {name.decode(): value.decode() for name, value in part.headers}
            else:
                answer.body += part.data
            answer.is_over |= part.stream_ended

    def begin(self, path, method="GET", body=None, fields=(), host=None):
        """Sends a request, and returns its answer, which fills while the client waits for anything."""
        self.until(lambda: self.handshake)
        stream = self.quic.get_next_available_stream_id()
        head = [(":method", method), (":scheme", "https"), (":authority", host or self.name), (":path", path), *fields]
        self.frames.send_headers(stream, [(name.encode(), value.encode()) for name, value in head], end_stream=body is None)
        if body is not None:
            self.frames.send_data(stream, body, end_stream=True)
        self.answers[stream] = Answer()
        return self.answers[stream]

    def ask(self, *arguments, **options):
        answer = self.begin(*arguments, **options)
        self.until(lambda: answer.is_over)
        return answer

    def close(self):
        self.quic.close(0x100)
        self.flush()
        self.socket.close()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()


def under_load(servers, path, action):
    """Asks over a connection to each server during an action; returns the status of each request, or why it has none.

    A connection is made anew after some requests, and where the server says GOAWAY.
    """
    results, is_over = [], threading.Event()

    def ask(server):
        while not is_over.is_set():
            with Client(server) as client:
                try:
                    for _ in range(40):
                        results.append(client.ask(path).status)
                        if client.frames.is_leaving or is_over.wait(0.02):
                            break
                except Ended as reason:
                    results.append(str(reason))

    threads = [threading.Thread(target=ask, args=[server]) for server in servers]
    for thread in threads:
        thread.start()
    action()
    is_over.set()
    for thread in threads:
        thread.join()
    return results
