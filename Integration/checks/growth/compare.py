"""Measures each input at two sizes, and prints one line for each."""

import argparse
import asyncio
import functools
import itertools
import re
import subprocess
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

import node as nodes
from bodies import PROTOCOLS, TRANSFERS, Body, Peers, Transfer, client
from framing import HEADS, MESSAGES, RawPeers

KIB = 1024
FACTOR = 10
# The smaller size of a body, and of each piece.
WHOLE, PIECES = Body(200_000), Body(102_400, 2048)
# Scheduling decides how much a node reads at once, so a measurement may be repeated. A cost that grows too fast fails each time.
ATTEMPTS = 3


@dataclass
class Input:
    name: str
    # Takes the factor by which to enlarge the input, and returns the cost.
    measure: Callable
    # The bytes that the larger input may make the node hold and keep beyond the smaller one.
    may_hold: int
    may_keep: int = 512 * KIB

    def faults(self, small, large):
        """A cost that is quadratic grows a hundredfold."""
        limits = {
            "allocated": 3 * FACTOR * small.allocated // 2 + 4 * self.may_hold,
            "held": small.held + self.may_hold,
            "kept": max(0, small.kept) + self.may_keep,
        }
        return [f"{kind} over {limit >> 10} KiB" for kind, limit in limits.items() if getattr(large, kind) > limit]


async def measure_transfer(peers, protocol, transfer, body, heads, factor):
    async def run():
        async with client(protocol) as stream:
            await peers.run(stream, transfer, Body(body.size * factor, body.piece), *heads(factor))
            await peers.node.drained()

    try:
        return await peers.node.measure(run())
    finally:
        peers.cancel()


async def measure_message(peers, message, pieces, factor):
    return await peers.node.measure(peers.run(message(factor), pieces * factor or 1))


def inputs(peers, raw_peers):
    for transfer, protocol, body in itertools.product(TRANSFERS, PROTOCOLS, (WHOLE, PIECES)):
        body = Body(body.size // transfer.divisor, body.piece and body.piece // transfer.divisor)
        # A buffer doubles when it grows, and exists twice meanwhile. Flow control lets a sender get ahead of a receiver.
        copy, ahead = 4 * FACTOR * body.size, 512 * KIB if body.piece else 1024 * KIB
        yield Input(
            f"{transfer.name}, {protocol}, {'in pieces' if body.piece else 'whole'}",
            functools.partial(measure_transfer, peers, protocol, transfer, body, lambda _: ()),
            ahead + copy * transfer.holds,
            512 * KIB + copy * transfer.keeps,
        )
    for (name, heads), protocol in itertools.product(HEADS.items(), PROTOCOLS):
        measure = functools.partial(measure_transfer, peers, protocol, Transfer(name, "/h1", "backend"), Body(), heads)
        yield Input(f"{name}, {protocol}", measure, 512 * KIB)
    for (name, message), pieces in itertools.product(MESSAGES.items(), (0, 100)):
        measure = functools.partial(measure_message, raw_peers, message, pieces)
        yield Input(f"{name}, {'in pieces' if pieces else 'whole'}", measure, 256 * KIB if pieces else 1024 * KIB)


async def check(item, is_verbose):
    for _ in range(ATTEMPTS):
        async with asyncio.timeout(120):
            small, large = await item.measure(1), await item.measure(FACTOR)
        faults, figures = item.faults(small, large), f"{small}; at ten times the size {large}"
        if not faults:
            return f"ok {item.name}" + (f": {figures}" if is_verbose else "")
    return f"FAILED {item.name}: {', '.join(faults)}: {figures}"


async def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program")
    parser.add_argument("directory", type=Path)
    parser.add_argument("names", nargs="?", default="")
    parser.add_argument("--verbose", action="store_true")
    options = parser.parse_intermixed_args()
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    # A sender that waits for a delayed acknowledgment would merge pieces.
    subprocess.run("ip route change local 127.0.0.1 dev lo table local quickack 1".split(), check=True)
    async with nodes.running(options.program, options.directory) as node:
        peers, raw_peers = Peers(node), RawPeers(node)
        await peers.listen()
        await raw_peers.listen()
        selected = [item for item in inputs(peers, raw_peers) if re.search(options.names, item.name)]
        assert selected, "no input has such a name"
        for item in selected:
            try:
                print(await check(item, options.verbose), flush=True)
            except (AssertionError, OSError) as error:
                print(f"FAILED {item.name}: {error!r}", flush=True)


if __name__ == "__main__":
    asyncio.run(main())
