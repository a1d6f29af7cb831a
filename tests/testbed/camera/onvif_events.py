"""The PullPoint of a simulated camera.  See README.md beside this file."""

import json
import re
import socket
import threading
import time

EVENTS, PULL = "onvif/event_service", "onvif/pull"
# Far less than is asked for, so that a short test sees renewals.
GRANTED_S = 6
NAMESPACE = "urn:holdfast:test-bed"
# Behind an address translation cameras tell addresses that nobody else can reach. This one is ours, and refuses.
DEAF = socket.socket()
DEAF.bind(("127.0.0.2", 0))
ELSEWHERE = f"127.0.0.2:{DEAF.getsockname()[1]}"


class Refused(Exception):
    pass


class HangUp(Exception):
    """The connection is closed without an answer."""


def stamp(seconds):
    return time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(seconds))


def notification(event, operation, now):
    def items(name):
        return "".join(f'<tt:SimpleItem Name="{key}" Value="{value}"/>' for key, value in event.get(name, {}).items())

    return (
        f"<NotificationMessage><Topic>{event['topic']}</Topic><Message>"
        f'<tt:Message UtcTime="{stamp(now)}" PropertyOperation="{operation}">'
        f"<tt:Source>{items('source')}</tt:Source><tt:Data>{items('data')}</tt:Data>"
        "</tt:Message></Message></NotificationMessage>"
    )


class Subscription:
    def __init__(self, waiting, read):
        self.waiting, self.read, self.host = waiting, read, None
        self.ends = time.monotonic() + GRANTED_S


class PullPoints:
    """One camera's.  `open_port` gives the address of a further server for it."""

    def __init__(self, spec, script, now, open_port):
        self.spec, self.script, self.now, self.open_port = spec, script, now, open_port
        self.lock = threading.Lock()
        self.subscriptions = []

    def events(self):
        try:
            with open(self.script, encoding="utf-8") as file:
                return [json.loads(line) for line in file if line.endswith("\n")]
        except FileNotFoundError:
            return []

    def times(self):
        now = self.now()
        return f"<CurrentTime>{stamp(now)}</CurrentTime><TerminationTime>{stamp(now + GRANTED_S)}</TerminationTime>"

    def answer(self, asked, host, path, body):
        """The content of the response, or None if the request is about something else."""
        if asked == "GetCapabilities" and ">Events<" in body:
            return f"<tt:Events><tt:XAddr>http://{ELSEWHERE}/{self.spec.name}/{EVENTS}</tt:XAddr></tt:Events>"
        if asked == "CreatePullPointSubscription" and path.endswith(EVENTS):
            return self.create()
        if asked in ("PullMessages", "Renew", "Unsubscribe") and path.endswith(PULL):
            return self.manage(asked, host, body)
        return self.channels(asked, body) if self.spec.onvif_events == "nvr" else None

    def create(self):
        events = self.events()
        states = {(event["topic"], str(event.get("source"))): event for event in events if "topic" in event}
        subscription = Subscription([notification(e, "Initialized", self.now()) for e in states.values()], len(events))
        subscription.host = self.open_port() if self.spec.onvif_events in ("port", "closing") else None
        address = subscription.host or ELSEWHERE
        if self.spec.onvif_events == "closing":
            address += address[address.rindex(":") :]
        with self.lock:
            self.subscriptions.append(subscription)
            number = len(self.subscriptions) - 1
        return (
            f'<SubscriptionReference xmlns:own="{NAMESPACE}">'
            f"<Address>http://{address}/{self.spec.name}/{PULL}</Address>"
            f"<ReferenceParameters><own:Id>{number}</own:Id></ReferenceParameters></SubscriptionReference>"
            + self.times()
        )

    def manage(self, asked, host, body):
        named = re.search(rf'<Id xmlns="{NAMESPACE}"[^>]*>(\d+)<', body)
        subscription = self.subscriptions[int(named[1])] if named and int(named[1]) < len(self.subscriptions) else None
        if not subscription or subscription.ends < time.monotonic() or subscription.host not in (None, host):
            raise Refused("no such subscription")
        if asked == "Unsubscribe":
            subscription.ends = 0
            return ""
        if asked == "Renew" and subscription.host:
            raise Refused("not implemented")
        if asked == "Renew" or subscription.host:
            subscription.ends = time.monotonic() + GRANTED_S
        return self.pull(subscription, body) if asked == "PullMessages" else self.times()

    def pull(self, subscription, body):
        until = time.monotonic() + int(re.search(r"<Timeout>PT(\d+)S<", body)[1])
        while not subscription.waiting and time.monotonic() < until:
            time.sleep(0.05)
            new = self.events()[subscription.read :]
            subscription.read += len(new)
            if any("topic" not in event for event in new):
                subscription.ends = 0
                raise Refused("no such subscription")
            subscription.waiting = [notification(event, "Changed", self.now()) for event in new]
        if not subscription.waiting and self.spec.onvif_events == "closing":
            raise HangUp
        messages, subscription.waiting = subscription.waiting, []
        return self.times() + "".join(messages)

    @staticmethod
    def channels(asked, body):
        if asked == "GetProfiles":
            return "".join(
                f'<Profiles token="{token}"><VideoSourceConfiguration token="config_{number}">'
                f"<SourceToken>source_{number}</SourceToken></VideoSourceConfiguration></Profiles>"
                for number, token in ((1, "other"), (2, "profile_1"))
            )
        return f"<Uri>rtsp://{ELSEWHERE}/other</Uri>" if asked == "GetStreamUri" and ">other<" in body else None
