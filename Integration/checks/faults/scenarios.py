"""Sequences of rounds in which hosts come and go. The cluster settles, and is checked, after each round."""

import random
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from typing import Any

from cluster import Cluster, Node
from faults import CHANGES, FAULTS, Impact, calm, drain_writer, toggle_ban, toggle_drain
from hosts import depart, depart_during_rollout, disks_return, host_returns, join, old_release_joins, recreate
from rollouts import roll_out

# The quorum stays the same while the cluster grows and shrinks, so it must be a majority of the most hosts that run at once.
MAX_HOSTS, QUORUM = 5, 3
# More than a history holds.
MANY_ROLLOUTS = 11

Event = Callable[[Cluster, Node, dict[str, str]], None]
# These events make every kind of state differ from that on an empty or earlier disk.
CHANGE_EVERYTHING: list[Event] = [toggle_drain, toggle_ban, drain_writer, roll_out]


@dataclass
class Plan:
    """A round: a fault with its keyword arguments, and the events during the fault."""

    fault: Callable[..., Iterator[Impact]]
    arguments: dict[str, Any] = field(default_factory=dict)
    # The events of a round that only prepares another, and ends at once. None draws the events and a duration.
    events: list[Event] | None = None
    # The changes from which events are drawn.
    changes: list[Event] = field(default_factory=lambda: [*CHANGES, roll_out])


Rounds = Iterator[Plan]


def flip(rng: random.Random) -> bool:
    return rng.random() < 0.5


def resize(cluster: Cluster, rng: random.Random, least: int, most: int) -> Rounds:
    """Keeps the member of the previous release, which may thus become the only source of the state."""
    if (surplus := len(cluster.nodes) - most) > 0:
        nodes = rng.sample([node for node in cluster.nodes if not node.is_old], surplus)
        yield Plan(depart, {"nodes": nodes, "is_graceful": True}, [])
    if (missing := least - len(cluster.nodes)) > 0:
        yield Plan(join, {"count": missing}, [])


def burst(cluster: Cluster, rng: random.Random, is_busy: bool = False) -> Rounds:
    count = rng.choice([2, 3, 3])
    yield from resize(cluster, rng, 1, MAX_HOSTS - count)
    yield Plan(join, {"count": count, "is_busy": is_busy})


def burst_while_busy(cluster: Cluster, rng: random.Random) -> Rounds:
    yield from burst(cluster, rng, is_busy=True)


def scale_in_during_rollout(cluster: Cluster, rng: random.Random) -> Rounds:
    yield from resize(cluster, rng, 3, MAX_HOSTS)
    yield Plan(depart_during_rollout, {"after_updates": rng.choice([1, 2, 2]), "is_graceful": True})


def loss_during_rollout(cluster: Cluster, rng: random.Random) -> Rounds:
    yield from resize(cluster, rng, 4, MAX_HOSTS)
    yield Plan(depart_during_rollout, {"after_updates": rng.choice([1, 2, 2]), "is_graceful": False})


def short_absence(cluster: Cluster, rng: random.Random) -> Rounds:
    yield from resize(cluster, rng, 2, MAX_HOSTS)
    absent = rng.sample(cluster.nodes, rng.randint(1, min(2, len(cluster.nodes) - 1)))
    yield Plan(depart, {"nodes": absent, "is_graceful": flip(rng)})
    yield Plan(calm, events=CHANGE_EVERYTHING)
    yield Plan(disks_return, {"nodes": absent, "keeps_names": flip(rng)})


def long_absence(cluster: Cluster, rng: random.Random) -> Rounds:
    """The returning disks have no rollout and no host in common with the cluster's history, and may outnumber its hosts."""
    yield from resize(cluster, rng, 1, MAX_HOSTS - 1)
    former = list(cluster.nodes)
    yield Plan(join, {"count": 1}, [])
    yield Plan(depart, {"nodes": former, "is_graceful": flip(rng)}, [])
    if any(node.is_old for node in former) and flip(rng):
        yield Plan(old_release_joins, events=[])
    yield Plan(calm, events=CHANGE_EVERYTHING + [roll_out] * (MANY_ROLLOUTS - 1))
    absent = rng.sample(former, rng.randint(1, len(former)))
    yield Plan(disks_return, {"nodes": absent, "keeps_names": flip(rng)})


def new_name(cluster: Cluster, rng: random.Random) -> Rounds:
    yield from resize(cluster, rng, 2, MAX_HOSTS)
    yield Plan(recreate, {"nodes": [rng.choice(cluster.nodes)]})


def new_names_for_all(cluster: Cluster, rng: random.Random) -> Rounds:
    yield from resize(cluster, rng, 2, MAX_HOSTS)
    yield Plan(recreate, {"nodes": list(cluster.nodes)})


def other_fault(cluster: Cluster, rng: random.Random) -> Rounds:
    """Draws no rollout, whose outcome would be open during such a fault."""
    yield from resize(cluster, rng, 3, MAX_HOSTS)
    yield Plan(rng.choice(FAULTS), changes=CHANGES)


SCENARIOS: list[Callable[[Cluster, random.Random], Rounds]] = [burst_while_busy, long_absence, new_names_for_all, scale_in_during_rollout]
SCENARIOS += [short_absence, burst, loss_during_rollout, new_name]


def changing_hosts(cluster: Cluster, rng: random.Random, first: int, is_mixed: bool) -> Rounds:
    """Runs the scenario with the index `first`, and a drawn one. Each begins with an old member if the cluster is mixed."""
    yield Plan(calm, events=CHANGE_EVERYTHING)
    for scenario in SCENARIOS[first % len(SCENARIOS)], rng.choice([*SCENARIOS, other_fault, other_fault]):
        if is_mixed and not any(node.is_old for node in cluster.nodes):
            yield from resize(cluster, rng, 1, MAX_HOSTS - 1)
            yield Plan(old_release_joins, events=[])
        yield from scenario(cluster, rng)


def returning_seed_host(cluster: Cluster, rng: random.Random) -> Rounds:
    """The only seed host misses changes twice, with a drawn fault in between. No seed leads its instances to the other hosts."""

    def absence(loss_percent: int) -> Rounds:
        nodes = cluster.instances(cluster.lan.hosts[0])
        yield Plan(depart, {"nodes": nodes, "is_graceful": flip(rng)}, [toggle_drain, toggle_ban, drain_writer])
        yield Plan(host_returns, {"nodes": nodes, "loss_percent": loss_percent}, changes=CHANGES)

    yield from absence(loss_percent=0)
    yield Plan(rng.choice(FAULTS), changes=CHANGES)
    yield from absence(loss_percent=5)
