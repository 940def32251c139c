"""Backends of the recorded nodes: HTTP/1.1, TCP and UDP, at ports that the kernel chooses."""

import http.server
import socket
import socketserver
import threading


class Web(http.server.BaseHTTPRequestHandler):
    """Answers with the backend's name; sends nothing for `/broken`, and no HTTP for `/web/garbled`."""

    protocol_version = "HTTP/1.1"

    def do_GET(self):
        if self.path == "/broken":
            self.close_connection = True
        elif self.path == "/web/garbled":
            self.wfile.write(b"garbled\r\n\r\n")
            self.close_connection = True
        elif self.headers["Upgrade"]:
            self.send_response(101)
            self.send_header("Connection", "Upgrade")
            self.send_header("Upgrade", self.headers["Upgrade"])
            self.end_headers()
            self.close_connection = True
        else:
            body = self.server.name.encode()
            self.send_response(200)
            self.send_header("Set-Cookie", "SESSIONID=their-own")
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

    def do_POST(self):
        """Accepts exported traces."""
        self.rfile.read(int(self.headers["Content-Length"] or 0))
        self.send_response(200)
        self.send_header("Content-Length", "0")
        self.end_headers()

    def log_message(self, *_):
        """Logs nothing."""


class Stream(socketserver.BaseRequestHandler):
    """Sends back what comes over TCP."""

    def handle(self):
        while data := self.request.recv(4096):
            self.request.sendall(data)


class Datagram(socketserver.BaseRequestHandler):
    """Sends back each datagram."""

    def handle(self):
        data, own = self.request
        own.sendto(data, self.client_address)


class Threads(socketserver.ThreadingTCPServer):
    """A TCP server that does not wait for its connections at the end."""

    daemon_threads = True
    request_queue_size = 128

    def handle_error(self, *_):
        """Reports no error when a client has gone, as mirrored requests' clients do."""


def start(name, handler):
    """Starts a backend, and returns its address."""
    kind = socketserver.UDPServer if handler is Datagram else Threads
    server = kind(("127.0.0.1", 0), handler)
    server.name = name
    threading.Thread(target=server.serve_forever, daemon=True).start()
    return f"127.0.0.1:{server.server_address[1]}"


def refuse(ends):
    """The address of a backend that refuses connections, as long as its socket is not ended by `ends`."""
    server = ends.enter_context(socket.socket())
    server.bind(("127.0.0.1", 0))
    return f"127.0.0.1:{server.getsockname()[1]}"
