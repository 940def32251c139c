"""An application that responds with its host and release, and with 500 while it starts or is broken: app.py HOST RELEASE"""

import sys
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

HOST, RELEASE = sys.argv[1:]
READY_AT = time.monotonic() + 2


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_GET(self):
        self.rfile.read(int(self.headers.get("content-length", 0)))
        time.sleep(5 if self.path == "/slow" else 0.05)
        body = f"{HOST} {RELEASE}".encode()
        is_draining = self.path == "/health" and Path(f"{HOST}.draining").exists()
        self.send_response(404 if is_draining else 500 if RELEASE == "broken" or time.monotonic() < READY_AT else 200)
        self.send_header("content-length", len(body))
        self.end_headers()
        self.wfile.write(body)

    do_POST = do_GET


ThreadingHTTPServer((f"10.0.1.1{HOST[-1]}", 8000), Handler).serve_forever()
