"""The publisher and the consumer of `make live-queues`. They run on Debian's Python, which has python3-pika.

client.py declare PORT QUEUE...
client.py publish PORT SCHEDULE     # a JSON list of [time, queue, number, seconds of work]
client.py consume PORT QUEUE PREFETCH LOG    # appends each message's number and the time at which its work began
"""

import json
import signal
import sys
import threading
import time
from pathlib import Path

import pika


def declare(channel, *queues):
    for queue in queues:
        channel.queue_declare(queue, durable=True)


def publish(channel, schedule):
    for due, queue, number, seconds in json.loads(Path(schedule).read_text()):
        time.sleep(max(0, due - time.time()))
        channel.basic_publish("", queue, f"{number} {seconds}")
    signal.pause()  # The broker's counters of published messages end with the channel.


def consume(channel, queue, prefetch, log_path):
    """Work on one message at a time. After SIGTERM, finish it; the broker takes back the prefetched ones."""
    stopping = threading.Event()
    signal.signal(signal.SIGTERM, lambda *_: stopping.set())
    channel.basic_qos(prefetch_count=int(prefetch))
    with Path(log_path).open("a", buffering=1) as log:
        for delivery, _, body in channel.consume(queue, inactivity_timeout=1):
            if stopping.is_set():
                return
            if delivery is not None:
                number, seconds = body.decode().split()
                log.write(f"{number} {time.time():.3f}\n")
                time.sleep(float(seconds))
                channel.basic_ack(delivery.delivery_tag)


if __name__ == "__main__":
    role, port, *arguments = sys.argv[1:]
    with pika.BlockingConnection(pika.ConnectionParameters("127.0.0.1", int(port), heartbeat=0)) as connection:
        {"declare": declare, "publish": publish, "consume": consume}[role](connection.channel(), *arguments)
