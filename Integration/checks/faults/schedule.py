"""Runs one seed, and prints a line per round: schedule.py PROGRAM OLD-PROGRAM SEED|sabotage WORK"""

import os
import random
import socket
import sys
import time
import urllib.request

from checkers import HISTORY, IDLE, STATE, Round
from cluster import OFFENDER, SERVERS, Cluster, longest_cpu_wait
from faults import CHANGES, FAULTS, SWITCHES, Impact, raise_weight
from traffic import ERRORS, in_background

APUS, APUS_OLD, SEED, WORK = os.path.abspath(sys.argv[1]), os.path.abspath(sys.argv[2]), sys.argv[3], sys.argv[4]
ROUNDS = 3
PATIENCE_SECONDS = 60
STARTED_AT = time.monotonic()


def violations(checkers, *arguments):
    return {checker.__name__: found for checker in checkers if (found := checker(*arguments))}


def state_violations(cluster, checkers):
    found = {}
    for node in cluster.nodes:
        try:
            found |= {name: (node, detail) for name, detail in violations(checkers, cluster, node, node.report()).items()}
            node.call("/readyz")
        except (*ERRORS, KeyError) as error:
            found["nodes_are_ready"] = (node, error)
    return found


def settle(find_problems):
    """Waits until there are no problems, and returns those that remain."""
    deadline = time.monotonic() + PATIENCE_SECONDS
    while (problems := find_problems()) and time.monotonic() < deadline:
        time.sleep(1.5)
    return problems


def require(claim, problems):
    if problems:
        load = f"threads waited for a CPU for up to {longest_cpu_wait():.0f} of {time.monotonic() - STARTED_AT:.0f} s"
        print(f"FAILED seed {SEED}: {claim}: {problems}; {load}")
        sys.exit(1)
    print(f"ok seed {SEED}: {claim}")


def run_round(cluster, fault, rng):
    victim, seconds = rng.choice(cluster.nodes), rng.choice([2, 6, 11, 16, 20])
    events = rng.sample(SWITCHES, rng.randint(0, 1)) + rng.sample(CHANGES, rng.randint(0, 2))
    rng.shuffle(events)
    # The visitor's requests end during the fault.
    release = cluster.fill_client_limit(victim)
    time.sleep(1)
    started_at, writers, steps = time.monotonic(), cluster.writers(), fault(cluster, victim)
    cluster.servers["x"].peak = 0
    impact = next(steps)
    release.set()
    purges = [in_background(cluster.purge, node, rng.uniform(0, seconds)) for node in cluster.nodes]
    running = [node for node in cluster.nodes if node not in impact.stopped]
    story = [f"{time.strftime('%T')} {fault.__name__} at {victim} for {seconds} s"]
    for event in events if running else []:
        time.sleep(rng.uniform(0, seconds / 4))
        node = rng.choice(running)
        event(cluster, node, writers)
        story.append(f"{event.__name__} at {node}")
    time.sleep(max(0, started_at + seconds - time.monotonic()))
    cluster.lan.heal()
    next(steps, None)
    for server in cluster.servers.values():
        server.is_up = True
    # Checks that began during the fault can still fail, and a drain still starts a switch.
    time.sleep(3)
    for purge in purges:
        purge.join()
    problems = settle(lambda: state_violations(cluster, STATE))
    if drained := [key for key, value in cluster.overrides.items() if key[0] in writers and value and not problems]:
        for key in drained:
            cluster.override(next(node for node in cluster.nodes if not node.is_old), *key, False)
        problems = settle(lambda: state_violations(cluster, STATE))
    round = Round(started_at, writers, impact, has_switch=bool(running and set(events) & set(SWITCHES)))
    require(", ".join(story), problems or violations(HISTORY, cluster, round))


def run_seed(seed):
    rng = random.Random(seed)
    nodes, hosts = rng.choice([(3, 3), (3, 3), (4, 3), (4, 4), (5, 3), (5, 5)])
    cluster = Cluster(APUS, nodes, hosts, hosts // 2 + 1, APUS_OLD, old=rng.randint(1, nodes) if seed % 3 == 0 else None)
    require(f"{cluster.nodes} start on {hosts} hosts", settle(lambda: state_violations(cluster, STATE)))
    # Consecutive seeds cover all faults.
    for fault in [FAULTS[seed % len(FAULTS)], *rng.choices(FAULTS, k=ROUNDS - 1)]:
        run_round(cluster, fault, rng)
    cluster.clients.stop()
    require("the nodes become idle", settle(lambda: state_violations(cluster, IDLE)))


def sabotage():
    """Breaks every promise in the real cluster, while the checkers believe that nothing happens."""
    cluster = Cluster(APUS, 3, 3, quorum=1)
    require("the nodes start", settle(lambda: state_violations(cluster, STATE)))
    first, _, last = cluster.nodes
    round = Round(time.monotonic(), cluster.writers(), Impact([], keeps_limit=True), has_switch=False)
    silent = {checker.__name__ for checker in STATE + IDLE + HISTORY} | {"nodes_are_ready"}

    def remaining():
        silent.difference_update(state_violations(cluster, STATE + IDLE), violations(HISTORY, cluster, round))
        return silent

    raise_weight(cluster, first, None)
    first.call("/v1/pools/web/backends/y", "PUT", {"weight": 9})
    first.call("/v1/bans", "POST", {"client": OFFENDER, "expires": "1h"})
    cluster.fill_client_limit(first)
    cluster.servers["x"].garbles = True
    for _ in range(2):
        urllib.request.build_opener(urllib.request.ProxyHandler({})).open(f"http://{first.host}:{first.port('web')}/twice", b"").close()
    connections = [socket.create_connection((first.host, first.port("db"))) for _ in range(30)]
    require("a page is cached", settle(lambda: not 0 < cluster.clients.read(last, first.page) == cluster.clients.read(last, first.page)))
    cluster.lan.separate([last.host], [*cluster.hosts_except(last.host), SERVERS[round.writers["db"]]])
    cluster.purge(first)
    cluster.purges[0].not_reached.remove(last.name)
    settle(lambda: remaining() - {"no_node_crashes", "clients_can_write", "nodes_are_ready"})
    last.process.kill()
    for name in "abc":
        cluster.servers[name].is_up = False
    require("every checker can fail", settle(remaining))
    for connection in connections:
        connection.close()


os.mkdir(WORK)
os.chdir(WORK)
if SEED == "sabotage":
    sabotage()
else:
    run_seed(int(SEED))
