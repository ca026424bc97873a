"""Prints the ServiceReport and ServicesReply frames on the loopback device, each as a name and hexadecimal bytes.

record.sh runs it in its network namespace, which has only the recorded cluster. A relay would miss frames, because
clients connect to the addresses in the topology. These frames are small, so no segment ends within one.
"""

import socket

NAMES = {0x8C: "report", 0x8F: "reply"}
IPV4, HEADER_BYTES, TYPE_AT = 0x0800, 20, 8

with socket.socket(socket.AF_PACKET, socket.SOCK_DGRAM) as device:
    device.bind(("lo", IPV4))
    print("# The frames that the kvctl and the nodes of this release have sent, in their order.", flush=True)
    while True:
        packet = device.recv(1 << 17)
        if packet[9] != socket.IPPROTO_TCP:
            continue
        segment = packet[(packet[0] & 15) * 4:]
        rest = segment[(segment[12] >> 4) * 4:]
        # TLS between the nodes has no plausible length in this place.
        while HEADER_BYTES <= (size := 4 + int.from_bytes(rest[:4], "little")) <= len(rest):
            frame, rest = rest[:size], rest[size:]
            if frame[TYPE_AT] in NAMES:
                print(NAMES[frame[TYPE_AT]], frame.hex(), flush=True)
