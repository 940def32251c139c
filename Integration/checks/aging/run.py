"""Ages two nodes in rounds. A round has turns of load and events, and ends with a rest in which the nodes are measured.

usage: run.py WORK SAMPLES_FILE [MINUTES]    runs for so long on the real clock, or else on a fake one
"""

import itertools
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import clients
import domains
import events
import logins
import samples
from bursts import send_bursts
from common import DAY, HOUR, until
from deployment import Deployment
from services import ISSUED_NAME
from shutdown import drain_and_stop
from timers import TIMERS, finish_renewal, has_mismatch, has_valid_certificate, member_removal
from warm_up import warm_up


class Run:
    """What both clocks share. Subclasses set the amounts, and provide `take_turn` and `rest`."""

    def __init__(self, deployment):
        self.deployment, self.tally, self.nodes = deployment, deployment.tally, deployment.nodes
        self.passes, self.commands = itertools.count(), itertools.count()
        self.timers = {}

    def change(self, turn):
        for kind, event in events.CHANGES.items():
            self.tally.count(kind, event, self.deployment, turn)
        self.tally.count("visits to on-demand names", domains.visit, self.deployment, turn)

    def use_everything(self, node):
        """Sends requests, logins and commands to both nodes, and the heavier clients to one."""
        nodes = self.nodes[:: 1 if next(self.passes) % 2 else -1]
        send_bursts(self.deployment, self.burst_size)
        for number in range(self.logins):
            self.tally.count("OIDC logins", logins.log_in, nodes, number)
        for number in itertools.islice(self.commands, self.command_repeats):
            for kind, event in events.COMMANDS.items():
                self.tally.count(kind, event, self.deployment, number)
        self.tally.count("failed TLS handshakes", clients.fail_handshake, node)
        self.tally.count("unexpected PROXY headers", clients.send_proxy_header, node)
        self.tally.attempt("HTTP/3 requests", clients.request_http3, self.deployment, node, self.burst_size)
        clients.transfer(self.deployment, node, self.slow_seconds)

    def start_timer(self, kind, start, node):
        if has_fired := self.tally.attempt(kind, start, self.deployment, node):
            self.timers[kind] = has_fired

    def start_timers(self, node):
        self.tally.count("OIDC token refreshes", logins.refresh_tokens, self.deployment, node)
        for kind, start in TIMERS.items():
            self.start_timer(kind, start, node)

    def wait_for_timers(self):
        for kind, has_fired in self.timers.items():
            self.tally.count(kind, until, "the timer fires", has_fired)
        self.timers.clear()

    def check_certificates(self):
        for node in self.nodes:
            kind = "current ACME certificates"
            self.tally.count(kind, until, "a certificate is valid", lambda node=node: has_valid_certificate(self.deployment, node))

    def live(self, path):
        """Runs all rounds, unless a node dies."""
        for node in self.nodes:
            self.tally.count("warm-ups", warm_up, self.deployment, node)
        for number in range(self.rounds):
            for turn in range(number * self.turns + 1, (number + 1) * self.turns + 1):
                self.take_turn(turn)
                if self.deployment.dead_nodes():
                    return
            self.rest(number)
            self.check_certificates()
            if measured := self.tally.attempt("samples", samples.measure, self.nodes, self.sample_seconds):
                samples.record(path, measured, (self.deployment.clock.now() - self.deployment.started_at) // 60)

    def verdicts(self):
        return []


class Soak(Run):
    """A round takes five minutes: four turns under steady load, and a rest in which connections and sessions expire."""

    turns, burst_size, logins, command_repeats = 4, 50, 10, 1
    slow_seconds, sample_seconds = 4, 10
    REST_SECONDS, PASS_SECONDS = 60, 20

    def __init__(self, deployment, minutes):
        super().__init__(deployment)
        self.rounds = max(samples.MIN_SAMPLES, minutes // 5)
        self.round_seconds = minutes * 60 / self.rounds
        self.turn_seconds = (self.round_seconds - self.REST_SECONDS) / self.turns
        self.start = time.monotonic()

    def take_turn(self, turn):
        # Turns follow a schedule, so that delays do not add up.
        past_rounds, past_turns = divmod(turn - 1, self.turns)
        end = self.start + past_rounds * self.round_seconds + (past_turns + 1) * self.turn_seconds
        node = self.nodes[(turn - 1) // 2 % 2]
        load = clients.SteadyLoad(self.deployment, node, max(2, int(end - time.monotonic())))
        self.change(turn)
        self.tally.count("members that joined and left", events.host_guest, self.deployment, turn)
        self.tally.count("WebSocket conversations", clients.talk_websockets, self.deployment, node, turn % 2 == 0)
        while not self.deployment.dead_nodes():
            next_pass = time.monotonic() + self.PASS_SECONDS
            self.use_everything(node)
            if next_pass >= end:
                break
            time.sleep(max(0, next_pass - time.monotonic()))
        load.finish()

    def rest(self, number):
        self.start_timers(self.nodes[number % 2])
        time.sleep(25)
        self.wait_for_timers()
        time.sleep(max(0, self.start + (number + 1) * self.round_seconds - self.sample_seconds - time.monotonic()))


class Aging(Run):
    """A round takes two days: two turns, each followed by a day of clock steps."""

    rounds, turns, burst_size, logins, command_repeats = 12, 2, 200, 40, 4
    slow_seconds, sample_seconds = 0.2, 1
    STEP = 4 * HOUR

    def take_turn(self, turn):
        deployment, node = self.deployment, self.nodes[(turn - 1) // 2 % 2]
        has_guest = turn % 4 == 2
        load = clients.SteadyLoad(deployment, node, seconds=5, speed=20)
        self.change(turn)
        # These mostly wait, so they run in the background.
        with ThreadPoolExecutor() as background:
            if has_guest:
                background.submit(self.tally.count, "members that joined and left", events.host_guest, deployment, turn // 4 + 1)
            else:
                background.submit(self.tally.count, "rollouts", events.roll_out, deployment, turn)
            self.use_everything(node)
            if turn % 8 in (1, 4):
                self.tally.count("WebSocket conversations", clients.talk_websockets, deployment, node, turn % 2 == 0)
        load.finish()
        self.start_timers(node)
        if has_guest:
            self.start_timer("departed members that were forgotten", member_removal, node)
        for _ in range(DAY // self.STEP):
            self.step()
        self.wait_for_timers()
        self.tally.count("days with different or equal limits", until, "the verdict", lambda: has_mismatch(node) == (turn % 2 == 1))
        self.tally.count("days without an overdue renewal", finish_renewal, deployment)

    def step(self):
        self.deployment.clock.advance(self.STEP)
        time.sleep(0.15)
        self.tally.count("clock steps", self.deployment.wait_until_settled)

    def rest(self, _):
        """The clock steps have already let everything expire."""

    def verdicts(self):
        """Counts the effects of the timers that run by themselves. The bounds are loose, since a step may interrupt a job."""
        days = (self.deployment.clock.now() - self.deployment.started_at) // DAY
        served, failed = self.deployment.services.served, self.deployment.services.failed
        issued, polled = self.deployment.services.issued[ISSUED_NAME], self.deployment.services.polled[ISSUED_NAME]
        warnings = self.nodes[1].log.read_text().count("expiring.pem expires on")
        return [
            (days >= 21, f"the nodes have lived for {days} days"),
            (issued >= days // 6 + 1, f"{issued} ACME certificates were issued"),
            (failed["new-order"] > 0, f"{failed['new-order']} ACME orders failed and were retried"),
            (polled >= days // 2, f"renewal information was fetched {polled} times"),
            (served["jwks"] >= 3 * days, f"the JWKS was fetched {served['jwks']} times"),
            (served["v1"] > 0, f"spans were exported {served['v1']} times"),
            ((days - 16) // 2 <= warnings <= days - 14, f"a certificate that expires soon caused {warnings} daily warnings"),
            *domains.verdicts(self.deployment, days),
        ]


def main():
    work, path, *minutes = sys.argv[1:]
    deployment = Deployment(Path(work), is_fake=not minutes)
    run = Soak(deployment, int(minutes[0])) if minutes else Aging(deployment)
    run.live(Path(path))
    verdicts = samples.judge(Path(path)) if Path(path).exists() else []
    if dead := deployment.dead_nodes():
        for node in dead:
            print(node.log.read_text()[-2000:])
            verdicts.append((False, f"{node.name} has died with status {node.process.returncode}"))
    else:
        verdicts += deployment.tally.verdicts() + run.verdicts() + [drain_and_stop(node) for node in deployment.nodes]
    samples.report(verdicts)


main()
