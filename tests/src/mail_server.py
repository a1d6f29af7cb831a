"""An SMTP server that insists on TLS and a login, and appends each mail to a file as a line of JSON."""

import argparse
import asyncio
import email
import email.policy
import json
import ssl
import time
from pathlib import Path

from aiosmtpd.smtp import SMTP, AuthResult, Envelope, LoginPassword, Session


def scripted(folder: Path, stage: str) -> str | None:
    """The reply that the test wants at this stage."""
    replies: dict[str, str] = json.loads((folder / "replies.json").read_text())
    return replies.get(stage)


class Connection(SMTP):
    folder: Path

    async def push(self, status: str) -> None:
        if isinstance(status, str) and status.startswith(f"220 {self.hostname}"):
            status = scripted(self.folder, "greeting") or status
        if status != "hang up":
            await super().push(status)
        elif self.transport:
            self.transport.close()

    async def obey(self, command: str, arg: str) -> None:
        reply = scripted(self.folder, command)
        await (self.push(reply) if reply else getattr(super(), f"smtp_{command}")(arg))

    async def smtp_STARTTLS(self, arg: str) -> None:
        await self.obey("STARTTLS", arg)

    async def smtp_AUTH(self, arg: str) -> None:
        with (self.folder / "logins").open("a") as file:
            file.write("\n")
        await self.obey("AUTH", arg)

    async def smtp_MAIL(self, arg: str) -> None:
        await self.obey("MAIL", arg)

    async def smtp_DATA(self, arg: str) -> None:
        await self.obey("DATA", arg)

    async def smtp_QUIT(self, arg: str) -> None:
        await self.obey("QUIT", arg)


class Inbox:
    def __init__(self, folder: Path) -> None:
        self.folder = folder

    async def handle_RCPT(
        self, server: SMTP, session: Session, envelope: Envelope, address: str, options: list[str]
    ) -> str:
        if reply := scripted(self.folder, f"RCPT {address}"):
            return reply
        if address.startswith("gone@"):
            return "550 5.1.1 no such mailbox"
        envelope.rcpt_tos.append(address)
        return "250 OK"

    async def handle_DATA(self, server: SMTP, session: Session, envelope: Envelope) -> str:
        if reply := scripted(self.folder, "end"):
            return reply
        mail = email.message_from_bytes(envelope.original_content or b"", policy=email.policy.default)

        def body(kind: str) -> str:
            part = mail.get_body((kind,))
            return str(part.get_content()) if part else ""

        line = {
            "at_us": time.time_ns() // 1000,
            "to": envelope.rcpt_tos,
            "id": str(mail["Message-ID"]),
            "subject": str(mail["Subject"]),
            "text": body("plain"),
            "html": body("html"),
            "attachments": {
                part.get_filename(): part.get_payload(decode=True).decode(errors="replace")
                for part in mail.iter_attachments()
            },
        }
        with (self.folder / "inbox.jsonl").open("a") as file:
            file.write(json.dumps(line) + "\n")
        for address in envelope.rcpt_tos:
            while (delay := scripted(self.folder, f"confirm {address}")) == "hold":
                await asyncio.sleep(0.05)
            await asyncio.sleep(float(delay or 0))
        return "250 OK"


async def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--address", required=True)
    parser.add_argument("--port", type=int, required=True, help="0 takes any free port")
    parser.add_argument("--dir", type=Path, required=True, help="has certificate.pem, key.pem and password")
    parser.add_argument("--username", required=True)
    parser.add_argument("--tls", choices=("starttls", "implicit"), required=True)
    args = parser.parse_args()
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(args.dir / "certificate.pem", args.dir / "key.pem")
    known = LoginPassword(args.username.encode(), (args.dir / "password").read_bytes())
    is_implicit = args.tls == "implicit"

    def authenticate(server: SMTP, session: Session, envelope: Envelope, mechanism: str, login: object) -> AuthResult:
        return AuthResult(success=login == known, handled=False)

    Connection.folder = args.dir

    def connection() -> SMTP:
        return Connection(
            Inbox(args.dir),
            hostname="mail.test",
            tls_context=None if is_implicit else tls,
            require_starttls=not is_implicit,
            # aiosmtpd knows only of the TLS that it has started itself.
            auth_require_tls=not is_implicit,
            auth_required=True,
            authenticator=authenticate,
        )

    loop = asyncio.get_running_loop()
    server = await loop.create_server(connection, args.address, args.port, ssl=tls if is_implicit else None)
    print("listening on port", server.sockets[0].getsockname()[1], flush=True)
    await server.serve_forever()


if __name__ == "__main__":
    asyncio.run(main())
