"""The program that is recorded: its commands, its nodes and their admin API."""

import atexit
import http.client
import json
import os
import signal
import socket
import subprocess
import sys
import time

PATIENCE = 30
ACTIVATE = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "activate.py")


def until(what, test):
    """Waits until a function returns something true, and returns that."""
    end = time.monotonic() + PATIENCE
    while time.monotonic() < end:
        try:
            if result := test():
                return result
        except (OSError, http.client.HTTPException):
            pass
        time.sleep(0.02)
    sys.exit(f"gave up waiting for {what}")


class Program:
    """An `apus` of any release."""

    def __init__(self, path):
        self.path = os.path.abspath(path)

    def run(self, *words):
        """Runs a command; returns its exit status and its output."""
        done = subprocess.run([self.path, *words], stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, timeout=PATIENCE)
        return done.returncode, done.stdout.decode()


class Node:
    """A running node with its admin API on a Unix socket."""

    def __init__(self, program, configuration, admin, sockets=(), instance=None):
        """`sockets`: listening sockets with their names, which it inherits as from systemd."""
        words = [program.path, "run", "--config", configuration]
        if instance:
            words += ["--instance", str(instance)]
        if sockets:
            names = [f"{name}={one.fileno()}" for name, one in sockets]
            words = [sys.executable, ACTIVATE, *names, "--", *words]
        self.admin = admin
        with open(configuration + ".log", "w", encoding="utf-8") as log:
            descriptors = [one.fileno() for _, one in sockets]
            self.process = subprocess.Popen(words, stdout=log, stderr=log, pass_fds=descriptors)
        # Also covers a node that never becomes ready.
        atexit.register(self.kill)
        until("a node to begin", lambda: self.process.poll() is not None or self.has_started())
        if self.process.poll() is not None:
            with open(log.name, encoding="utf-8") as said:
                sys.exit(f"a node has ended: {said.read()}")

    def has_started(self):
        """Returns whether the node is ready, or would be if its host were not drained."""
        status, _, body = self.ask("GET", "/readyz")
        return status == 200 or all(check["ok"] for name, check in json.loads(body)["checks"].items() if "drain" not in name)

    def ask(self, method, path, body=None, kind="application/json"):
        """Sends a request to the admin API; returns status, fields and body."""
        connection = http.client.HTTPConnection("admin", timeout=PATIENCE)
        connection.sock = socket.socket(socket.AF_UNIX)
        connection.sock.settimeout(PATIENCE)
        try:
            connection.sock.connect(self.admin)
            connection.request(method, path, body, {"Content-Type": kind} if body is not None else {})
            answer = connection.getresponse()
            return answer.status, answer.headers, answer.read().decode()
        finally:
            connection.close()

    def tell(self, path):
        """Returns the JSON at a path of the admin API."""
        return json.loads(self.ask("GET", path)[2])

    def address(self, listener):
        """Returns the address that a listener is bound to."""
        host, port = {one["name"]: one["address"] for one in self.tell("/v1/status")["listeners"]}[listener].split(":")
        return host, int(port)

    def end(self):
        """Stops the node in an orderly way."""
        self.process.send_signal(signal.SIGTERM)
        if self.process.wait(PATIENCE) != 0:
            sys.exit("a node did not end in order")

    def kill(self):
        """Kills the node if it still runs."""
        if self.process.poll() is None:
            self.process.kill()
            self.process.wait()
