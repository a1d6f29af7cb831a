"""Offers the RTSP server's cameras over TLS, with a self-signed certificate."""

import asyncio
import contextlib
import socket
import ssl
import subprocess
import threading
from pathlib import Path


def start(address: str, port: int, rtsp_port: int, log_dir: str) -> int:
    """Returns the port. The certificate is made if `camera.pem` is missing."""
    pem = Path(log_dir) / "camera.pem"
    if not pem.exists():
        command = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=camera.invalid"
        made = subprocess.run([*command.split(), "-keyout", "-"], check=True, capture_output=True)
        pem.write_bytes(made.stdout)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.maximum_version = ssl.TLSVersion.TLSv1_2  # like most cameras
    context.load_cert_chain(pem)
    listener = socket.create_server((address, port))

    async def carry(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with contextlib.suppress(OSError), contextlib.closing(writer):
            while data := await reader.read(1 << 16):
                writer.write(data)
                await writer.drain()

    async def connect(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        from_server, to_server = await asyncio.open_connection(address, rtsp_port)
        await asyncio.gather(carry(reader, to_server), carry(from_server, writer))

    async def serve() -> None:
        await (await asyncio.start_server(connect, sock=listener, ssl=context)).serve_forever()

    threading.Thread(target=asyncio.run, args=(serve(),), daemon=True).start()
    return int(listener.getsockname()[1])
