"""The accuracy of packet faults by the lab's switch, and its throughput.

    python -m bench.lab [--without-root] [--rounds 5]      (make bench ONLY=lab)

The peer is a plain veth pair between two namespaces, measured alternately. Delays are one-way, by timestamps of
the same clock.
"""

import argparse
import os
import sys
from math import sqrt
from statistics import median, quantiles

from bench.network._lab_route import COUNT, FLOOD, SINK, SOURCE, STAMP, STAMPS, Route, cable, lab
from engine.lab import namespaces

MESSAGES, INTERVAL = 400, 0.01  # datagrams to measure a delay, and seconds between them
MAX_ERROR = 0.5  # ms
SENT = 20_000  # datagrams to measure a loss
Z_99 = 2.576  # standard deviations that contain 99 % of samples
SECONDS = 1.5  # of a bulk transfer


def delays(way: Route) -> list[float]:
    """The delay of each datagram in ms."""
    lines = way.measure(STAMPS, STAMP, receive=[MESSAGES], send=[MESSAGES, INTERVAL])
    return [int(line) / 1e6 for line in lines]


def latency(ours: Route, plain: Route) -> bool:
    good = True
    base = median(delays(plain))
    for asked in (5.0, 50.0):
        ours.disturb({"latency": asked / 1e3})
        measured = delays(ours)
        error, late = median(measured) - asked, quantiles(measured, n=100)[98] - asked
        good &= abs(error) <= MAX_ERROR
        print(
            f"delay of {asked:.0f} ms each way: ours {median(measured):.3f} ms, peer veth with nothing asked {base:.3f} ms, "
            f"ratio {median(measured) / asked:.3f} to what was asked (error p50 {error:+.3f}, p99 {late:+.3f} ms; "
            f"within {MAX_ERROR} ms: {'held' if abs(error) <= MAX_ERROR else 'NOT held'})"
        )
    ours.disturb({})
    return good


def loss(ours: Route, plain: Route) -> bool:
    good = True
    kept = int(plain.measure(COUNT, FLOOD, send=[SENT])[0])
    for asked in (0.01, 0.05, 0.3):
        ours.disturb({"loss": asked})
        lost = 1 - int(ours.measure(COUNT, FLOOD, send=[SENT])[0]) / SENT
        wide = Z_99 * sqrt(asked * (1 - asked) / SENT)
        held = abs(lost - asked) <= wide
        good &= held
        print(
            f"loss of {asked:.0%}: ours {lost:.2%}, peer veth with nothing asked {1 - kept / SENT:.2%}, "
            f"ratio {lost / asked:.3f} to what was asked (99 % of samples lie within {asked - wide:.2%} and "
            f"{asked + wide:.2%}: {'held' if held else 'NOT held'})"
        )
    ours.disturb({})
    return good


def bulk(way: Route) -> float:
    return float(way.measure(SINK, SOURCE, send=[SECONDS])[0])


def throughput(ours: Route, plain: Route, rounds: int) -> bool:
    free, delayed, peer = [], [], []
    for _ in range(rounds):
        peer.append(bulk(plain))
        free.append(bulk(ours))
        ours.disturb({"latency": 0.0001})
        delayed.append(bulk(ours))
        ours.disturb({})
    good = True
    for name, rates in (("undisturbed", free), ("each packet delayed by 0.1 ms", delayed)):
        ratio = median(rates) / median(peer)
        good &= ratio >= 0.5
        print(
            f"bulk, {name}: ours {median(rates):.2f} Gbit/s, peer veth {median(peer):.2f} Gbit/s, ratio {ratio:.2f} "
            f"(at least 0.5: {'held' if ratio >= 0.5 else 'NOT held'})"
        )
    return good


def main() -> int:
    parser = argparse.ArgumentParser(description=(__doc__ or "").splitlines()[0])
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument(
        "--without-root", action="store_true", help="in a user namespace, also where we are root"
    )
    arguments = parser.parse_args()
    root = os.geteuid() == 0 and not arguments.without_root
    if why := namespaces.why_not(root):
        raise SystemExit(why)
    if not root:
        namespaces.enter_new_user_namespace()
    print(f"lab, {'with' if root else 'without'} root, load {os.getloadavg()[0]:.1f}:", flush=True)
    with lab() as ours, cable() as plain:
        good = throughput(ours, plain, arguments.rounds)
        good &= latency(ours, plain)
        good &= loss(ours, plain)
    return 0 if good else 1


if __name__ == "__main__":
    sys.exit(main())
