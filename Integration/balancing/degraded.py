"""Compares Apus in one configuration with HAProxy and Envoy, tuned for each scenario, on sick and overloaded backends."""

import argparse
import asyncio
import signal
import sys
from contextlib import ExitStack
from dataclasses import dataclass, replace
from statistics import fmean, median

from envoy import EnvoyGroup, http_filter
from proxies import BASELINE, BenchmarkError, ProxyGroup, Setup, Tuning
from traffic import WARM_UP_SECONDS, Backend, Client, Sample, listen, replay
from workloads import ServiceTime, Workload

SECONDS = 35
WORK = ServiceTime("0.1 to 0.3 s", lambda p: 0.1 + 0.2 * p)
PLAIN = Tuning(apus={"algorithm": "least_time", "queue": {"order": "adaptive"}})
EJECTION = replace(
    PLAIN,
    haproxy="default-server check inter 1s rise 30 observe layer7 error-limit 2 on-error mark-down",
    envoy={"outlier_detection": {"consecutive_5xx": 2, "max_ejection_percent": 50}},
)
GRADIENT = {
    "concurrency_limit_params": {"concurrency_update_interval": "0.5s"},
    "min_rtt_calc_params": {"interval": "60s", "request_count": 20, "min_concurrency": 6},
}
SHEDDING = replace(
    PLAIN,
    haproxy="option abortonclose\ntimeout queue 300ms",
    envoy_filters=[http_filter("adaptive_concurrency", "AdaptiveConcurrency", gradient_controller_config=GRADIENT)],
)


@dataclass(frozen=True)
class Scenario:
    workload: Workload
    tuning: Tuning
    # The first backend's fault, which begins after the warm-up.
    failure_rate: float = 0
    slowdown: float = 1
    patience: float = 10


SCENARIOS = {
    "One of five backends fails 30% of requests": Scenario(Workload(5, 4, WORK, 0.3), EJECTION, failure_rate=0.3),
    "One of five fails all requests": Scenario(Workload(5, 4, WORK, 0.3), EJECTION, failure_rate=1),
    "One of five is ten times slower": Scenario(Workload(5, 4, WORK, 0.08), PLAIN, slowdown=10),
    "1.5 times the capacity, clients wait 1 s": Scenario(Workload(3, 2, WORK, 1.5, has_limit=True), SHEDDING, patience=1),
}
CONTENDERS: dict[str, tuple[type[ProxyGroup], Setup]] = {
    "1 Apus node": (ProxyGroup, Setup(is_apus=True, nodes=1)),
    "3 Apus nodes": (ProxyGroup, Setup(is_apus=True, nodes=3)),
    "HAProxy": (ProxyGroup, BASELINE),
    "Envoy": (EnvoyGroup, BASELINE),
}


async def run(scenario: Scenario, seed: int) -> list[list[Sample]]:
    """Returns the samples of each contender."""
    workload = scenario.workload
    clients: list[Client] = []
    faulty: list[Backend] = []

    def begin_fault() -> None:
        for backend in faulty:
            backend.failure_rate, backend.slowdown = scenario.failure_rate, scenario.slowdown

    with ExitStack() as cleanup:
        for group, setup in CONTENDERS.values():
            backends = [Backend(workload.workers) for _ in range(workload.backends)]
            limit = workload.workers if workload.has_limit else None
            clients.append(Client(group(setup, await listen(backends, cleanup), limit, cleanup, scenario.tuning), scenario.patience))
            faulty.append(backends[0])
        await asyncio.gather(*(client.proxies.wait_until_ready() for client in clients))
        asyncio.get_running_loop().call_later(WARM_UP_SECONDS, begin_fault)
        await replay(workload.schedule(seed, WARM_UP_SECONDS + SECONDS), clients)
    return [client.samples for client in clients]


def cell(runs: list[list[Sample]]) -> str:
    failed = median(fmean(sample.is_failure for sample in samples) for samples in runs)
    latencies = [[sample.latency for sample in samples if not sample.is_failure] for samples in runs]
    return f"{failed:.1%}, {1000 * median(map(fmean, latencies)):.0f} ms" if all(latencies) else f"{failed:.1%}"


async def compare(seeds: int) -> None:
    print(f"Failed requests and the mean latency of the others, as the median of {seeds} seeds with {SECONDS} s each.\n")
    print(f"| | {' | '.join(CONTENDERS)} |\n|{'---|' * (len(CONTENDERS) + 1)}", flush=True)
    for title, scenario in SCENARIOS.items():
        runs = await asyncio.gather(*(run(scenario, seed) for seed in range(1, seeds + 1)))
        print(f"| {title} | {' | '.join(cell(list(column)) for column in zip(*runs, strict=True))} |", flush=True)


if __name__ == "__main__":
    parser = argparse.ArgumentParser("bench.sh --degraded", description=__doc__)
    parser.add_argument("--seeds", type=int, choices=range(1, 10), default=3, help="number of concurrent runs; default: %(default)s")
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    try:
        asyncio.run(compare(parser.parse_args().seeds))
    except (BenchmarkError, OSError) as error:
        sys.exit(f"error: {error}")
    except KeyboardInterrupt:
        sys.exit(130)
