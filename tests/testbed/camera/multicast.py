"""A camera's multicast group, and its sending without a client (StartMulticastStreaming).  See README.md."""

import base64
import hashlib
import re
import socket
import threading
import urllib.parse

from gi.repository import GstRtspServer

# Of the video. RTCP and the other tracks follow.
PORT = 5000
KEEP_ALIVE_S = 20


class OwnSession:
    """A multicast session of the camera with itself. It receives nothing: the server keeps the group's ports."""

    def __init__(self, spec, url):
        self.spec, self.url, self.headers, self.challenge = spec, url, "", None
        address = urllib.parse.urlsplit(url)
        self.socket = socket.create_connection((address.hostname, address.port))
        self.answers, self.ended = self.socket.makefile("rb"), threading.Event()
        for track in re.findall(r"a=control:(stream=\d+)", self.ask("DESCRIBE", url)):
            answer = self.ask("SETUP", f"{url}/{track}", "Transport: RTP/AVP;multicast\r\n")
            self.headers = re.search(r"Session: [^;\r]+", answer)[0] + "\r\n"
        self.ask("PLAY", url)
        threading.Thread(target=self.keep_alive, daemon=True).start()

    def keep_alive(self):
        while not self.ended.wait(KEEP_ALIVE_S):
            self.ask("GET_PARAMETER", self.url)
        self.ask("TEARDOWN", self.url)

    def login(self, method, url):
        user, password = self.spec.user, self.spec.password
        if self.challenge.startswith("Basic"):
            return "Basic " + base64.b64encode(f"{user}:{password}".encode()).decode()
        md5 = lambda *parts: hashlib.md5(":".join(parts).encode()).hexdigest()  # noqa: E731
        nonce = re.search(r'nonce="([^"]*)"', self.challenge)[1]
        response = md5(md5(user, "camera", password), nonce, md5(method, url))
        return f'Digest username="{user}", realm="camera", nonce="{nonce}", uri="{url}", response="{response}"'

    def ask(self, method, url, headers=""):
        for _ in range(2):
            login = f"Authorization: {self.login(method, url)}\r\n" if self.challenge else ""
            self.socket.sendall(f"{method} {url} RTSP/1.0\r\nCSeq: 1\r\n{self.headers}{headers}{login}\r\n".encode())
            head = "".join(iter(lambda: (self.answers.readline() or b"\r\n").decode(), "\r\n"))
            length = re.search(r"Content-Length: (\d+)", head)
            body = self.answers.read(int(length[1])).decode() if length else ""
            if head.startswith("RTSP/1.0 200"):
                return head + body
            if challenge := re.search(r"WWW-Authenticate: (.*)", head):
                self.challenge = challenge[1]
        raise OSError(f"{method}: {head}")


class Group:
    def __init__(self, spec, factory):
        self.spec, self.url, self.session = spec, None, None
        self.lock = threading.Lock()
        factory.connect("media-configure", self.assign_ports)

    def assign_ports(self, _factory, media):
        """From one pool, the tracks would swap their ports between runs."""
        for track in range(media.n_streams()):
            pool, port = GstRtspServer.RTSPAddressPool(), PORT + 2 * track
            pool.add_range(self.spec.multicast, self.spec.multicast, port, port + 1, 1)
            media.get_stream(track).set_address_pool(pool)

    def configuration(self):
        return (
            f"<tt:Multicast><tt:Address><tt:Type>IPv4</tt:Type><tt:IPv4Address>{self.spec.multicast}</tt:IPv4Address>"
            f"</tt:Address><tt:Port>{PORT}</tt:Port><tt:TTL>1</tt:TTL></tt:Multicast>"
        )

    def set_sending(self, sends):
        with self.lock:
            if sends and not self.session:
                self.session = OwnSession(self.spec, self.url)
            elif self.session and not sends:
                self.session.ended.set()
                self.session = None
