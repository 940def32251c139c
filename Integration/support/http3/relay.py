"""What lies between one client of QUIC and its server: delay, loss, and a NAT or a front that changes its mind."""

import collections
import select
import socket
import threading
import time

from client import place


def bound(host):
    made = socket.socket(type=socket.SOCK_DGRAM)
    made.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4 << 20)
    made.setsockopt(socket.IPPROTO_IP, socket.IP_RECVTOS, 1)
    made.bind((host, 0))
    return made


class Relay(threading.Thread):
    """Passes datagrams between its own `port` and a server's.

    `loses(way, number)` says which are lost; `way` is "up" to the server or "down", and numbers begin with 1.
    `moves` has triples: after so many datagrams of the server, those of the client come from a new port of an address and go to a server.
    `silence` is how many datagrams of the client are lost once the server has begun its handshake.
    """

    def __init__(self, target, delay=0.005, loses=lambda way, number: False, moves=(), silence=0):
        super().__init__(daemon=True)
        self.target, self.delay, self.loses, self.moves = place(target), delay, loses, list(moves)
        self.front, self.back = bound("127.0.0.1"), bound("0.0.0.0")
        self.port = self.front.getsockname()[1]
        self.client, self.is_over, self.silence = None, False, silence
        self.numbers, self.bytes = collections.Counter(), collections.Counter()
        # What the server sent: the kinds of its packets with a long header, and the ECN field of each datagram.
        self.kinds, self.marks = set(), []
        # What it has sent for each byte that it got, until the client was heard again.
        self.amplification = None
        self.on_the_way = collections.deque()

    def __enter__(self):
        self.start()
        return self

    def __exit__(self, *_):
        self.is_over = True
        self.join()

    def run(self):
        while not self.is_over:
            wait = self.on_the_way[0][0] - time.monotonic() if self.on_the_way else 0.05
            for ready in select.select([self.front, self.back], [], [], max(0, wait))[0]:
                self.receive(ready)
            while self.on_the_way and self.on_the_way[0][0] <= time.monotonic():
                _, way, datagram, mark = self.on_the_way.popleft()
                sender, address = (self.back, self.target) if way == "up" else (self.front, self.client)
                sender.sendmsg([datagram], [(socket.IPPROTO_IP, socket.IP_TOS, bytes([mark]))], 0, address)

    def receive(self, ready):
        datagram, remarks, _, sender = ready.recvmsg(65536, 64)
        way, mark = "up" if ready is self.front else "down", remarks[0][2][0] & 3
        self.numbers[way] += 1
        if way == "up":
            self.client = sender
        elif sender != self.target:
            # Like a NAT, it lets in only what comes from where it sends to.
            return
        else:
            self.note(datagram, mark)
        if way == "up" and self.bytes["down"] > 1000 and self.amplification is None:
            if self.silence > 0:
                self.silence -= 1
                return
            self.amplification = self.bytes["down"] / self.bytes["up"]
        if not self.loses(way, self.numbers[way]):
            self.bytes["up"] += len(datagram) if way == "up" else 0
            self.on_the_way.append((time.monotonic() + self.delay, way, datagram, mark))

    def note(self, datagram, mark):
        self.marks.append(mark)
        self.bytes["down"] += len(datagram)
        if datagram[0] & 0x80:
            self.kinds.add("versions" if datagram[1:5] == bytes(4) else "retry" if datagram[0] & 0x30 == 0x30 else "handshake")
        if self.moves and self.numbers["down"] >= self.moves[0][0]:
            _, source, target = self.moves.pop(0)
            self.back, self.target = bound(source), place(target)
