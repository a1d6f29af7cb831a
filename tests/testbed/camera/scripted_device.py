#!/usr/bin/python3
"""A camera or NVR with few connections, slow answers and a lock-out. Its frames are numbered bytes, not pictures.

    scripted_device.py ADDRESS

It prints its port. Each line on its input is a JSON object with changes of `Settings`, and is answered with a line
that says what the device has seen. It ends with its input. Every path is a channel, and the user is `viewer`.
"""

import asyncio
import base64
import contextlib
import dataclasses
import hashlib
import json
import re
import secrets
import struct
import sys

PARAMETER_SETS = [base64.b64decode("Z0LAHtkDxWhAAAADAEAAAAwDxYuS"), base64.b64decode("aMuMsg==")]
DESCRIPTION = (
    "v=0\r\no=- 1 1 IN IP4 0.0.0.0\r\ns=nvr\r\nm=video 0 RTP/AVP 96\r\na=rtpmap:96 H264/90000\r\na=control:video\r\n"
)
FPS = 5
HANG_UP = 0


@dataclasses.dataclass
class Settings:
    password: str = "right"
    # The status for a wrong password.
    wrong_status: int = 401
    # After so many wrong logins in a row, it refuses the right password too.
    locks_after: int = 1000
    # Whether each refusal brings a new nonce.
    changes_nonce: bool = False
    # The status for each path that the user may not watch.
    forbidden: dict[str, int] = dataclasses.field(default_factory=dict)
    # It hangs up on further connections.
    connections: int = 1000
    sessions: int = 1000
    # The status for a further SETUP; 0 hangs up.
    full_status: int = 453
    # For so many seconds, it keeps the session and the connection of a client that has left without TEARDOWN.
    stale_s: float = 0
    session_timeout_s: int = 60
    # The seconds that each method takes once the login is accepted. FRAME is the time until the first frame.
    delays_s: dict[str, float] = dataclasses.field(default_factory=dict)
    answers_probes: bool = True
    # While it is off, it has no connections.
    is_on: bool = True
    # It hangs up on this client until another one has connected.
    waits_for_other_than: str = ""


@dataclasses.dataclass
class Seen:
    wrong_logins: int = 0
    is_locked: bool = False
    is_waiting: bool = False
    # Requests for a session that it had no room for.
    refused_sessions: int = 0
    # Requests within sessions, whatever their login.
    keep_alives: int = 0
    # The most DESCRIBEs that it has worked on at once.
    most_at_once: int = 0
    # The client's address and the path of each session that plays.
    playing: list[str] = dataclasses.field(default_factory=list)
    # The client's address of each connection.
    clients: list[str] = dataclasses.field(default_factory=list)


def md5(*parts: str) -> str:
    return hashlib.md5(":".join(parts).encode()).hexdigest()


class Device:
    def __init__(self) -> None:
        self.settings = Settings()
        self.seen = Seen()
        self.connections: list[Connection] = []
        self.describing = 0
        self.failures = 0

    async def accept(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with contextlib.closing(writer):
            is_welcome = writer.get_extra_info("peername")[0] != self.settings.waits_for_other_than
            if self.settings.is_on and is_welcome and len(self.connections) < self.settings.connections:
                self.settings.waits_for_other_than = ""
                connection = Connection(self, reader, writer)
                self.connections.append(connection)
                await asyncio.wait([connection.serving])
                self.connections.remove(connection)

    def count_login(self, is_right: bool) -> bool:
        """Returns whether the login is accepted."""
        self.seen.wrong_logins += not is_right
        self.failures = 0 if is_right else self.failures + 1
        self.seen.is_locked |= self.failures >= self.settings.locks_after
        return is_right and not self.seen.is_locked

    def change(self, line: bytes) -> str:
        self.settings = dataclasses.replace(self.settings, **json.loads(line))
        if not self.settings.is_on:
            for connection in self.connections:
                connection.serving.cancel()
        alive = [one for one in self.connections if self.settings.is_on]
        self.seen.playing = sorted(f"{one.client} {one.path}" for one in alive if one.is_playing)
        self.seen.clients = sorted(one.client for one in alive)
        self.seen.is_waiting = bool(self.settings.waits_for_other_than)
        return json.dumps(dataclasses.asdict(self.seen))


class Connection:
    def __init__(self, device: Device, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self.device = device
        self.reader = reader
        self.writer = writer
        self.client: str = writer.get_extra_info("peername")[0]
        self.nonce = secrets.token_hex(8)
        self.path = ""
        self.has_session = False
        self.is_playing = False
        self.serving = asyncio.create_task(self.serve())

    async def serve(self) -> None:
        sending = None
        try:
            with contextlib.suppress(OSError, ValueError, asyncio.IncompleteReadError):
                while await self.answer(await self.read()):
                    if self.is_playing and sending is None:
                        sending = asyncio.create_task(self.send_frames())
        finally:
            self.is_playing = False
            if sending:
                sending.cancel()
        if self.has_session:
            await asyncio.sleep(self.device.settings.stale_s)

    async def read(self) -> str:
        while (first := await self.reader.readexactly(1)) == b"$":
            await self.reader.readexactly(struct.unpack("!xH", await self.reader.readexactly(3))[0])
        return (first + await self.reader.readuntil(b"\r\n\r\n")).decode()

    async def answer(self, request: str) -> bool:
        """Returns whether the connection goes on."""
        method, url, version = request.split("\r\n")[0].split()
        if version != "RTSP/1.0":
            return False
        if method == "OPTIONS" and not self.has_session and not self.device.settings.answers_probes:
            return True
        self.device.seen.keep_alives += self.is_playing and method != "TEARDOWN"
        status, rest = self.check_login(method, request) or await self.carry_out(method, url)
        if status != HANG_UP:
            sequence = re.findall(r"CSeq: \d+", request)[0]
            self.writer.write(f"RTSP/1.0 {status} X\r\n{sequence}\r\n{rest}".encode())
        return status != HANG_UP and (method, status) != ("TEARDOWN", 200)

    def check_login(self, method: str, request: str) -> tuple[int, str] | None:
        """Returns the refusal, if there is one."""
        settings = self.device.settings
        given = dict(re.findall(r'(\w+)="([^"]*)"', request))
        right = md5(md5("viewer", "nvr", settings.password), self.nonce, md5(method, given.get("uri", "")))
        has_login = given.get("nonce") == self.nonce
        if method == "OPTIONS" or (has_login and self.device.count_login(given["response"] == right)):
            return None
        if settings.changes_nonce:
            self.nonce = secrets.token_hex(8)
        return self.refusal(settings.wrong_status if has_login else 401)

    def refusal(self, status: int) -> tuple[int, str]:
        return status, f'WWW-Authenticate: Digest realm="nvr", nonce="{self.nonce}"\r\n\r\n'

    async def carry_out(self, method: str, url: str) -> tuple[int, str]:
        """Returns the status, and all that follows the first headers."""
        device = self.device
        device.describing += method == "DESCRIBE"
        device.seen.most_at_once = max(device.seen.most_at_once, device.describing)
        try:
            await asyncio.sleep(device.settings.delays_s.get(method, 0))
        finally:
            device.describing -= method == "DESCRIBE"
        # A client that was hung up on repeats its SETUP on a new connection, which has seen no DESCRIBE.
        if method in ("DESCRIBE", "SETUP"):
            self.path = url.split("/")[3]
        if method == "DESCRIBE":
            if self.path in device.settings.forbidden:
                return self.refusal(device.settings.forbidden[self.path])
            return 200, f"Content-Base: {url}/\r\nContent-Length: {len(DESCRIPTION)}\r\n\r\n{DESCRIPTION}"
        if method == "SETUP" and sum(one.has_session for one in device.connections) >= device.settings.sessions:
            device.seen.refused_sessions += 1
            return device.settings.full_status, "\r\n"
        self.has_session = method == "SETUP" or (self.has_session and method != "TEARDOWN")
        self.is_playing |= method == "PLAY"
        session = f"Session: 1;timeout={device.settings.session_timeout_s}\r\n"
        return 200, f"{session}Public: DESCRIBE, SETUP, PLAY, GET_PARAMETER, TEARDOWN\r\n\r\n"

    async def send_frames(self) -> None:
        await asyncio.sleep(self.device.settings.delays_s.get("FRAME", 0))
        began = asyncio.get_running_loop().time()
        sequence = 0
        for number in range(1 << 30):
            is_key = number % FPS == 0
            picture = bytes([0x65 if is_key else 0x41, 0x88]) + f"frame {number} of {self.path}".encode()
            for unit in [*PARAMETER_SETS * is_key, picture]:
                sequence = (sequence + 1) % 65536
                head = struct.pack("!BBHII", 0x80, 96 | 0x80 * (unit is picture), sequence, number * 90000 // FPS, 1)
                self.writer.write(struct.pack("!cBH", b"$", 0, len(head + unit)) + head + unit)
            await asyncio.sleep(began + (number + 1) / FPS - asyncio.get_running_loop().time())


async def main() -> None:
    device = Device()
    server = await asyncio.start_server(device.accept, sys.argv[1], 0)
    print(server.sockets[0].getsockname()[1], flush=True)
    changes = asyncio.StreamReader()
    await asyncio.get_running_loop().connect_read_pipe(lambda: asyncio.StreamReaderProtocol(changes), sys.stdin)
    while line := await changes.readline():
        print(device.change(line), flush=True)


if __name__ == "__main__":
    asyncio.run(main())
