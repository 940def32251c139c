"""Long timers. Each function starts one, checks that it has not fired yet, and returns a function that tells whether it has."""

import select
import ssl
import time

from common import address, until
from cryptography import x509
from logins import Browser, get
from services import ISSUED_NAME, utc

UPGRADE = b"GET /tunnel HTTP/1.1\r\nHost: check.example\r\nConnection: upgrade\r\nUpgrade: websocket\r\n\r\n"


def status_for(node, client):
    return get(node, "/tiny", {"X-Forwarded-For": client}).status


def override_expiry(deployment, node):
    node.call("PUT", "/v1/pools/expiring/backends/first", {"drain": True, "expires": node.timers["override"]})
    assert node.backends("expiring")["first"] == "draining"
    return lambda: all(each.backends("expiring")["first"] != "draining" for each in deployment.nodes)


def ban_expiry(deployment, node):
    client = "192.0.2.2"
    until("the client is banned", lambda: get(node, "/trap", {"X-Forwarded-For": client}) and status_for(node, client) == 403)
    return lambda: all(status_for(each, client) == 200 for each in deployment.nodes)


def blocklist_refresh(deployment, node):
    clients = [address("198.19", next(deployment.numbers)) for _ in range(100)]
    assert status_for(node, clients[0]) == 200
    deployment.services.blocked = clients
    return lambda: all(status_for(each, clients[0]) == 403 for each in deployment.nodes)


def sticky_expiry(deployment, node):
    get(node, f"/ok/table?key={next(deployment.numbers)}")
    until("the key is stored", lambda: node.metric("apus_sticky_entries") > 0)
    return lambda: all(each.metric("apus_sticky_entries") == 0 for each in deployment.nodes)


def session_expiry(deployment, node):
    browser = Browser()
    assert browser.log_in(node, "ann")
    cookies = dict(browser.cookies)

    def is_rejected(each):
        browser.cookies = dict(cookies)
        return browser.get(each).status == 303

    return lambda: all(map(is_rejected, deployment.nodes))


def idle_connection(node, port):
    connection = node.connect(port)
    connection.sendall(UPGRADE)
    assert connection.recv(4096).startswith(b"HTTP/1.1 101")

    def is_closed():
        poll = select.poll()
        poll.register(connection, select.POLLRDHUP)
        return bool(poll.poll(0))

    assert not is_closed()
    return is_closed


def tunnel_timeout(_, node):
    return idle_connection(node, 8080)


def tcp_timeout(_, node):
    return idle_connection(node, 8092)


def member_removal(deployment, node):
    assert len(node.members()) > len(deployment.nodes), "no departed member is listed"
    return lambda: all(len(each.members()) == len(deployment.nodes) for each in deployment.nodes)


def has_mismatch(node):
    return node.metric('apus_problems{kind="configuration_mismatch"') > 0


# The timers that the configuration can shorten for the real clock.
TIMERS = {
    "overrides that expired": override_expiry,
    "bans that expired": ban_expiry,
    "blocklists that were refreshed": blocklist_refresh,
    "sticky tables that emptied": sticky_expiry,
    "OIDC sessions that expired": session_expiry,
    "idle tunnels that were closed": tunnel_timeout,
    "idle TCP connections that were closed": tcp_timeout,
}


def has_valid_certificate(deployment, node, spare_seconds=0, name=ISSUED_NAME):
    """Returns whether the node serves a certificate from the ACME server that stays valid for some time."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    with context.wrap_socket(node.connect(8443), server_hostname=name) as connection:
        certificate = x509.load_der_x509_certificate(connection.getpeercert(binary_form=True))
    names = certificate.issuer.rfc4514_string(), certificate.subject.rfc4514_string()
    end = utc(deployment.clock.now() + spare_seconds).replace(tzinfo=None)
    return names == ("CN=Test CA", f"CN={name}") and certificate.not_valid_after > end


def finish_renewal(deployment):
    """Waits for an overdue renewal. On a busy machine every clock step may interrupt the order, so time passes only between orders."""
    services = deployment.services

    def is_renewed():
        if all(has_valid_certificate(deployment, node, services.certificate_lifetime // 2) for node in deployment.nodes):
            return True
        if time.monotonic() > services.acme_active_at + 1:
            services.acme_active_at = time.monotonic()
            deployment.clock.advance(20 * 60)
        return False

    until("the certificate is renewed", is_renewed)
