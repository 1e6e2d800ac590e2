"""Creates two TAP devices, and copies the packets between them with a delay: delay-line.py NAME NAME MILLISECONDS"""
import collections, fcntl, os, select, struct, sys, time

TUNSETIFF, IFF_TAP, IFF_NO_PI = 0x400454CA, 0x0002, 0x1000


def create(name):
    device = os.open("/dev/net/tun", os.O_RDWR | os.O_NONBLOCK)
    fcntl.ioctl(device, TUNSETIFF, struct.pack("16sH22x", name.encode(), IFF_TAP | IFF_NO_PI))
    return device


near, far, delay = create(sys.argv[1]), create(sys.argv[2]), float(sys.argv[3]) / 1000
queue = collections.deque()
print("ready", flush=True)
while True:
    timeout = max(0, queue[0][0] - time.monotonic()) if queue else None
    for device in select.select([near, far], [], [], timeout)[0]:
        try:
            while True:
                queue.append((time.monotonic() + delay, far if device == near else near, os.read(device, 2048)))
        except BlockingIOError:
            pass
    while queue and queue[0][0] <= time.monotonic():
        _, device, packet = queue.popleft()
        try:
            os.write(device, packet)
        except OSError:
            pass  # The device is not up yet.
