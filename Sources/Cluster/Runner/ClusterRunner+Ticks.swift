import Gossip
import Logging
import NIOCore

extension ClusterRunner {
    /// The interval of the runner's periodic maintenance task.
    private static let housekeepingInterval = TimeAmount.seconds(1)
    /// The time between two checks of this host's addresses.
    private static let addressCheckInterval: ClosedRange<Duration> = .milliseconds(500) ... .seconds(10)
    /// Health reports are sampled at least this often, whether or not they have changed.
    private static let healthReportsInterval = Duration.seconds(1)

    func startPeriodicTasks() {
        let interval = TimeAmount(max(self.settings.gossipInterval, .milliseconds(1)))
        self.periodicTasks = [
            self.eventLoop.scheduleRepeatedTask(initialDelay: interval, delay: interval) { _ in
                self.sampleLoadAndHealth()
            },
            self.eventLoop.scheduleRepeatedTask(
                initialDelay: Self.housekeepingInterval,
                delay: Self.housekeepingInterval
            ) { _ in self.runHousekeeping() },
        ]
        self.nextSeedLookupAt = self.now + self.settings.seedLookupOptions.retryInterval
    }

    func stopPeriodicTasks() {
        for task in self.periodicTasks { task.cancel() }
        self.periodicTasks = []
    }

    /// Passes the node's load to the gossip machine, and its health reports if they are due.
    private func sampleLoadAndHealth() {
        guard self.lifecycle == .running else { return }
        let now = self.now
        let isDue =
            self.healthReportsSampledAt.map { now + self.settings.gossipInterval > $0 + Self.healthReportsInterval }
            ?? true
        if self.areHealthReportsStale || isDue {
            self.areHealthReportsStale = false
            self.healthReportsSampledAt = now
            self.dispatch(.healthReports(self.hooks.sampleHealthReports(now)))
        }
        self.localLoad = self.hooks.sampleLoad(now)
        self.dispatch(.load(self.localLoad))
    }

    private func runHousekeeping() {
        self.log.flush(now: self.now)
        self.logSeedChanges()
        if self.now >= self.nextSeedLookupAt { self.lookUpSeeds() }
        if self.now >= self.nextAddressCheckAt { self.checkHostAddresses() }
    }

    // MARK: This host

    /// Checks whether the host's IP addresses have changed, if the advertised address was chosen automatically.
    ///
    /// The check takes microseconds, except on a host with thousands of interfaces, where it runs less often.
    private func checkHostAddresses() {
        guard let addresses = self.addresses, addresses.selectionReason < .configured else { return }
        let began = self.now
        self.nextAddressCheckAt = began + Self.addressCheckInterval.upperBound
        self.seedLookup.look(up: []).whenSuccess { result in
            let pause = (self.now - began) * 50
            self.nextAddressCheckAt =
                self.now + min(max(pause, Self.addressCheckInterval.lowerBound), Self.addressCheckInterval.upperBound)
            // Checked even if the addresses have not changed since the last time: a new address may appear before the routes for
            // it.
            let isLost = self.addresses.map { $0.isAdvertisedAddressUnusable(among: result.hostAddresses) } ?? false
            if isLost || result.hostAddresses != self.seeds.hostAddresses { self.apply(result) }
        }
    }

    // MARK: Seeds

    /// Looks up the seeds on another thread.
    private func lookUpSeeds() {
        guard !self.isResolvingSeeds, !self.settings.seeds.isEmpty else { return }
        self.applyWhenComplete(self.seedLookup.look(up: self.settings.seeds))
    }

    /// Applies the result of a running lookup when it completes.
    func applyWhenComplete(_ lookup: EventLoopFuture<SeedTable.LookupResult>) {
        self.isResolvingSeeds = true
        lookup.whenComplete { result in
            self.isResolvingSeeds = false
            if case .success(let findings) = result { self.apply(findings) }
            let isEager = self.seeds.hasUnresolvedSeeds || !self.isJoined
            self.nextSeedLookupAt =
                self.now
                + (isEager ? self.settings.seedLookupOptions.retryInterval : self.settings.seedLookupOptions.interval)
        }
    }

    private func logIfSeedsUnreachable() {
        guard self.lifecycle == .running, let addresses = self.addresses,
            self.seeds.areAllSeedsUnreachable(from: addresses)
        else {
            return
        }
        let bound: Logger.Metadata = ["address": "\(addresses.bound.displayString)"]
        self.log.write(
            .seedsUnreachable,
            .error,
            "cluster.address cannot reach any seed: bind it to [::] to use both IPv4 and IPv6",
            bound,
            now: self.now
        )
    }

    /// Applies newly resolved seed and host addresses.
    func apply(_ result: SeedTable.LookupResult) {
        let before = self.addresses.map { self.seeds.addresses(for: $0) }
        for (seed, reason) in self.seeds.applyLookupResult(result, now: self.now) {
            self.log.write(
                .lookup,
                .warning,
                "cannot resolve cluster seed; will retry",
                ["seed": "\(seed.host)", "reason": "\(reason)"],
                now: self.now
            )
        }
        self.logIfSeedsUnreachable()
        self.refreshAddresses()
        guard self.lifecycle == .running, let addresses = self.addresses else { return }
        let after = self.seeds.addresses(for: addresses)
        if after != before { self.dispatch(.seeds(after)) }
    }
}
