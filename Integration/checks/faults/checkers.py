"""The manual's promises. Each checker returns the violations that it finds, or a false value."""

import itertools
import math
import time
from collections import Counter
from dataclasses import dataclass

from cluster import CLUSTER_PORTS, MAX_CONNECTIONS, Cluster, Node
from faults import Impact
from probes import Lifetime, Observation, SharedState, served_revision
from rollouts import Rollout
from traffic import OFFENDER, VISITOR

# Checkers of one node's state, which must hold soon after a fault has ended. `pools` is the node's report.


def all_members_are_alive(cluster, node, pools):
    alive = {member["name"] for member in node.get("/v1/members")["members"] if member["state"] == "alive"}
    return alive ^ {member.name for member in cluster.nodes}


def backends_are_healthy(cluster, node, pools):
    return [(name, b["name"], b["state"]) for name, pool in pools.items() for b in pool["backends"] if b["state"] not in ("up", "draining")]


def nodes_agree_on_the_writer(cluster, node, pools):
    writers = cluster.writers()
    reports = {name: pools[name].get("active", {}) for name in writers}
    return {name: r for name, r in reports.items() if r.get("backend", "") != writers[name] or r["switching"] or r["disagreements"]}


def clients_can_write(cluster, node, pools):
    sessions = [s for s in cluster.clients.sessions if s.node is node and not s.lost_at and s.last > time.monotonic() - 1]
    return set(cluster.writable_pools()) - {session.pool for session in sessions}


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


def the_committed_revision_is_served(cluster: Cluster, node: Node, pools: object) -> str | None:
    revision = served_revision(node)
    return f"{revision} instead of {cluster.revision}" if revision != cluster.revision else None


STATE = [all_members_are_alive, backends_are_healthy, nodes_agree_on_the_writer, clients_can_write, limits_are_exact]
STATE += [overrides_are_kept, bans_are_kept, an_idle_client_is_admitted, missed_purges_arrive, the_committed_revision_is_served]


# Checkers of one node's state after all clients have left.


def nothing_is_in_flight(cluster, node, pools):
    return [(name, b["name"], b["in_flight"]) for name, pool in pools.items() for b in pool["backends"] if any(b["in_flight"].values())]


def no_descriptors_leak(cluster, node, pools):
    kept = len(node.member_connections())
    return (count := node.descriptor_count() - kept) > 60 and count


def idle_connections_are_bounded(cluster: Cluster, node: Node, pools: object) -> dict[int, int]:
    """A node keeps up to four connections to each member, so its own port has up to four from each."""
    limits = {CLUSTER_PORTS[node.number]: 4 * len(cluster.nodes)}
    return {port: count for port, count in Counter(node.member_connections()).items() if count > limits.get(port, 4)}


def purges_are_confirmed(cluster, node, pools):
    return set(node.call("POST", "/v1/purge", {"tags": ["unused"]}).json()["not_reached"]) - cluster.lost


IDLE = [nothing_is_in_flight, no_descriptors_leak, idle_connections_are_bounded, purges_are_confirmed]


# Checkers of what happened during a round.

# How old a member's status may be when a rollout's leader acts on it.
STATUS_AGE_SECONDS = 1


@dataclass
class Round:
    started_at: float
    # The active backends at the start, by pool.
    writers: dict
    impact: Impact
    # The state that all nodes had at the start. A round changes the ban and the drain at most once.
    state: SharedState
    # When a writer failed or was drained.
    switched_at: float = math.inf
    has_drain: bool = False

    @property
    def has_switch(self) -> bool:
        return self.switched_at < math.inf


def overlaps(cluster, round, pool):
    """Returns the sessions that wrote while one on another server was open. Slow clients can hide an overlap, but not invent one."""
    sessions = [s for s in cluster.clients.sessions if s.pool == pool and s.last > round.started_at]
    return [(a, b) for a, b in itertools.permutations(sessions, 2) if a.server != b.server and a.first < b.last and b.first < a.last][:1]


def the_default_rule_keeps_one_writer(cluster, round):
    """A drain lets a minority do without the server that it has lost."""
    impact = round.impact
    is_drain_of_lost_server = round.has_drain and impact.invites_failover and not impact.replaces_writers
    is_protected = impact.stops_minority and not is_drain_of_lost_server
    may_diverge = impact.is_partition and round.has_switch or impact.invites_failover
    return (is_protected or not may_diverge) and overlaps(cluster, round, "db")


def a_quorum_always_has_one_writer(cluster, round):
    return overlaps(cluster, round, "quorum")


def a_healthy_writer_keeps_its_sessions(cluster, round):
    if round.has_switch:
        return None
    pools = set(round.writers)
    moved = {pool: name for pool, name in cluster.writers().items() if pool in pools and name != round.writers[pool]}
    spared = [node for node in cluster.nodes if node.host not in round.impact.hosts]
    if len({node.host for node in spared}) < cluster.quorum:
        pools.discard("quorum")
    return moved or [s for s in cluster.clients.sessions if s.pool in pools and s.node in spared and (s.lost_at or 0) > round.started_at]


def max_connections_holds(cluster, round):
    peak = cluster.servers["x"].peak
    return round.impact.keeps_limit and peak > MAX_CONNECTIONS and peak


def responses_match_requests(cluster, round):
    return cluster.clients.wrong_responses[:3]


def no_post_runs_twice(cluster, round):
    return [path for path, count in Counter(path for server in cluster.servers.values() for path in server.posts).items() if count > 1]


def confirmed_purges_hold(cluster, round):
    """Only the members that a purge names may still serve the page."""
    return [
        (purge, read)
        for purge, read in itertools.product(cluster.purges, cluster.clients.reads)
        if read.page == purge.page and read.started_at > purge.ended_at and read.fetched_at < purge.started_at
        if not {read.node.name, "cluster.join"} & set(purge.not_reached)
    ][:1]


def no_node_crashes(cluster, round):
    crashed = [node for node in cluster.nodes if node.process.poll() is not None]
    return [(node, node.bad_exits, node.process.poll()) for node in cluster.nodes + cluster.departed if node.bad_exits or node in crashed]


def has_timed_out(cluster: Cluster, round: Round, lifetime: Lifetime) -> bool:
    """Whether a process that started in this round served its first client only after join_timeout."""
    waits = [first.ended_at - lifetime.started_at for first in lifetime.observations[:1]]
    return lifetime.started_at > round.started_at and any(wait > cluster.join_timeout for wait in waits)


def accountable(cluster: Cluster, round: Round) -> list[Lifetime]:
    """Returns the processes, except those that may start without the cluster's state."""
    cut_off = round.impact.hosts if round.impact.is_partition else []
    return [
        lifetime
        for lifetime in cluster.lifetimes
        if not has_timed_out(cluster, round, lifetime)
        if lifetime.started_at < round.started_at or lifetime.node.host not in cut_off
    ]


def observations(round: Round, lifetime: Lifetime) -> list[Observation]:
    return [observation for observation in lifetime.observations if observation.started_at > round.started_at]


def outdated_responses(cluster: Cluster, round: Round, lifetime: Lifetime) -> list[str]:
    """Describes the first state of a process that is neither that of the round's start nor a result of the round's commands."""
    before, after = round.state, cluster.expected_state()
    outdated = [
        seen
        for seen in observations(round, lifetime)
        if seen.state.is_banned not in (before.is_banned, after.is_banned)
        or seen.state.is_drained not in (before.is_drained, after.is_drained)
        or seen.state.revision < before.revision
    ]
    return [
        f"{lifetime.node} served {first.state} instead of {before}, "
        f"from {first.ended_at - lifetime.started_at:.1f} to {outdated[-1].ended_at - lifetime.started_at:.1f} s after its start"
        for first in outdated[:1]
    ]


def no_client_is_served_without_the_state(cluster: Cluster, round: Round) -> list[str]:
    started = [lifetime for lifetime in accountable(cluster, round) if lifetime.started_at > round.started_at]
    found = [message for lifetime in started for message in outdated_responses(cluster, round, lifetime)]
    if round.impact.invites_failover:
        return found
    return found + sorted({
        f"{s.node} wrote to {s.pool}/{s.server} instead of {round.writers[s.pool]}"
        for lifetime, s in itertools.product(started, cluster.clients.sessions)
        if s.node is lifetime.node and lifetime.started_at < s.first < round.switched_at
        if s.server != round.writers.get(s.pool, s.server)
    })


def no_commit_is_undone(cluster: Cluster, round: Round) -> list[str]:
    """A node that had the state keeps it, whichever disk returns."""
    running = [lifetime for lifetime in accountable(cluster, round) if lifetime.started_at < round.started_at]
    return [message for lifetime in running for message in outdated_responses(cluster, round, lifetime)]


def lifted_bans_and_drains_never_return(cluster: Cluster, round: Round) -> list[tuple[Node, str]]:
    found = []
    for lifetime, key in itertools.product(accountable(cluster, round), ["is_banned", "is_drained"]):
        values = [getattr(state, key) for state in [round.state, *(seen.state for seen in observations(round, lifetime))]]
        if not getattr(cluster.expected_state(), key) and (False, True) in itertools.pairwise(values):
            found.append((lifetime.node, key))
    return found


def a_join_leaves_nodes_ready(cluster: Cluster, round: Round) -> list[str]:
    """A writer that fails makes nodes unready, since its pool is critical."""
    if not round.impact.is_join:
        return []
    return [
        later.failure
        for lifetime in cluster.lifetimes
        for earlier, later in itertools.pairwise(lifetime.readiness)
        if not earlier.failure and later.failure
        if round.started_at < later.ended_at < round.switched_at
    ][:1]


def rollouts(cluster: Cluster, round: Round) -> list[Rollout]:
    return [rollout for rollout in cluster.rollouts if rollout.started_at > round.started_at]


def good_rollouts_are_committed(cluster: Cluster, round: Round) -> list[Rollout]:
    """A host may leave after the canary stage. A slow machine may fail the canary analysis."""

    def had_to_succeed(rollout: Rollout) -> bool:
        if not (departure := rollout.departure):
            return True
        is_scale_in = departure.is_graceful and len(departure.updated_hosts) > 1
        return is_scale_in and any("stopped responding" in reason for reason in rollout.report.get("reasons", []))

    return [rollout for rollout in rollouts(cluster, round) if not rollout.is_committed and had_to_succeed(rollout)]


def no_rollout_outlives_a_crash_or_its_canary(cluster: Cluster, round: Round) -> list[Rollout]:
    """Only a stage that began after the departure proves that the departure preceded the decision to commit."""

    def had_to_fail(rollout: Rollout) -> bool:
        if not (departure := rollout.departure) or departure.host not in departure.updated_hosts:
            return False
        later_steps = rollout.report["steps"][1:2] if departure.is_graceful else rollout.report["steps"][-1:]
        return any(step["began"] > departure.ended_at + STATUS_AGE_SECONDS for step in later_steps)

    return [rollout for rollout in rollouts(cluster, round) if rollout.is_committed and had_to_fail(rollout)]


HISTORY = [the_default_rule_keeps_one_writer, a_quorum_always_has_one_writer, a_healthy_writer_keeps_its_sessions]
HISTORY += [max_connections_holds, responses_match_requests, no_post_runs_twice, confirmed_purges_hold, no_node_crashes]
HISTORY += [no_client_is_served_without_the_state, no_commit_is_undone, lifted_bans_and_drains_never_return, a_join_leaves_nodes_ready]
HISTORY += [good_rollouts_are_committed, no_rollout_outlives_a_crash_or_its_canary]
