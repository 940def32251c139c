"""Clients of a recorded node: something for each kind of line that the access log has, and for each metric."""

import socket
import ssl
import subprocess


def ask(address, target, *fields):
    """Sends a GET over HTTP/1.1; returns the whole answer."""
    with socket.create_connection(address, 30) as client:
        head = [f"GET {target} HTTP/1.1", "Host: a.example", "Connection: close", *fields]
        client.sendall("\r\n".join([*head, "", ""]).encode())
        answer = b""
        while data := client.recv(65536):
            answer += data
    return answer.decode()


def curl(address, target, *options):
    """Sends a request over HTTP/2."""
    url = f"http://{address[0]}:{address[1]}{target}"
    words = ["curl", "--silent", "--max-time", "30", "--output", "/dev/null", "--http2-prior-knowledge", *options, url]
    subprocess.run(words, check=True)


def echo(stream, data):
    """Sends bytes and waits until all have come back, so that the connection ends without an error."""
    stream.sendall(data)
    while data:
        data = data[len(stream.recv(len(data))) :]


def client_hello(name):
    """Returns the first bytes of a TLS client that asks for a name."""
    sent = ssl.MemoryBIO()
    client = ssl.create_default_context().wrap_bio(ssl.MemoryBIO(), sent, server_hostname=name)
    try:
        client.do_handshake()
    except ssl.SSLWantReadError:
        return sent.read()


def send_datagram(address):
    """Sends a datagram, and waits for its answer."""
    with socket.socket(type=socket.SOCK_DGRAM) as client:
        client.settimeout(30)
        client.sendto(b"hello", address)
        client.recv(5)


def pass_through(node, authority):
    """Sends traffic through each of a node's listeners."""
    web = node.address("web")
    for target in ["/web", "/broken", "/web/garbled", "/old", "/fixed", "/nowhere", "/copied", "/shop"]:
        ask(web, target)
    ask(web, "/web/tunnel", "Upgrade: websocket", "Connection: Upgrade")
    ask(web, "/malformed", "Host: another")
    curl(web, "/web/2")
    curl(web, "/orders.Orders/Get", "--header", "Content-Type: application/grpc", "--data", "")
    with socket.create_connection(node.address("db"), 30) as stream:
        echo(stream, client_hello("check.example"))
    with socket.create_connection(node.address("secure"), 30) as stream:
        context = ssl.create_default_context(cafile=authority)
        echo(context.wrap_socket(stream, server_hostname="check.example"), b"hello")
    with socket.create_connection(node.address("secure"), 30) as stream:
        stream.sendall(b"This is no TLS.\r\n")
        while stream.recv(4096):
            pass
    send_datagram(node.address("dns"))
    with socket.socket(type=socket.SOCK_DGRAM) as client:
        client.sendto(b"nobody answers", node.address("lost"))
        client.sendto(b"This is no QUIC.", node.address("quic"))
