"""Measures a node of Apus with many Ingresses, while ten things change each second.

usage: scale.py FOLDER APUS PACKAGING
"""

import concurrent.futures
import os
import pathlib
import re
import sys
import time

from stage import INGRESSES, SLICES, ApusPod, Checks, ControlPlane, run, until

COUNT = int(os.environ.get("APUS_INGRESSES", 5000))
# Of each Ingress's Service.
ENDPOINTS = 4
SECONDS = 30
# The goals: per cent of a core, and megabytes that are resident.
SHARE_MAX, MEMORY_MAX = 15, 200
WORK, APUS, PACKAGING = sys.argv[1], sys.argv[2], pathlib.Path(sys.argv[3])
expect = Checks()


def endpoints(number, generation=0):
    """Nobody is sent to them."""
    return [{"addresses": [f"10.{100 + generation % 2 * 10 + index}.{number // 250}.{1 + number % 250}"]} for index in range(ENDPOINTS)]


def create(plane, number):
    name = f"app{number}"
    plane.service("many", name, clusterIP="None", ports=[{"port": 80}])
    metadata = {"name": name, "labels": {"kubernetes.io/service-name": name}}
    ports = [{"name": "", "port": 8000}]
    plane.ask("POST", SLICES.format("many"), {"metadata": metadata, "addressType": "IPv4", "ports": ports, "endpoints": endpoints(number)})
    plane.ingress("many", name, f"{name}.test", [("/", name)])


def measure(pod, what, change):
    """Makes ten changes a second, and compares what the node needs meanwhile with the goals."""
    clock = ~pod.process.pid << 3 | 2
    used, begin = time.clock_gettime(clock), time.monotonic()
    memory = 0
    for number in range(10 * SECONDS):
        time.sleep(max(0, begin + number / 10 - time.monotonic()))
        change(number)
        status = pathlib.Path(f"/proc/{pod.process.pid}/status").read_text()
        memory = max(memory, int(re.search(r"VmRSS:\s+(\d+)", status)[1]) * 1024 / 1e6)
    share = 100 * (time.clock_gettime(clock) - used) / (time.monotonic() - begin)
    expect(f"{what}: {share:.1f} % of a core", share < SHARE_MAX, f"the goal is less than {SHARE_MAX} %")
    expect(f"  and at most {memory:.0f} MB", memory < MEMORY_MAX, f"the goal is less than {MEMORY_MAX} MB")


def main():
    plane = ControlPlane(WORK)
    run("kubectl", "apply", "--filename", PACKAGING / "kubernetes/ingress.yaml")
    plane.namespace("many")
    with concurrent.futures.ThreadPoolExecutor(4) as threads:
        list(threads.map(lambda number: create(plane, number), range(COUNT)))
    token = plane.token("first")
    pods = [ApusPod(plane, APUS, number, token) for number in range(2)]
    begin = time.monotonic()
    for pod in pods:
        pod.start()
    is_ready = until(lambda: all(pod.is_ready() for pod in pods), 120)
    expect(f"two nodes with {COUNT} Ingresses and {COUNT * ENDPOINTS} endpoints are ready in {time.monotonic() - begin:.1f} s", is_ready)
    # Pools are looked at often in their first seconds.
    time.sleep(12)
    measure(pods[0], "no change", lambda number: None)
    measure(
        pods[0], "ten changes of endpoints a second",
        lambda number: plane.ask("PATCH", f"{SLICES.format('many')}/app{number % COUNT}", {"endpoints": endpoints(number, 1)}),
    )  # fmt: skip
    annotated = {"metadata": {"annotations": {"nginx.ingress.kubernetes.io/permanent-redirect": "https://new.test"}}}
    measure(
        pods[0], "ten changes of Ingresses a second",
        lambda number: plane.ask("PATCH", f"{INGRESSES.format('many')}/app{number % COUNT}", annotated),
    )  # fmt: skip
    begin, last = time.monotonic(), f"app{(10 * SECONDS - 1) % COUNT}.test"
    # An Ingress that redirects has no pool.
    is_applied = until(lambda: f"@app{(10 * SECONDS - 1) % COUNT}.many" not in pods[0].command("pools"))
    expect(f"the last one is in force after {time.monotonic() - begin:.1f} s", is_applied and pods[0].get(last).status == 301)
    expect.end()


main()
