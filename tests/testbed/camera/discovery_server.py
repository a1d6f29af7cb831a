"""Answers WS-Discovery probes for the cameras that speak ONVIF.  See README.md beside this file."""

import socket
import threading
import uuid
from xml.etree import ElementTree

GROUP, PORT = "239.255.255.250", 3702
ADDRESSING = "http://schemas.xmlsoap.org/ws/2004/08/addressing"
DISCOVERY = "http://schemas.xmlsoap.org/ws/2005/04/discovery"


def probe_id(datagram):
    """The MessageID of a well-formed probe for cameras, or None."""
    try:
        root = ElementTree.fromstring(datagram)
    except ElementTree.ParseError:
        return None
    types = root.findtext(f".//{{{DISCOVERY}}}Probe/{{{DISCOVERY}}}Types", "")
    is_probe = root.findtext(f".//{{{ADDRESSING}}}Action") == DISCOVERY + "/Probe"
    if is_probe and types.endswith(":NetworkVideoTransmitter"):
        return root.findtext(f".//{{{ADDRESSING}}}MessageID")
    return None


def probe_match(probe, name, url):
    return (
        '<?xml version="1.0" encoding="UTF-8"?><e:Envelope xmlns:e="http://www.w3.org/2003/05/soap-envelope" '
        f'xmlns:wsa="{ADDRESSING}" xmlns:d="{DISCOVERY}" xmlns:dn="http://www.onvif.org/ver10/network/wsdl">'
        f"<e:Header><wsa:MessageID>{uuid.uuid4().urn}</wsa:MessageID><wsa:RelatesTo>{probe}</wsa:RelatesTo>"
        f"<wsa:Action>{DISCOVERY}/ProbeMatches</wsa:Action></e:Header><e:Body><d:ProbeMatches><d:ProbeMatch>"
        f"<wsa:EndpointReference><wsa:Address>{uuid.uuid5(uuid.NAMESPACE_URL, url).urn}</wsa:Address>"
        "</wsa:EndpointReference><d:Types>dn:NetworkVideoTransmitter</d:Types>"
        f"<d:Scopes>onvif://www.onvif.org/name/{name} onvif://www.onvif.org/hardware/Test%20Bed</d:Scopes>"
        f"<d:XAddrs>{url}</d:XAddrs><d:MetadataVersion>1</d:MetadataVersion>"
        "</d:ProbeMatch></d:ProbeMatches></e:Body></e:Envelope>"
    ).encode()


def start(address, urls):
    """Listens on the interface that has `address`. `urls` are the device services, by camera."""
    listener = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    listener.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    listener.bind((GROUP, PORT))
    membership = socket.inet_aton(GROUP) + socket.inet_aton(address)
    listener.setsockopt(socket.IPPROTO_IP, socket.IP_ADD_MEMBERSHIP, membership)
    sender = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    sender.bind((address, 0))

    def serve():
        while True:
            datagram, client = listener.recvfrom(65535)
            if probe := probe_id(datagram):
                for name, url in urls.items():
                    sender.sendto(probe_match(probe, name, url), client)

    threading.Thread(target=serve, daemon=True).start()
