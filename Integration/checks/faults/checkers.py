"""The manual's promises. Each checker returns the violations that it finds, or a false value."""

import itertools
import time
from collections import Counter
from dataclasses import dataclass

from cluster import MAX_CONNECTIONS, OFFENDER, VISITOR
from faults import Impact

# Checkers of one node's state, which must hold soon after a fault has ended. `pools` is the node's report.


def all_members_are_alive(cluster, node, pools):
    alive = {member["name"] for member in node.call("/v1/members")["members"] if member["state"] == "alive"}
    return alive ^ {member.name for member in cluster.nodes}


def backends_are_healthy(cluster, node, pools):
    return [(name, b["name"], b["state"]) for name, pool in pools.items() for b in pool["backends"] if b["state"] not in ("up", "draining")]


def nodes_agree_on_the_writer(cluster, node, pools):
    writers = cluster.writers()
    reports = {name: pools[name].get("active", {}) for name in node.database_pools}
    return {name: r for name, r in reports.items() if r.get("backend", "") != writers[name] or r["switching"] or r["disagreements"]}


def clients_can_write(cluster, node, pools):
    sessions = [s for s in cluster.clients.sessions if s.node is node and not s.lost_at and s.last > time.monotonic() - 1]
    return set(node.database_pools) - {session.pool for session in sessions}


def limits_are_exact(cluster, node, pools):
    return pools["limited"]["limit_mode"] != "exact" and pools["limited"]["limit_mode_reason"]


def overrides_are_kept(cluster, node, pools):
    def value(pool, name, key):
        (backend,) = (backend for backend in pools[pool]["backends"] if backend["name"] == name)
        return backend["state"] == "draining" if key == "drain" else backend[key]

    return [key for key, expected in cluster.overrides.items() if key[0] in pools and value(*key) != expected]


def bans_are_kept(cluster, node, pools):
    status = cluster.clients.post(node, "web", source=OFFENDER)
    return (status in (None, 403)) != cluster.is_banned and f"status {status}"


def an_idle_client_is_admitted(cluster, node, pools):
    status = cluster.clients.post(node, "web", source=VISITOR)
    return status != 200 and f"status {status}"


def missed_purges_arrive(cluster, node, pools):
    latest = {purge.page: purge for purge in cluster.purges}
    return [purge for purge in latest.values() if cluster.clients.read(node, purge.page) < purge.started_at]


STATE = [all_members_are_alive, backends_are_healthy, nodes_agree_on_the_writer, clients_can_write, limits_are_exact]
STATE += [overrides_are_kept, bans_are_kept, an_idle_client_is_admitted, missed_purges_arrive]


# Checkers of one node's state after all clients have left.


def nothing_is_in_flight(cluster, node, pools):
    return [(name, b["name"], b["in_flight"]) for name, pool in pools.items() for b in pool["backends"] if any(b["in_flight"].values())]


def no_descriptors_leak(cluster, node, pools):
    return (count := node.descriptor_count()) > 60 and count


def purges_are_confirmed(cluster, node, pools):
    return not node.is_old and node.call("/v1/purge", "POST", {"tags": ["unused"]})["not_reached"]


IDLE = [nothing_is_in_flight, no_descriptors_leak, purges_are_confirmed]


# Checkers of what happened during a round.


@dataclass
class Round:
    started_at: float
    # The active backends at the start, by pool.
    writers: dict
    impact: Impact
    # Whether a writer failed or was drained.
    has_switch: bool


def overlaps(cluster, round, pool):
    """Returns the sessions that wrote while one on another server was open. Slow clients can hide an overlap, but not invent one."""
    sessions = [s for s in cluster.clients.sessions if s.pool == pool and s.last > round.started_at]
    return [(a, b) for a, b in itertools.permutations(sessions, 2) if a.server != b.server and a.first < b.last and b.first < a.last][:1]


def a_connected_cluster_has_one_writer(cluster, round):
    is_excused = round.impact.is_partition and round.has_switch or round.impact.invites_failover
    return not is_excused and overlaps(cluster, round, "db")


def a_quorum_always_has_one_writer(cluster, round):
    return overlaps(cluster, round, "quorum")


def a_healthy_writer_keeps_its_sessions(cluster, round):
    if round.has_switch:
        return None
    pools = set(round.writers)
    moved = {pool: name for pool, name in cluster.writers().items() if pool in pools and name != round.writers[pool]}
    spared = [node for node in cluster.nodes if node.host not in round.impact.hosts]
    if len({node.host for node in spared}) < cluster.quorum:
        pools.remove("quorum")
    return moved or [s for s in cluster.clients.sessions if s.pool in pools and s.node in spared and (s.lost_at or 0) > round.started_at]


def max_connections_holds(cluster, round):
    peak = cluster.servers["x"].peak
    return round.impact.keeps_limit and peak > MAX_CONNECTIONS and peak


def responses_match_requests(cluster, round):
    return cluster.clients.wrong_responses[:3]


def no_post_runs_twice(cluster, round):
    return [path for path, count in Counter(path for server in cluster.servers.values() for path in server.paths).items() if count > 1]


def confirmed_purges_hold(cluster, round):
    """Only the members that a purge names may still serve the page."""
    return [
        (purge, read)
        for purge, read in itertools.product(cluster.purges, cluster.clients.reads)
        if read.page == purge.page and read.started_at > purge.ended_at and read.fetched_at < purge.started_at
        if not {read.node.name, "cluster.join"} & set(purge.not_reached)
    ][:1]


def no_node_crashes(cluster, round):
    return [(node, node.bad_exits, node.process.poll()) for node in cluster.nodes if node.bad_exits or node.process.poll() is not None]


HISTORY = [a_connected_cluster_has_one_writer, a_quorum_always_has_one_writer, a_healthy_writer_keeps_its_sessions]
HISTORY += [max_connections_holds, responses_match_requests, no_post_runs_twice, confirmed_purges_hold, no_node_crashes]
