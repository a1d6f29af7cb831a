"""Pebble's directory with renewal information (RFC 9773), which Debian's Pebble lacks.

Takes Pebble's address and port, and listens on the next port. It runs in Pebble's folder, where the file `revoked`
names the serial number of a certificate that is to be replaced at once.
"""

import base64
import json
import ssl
import sys
import urllib.request
from http.server import BaseHTTPRequestHandler
from pathlib import Path
from socketserver import TCPServer

ADDRESS, PORT = sys.argv[1], int(sys.argv[2])


def answer(path: str) -> object:
    if path == "/dir":
        trust = urllib.request.HTTPSHandler(context=ssl.create_default_context(cafile="certificate.pem"))
        pebble = urllib.request.build_opener(urllib.request.ProxyHandler({}), trust).open(f"https://{ADDRESS}:{PORT}/dir")
        return {**json.load(pebble), "renewalInfo": f"https://{ADDRESS}:{PORT + 1}/renewal-info/"}
    serial = int.from_bytes(base64.urlsafe_b64decode(path.split(".")[1] + "=="), "big")
    year = 2000 if serial == int(Path("revoked").read_text() or "0", 16) else 2100
    return {"suggestedWindow": {"start": f"{year}-01-01T00:00:00Z", "end": f"{year}-01-02T00:00:00Z"}}


class Handler(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        body = json.dumps(answer(self.path)).encode()
        self.send_response(200)
        self.send_header("Content-Length", str(len(body)))
        self.send_header("Connection", "close")
        self.send_header("Retry-After", "1")
        self.end_headers()
        self.wfile.write(body)


context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
context.load_cert_chain("certificate.pem", "key.pem")
server = TCPServer((ADDRESS, PORT + 1), Handler)
server.socket = context.wrap_socket(server.socket, server_side=True)
print("ready", flush=True)
server.serve_forever()
