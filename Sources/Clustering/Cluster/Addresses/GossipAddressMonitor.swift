import Gossip
import Logging
import NIOCore

/// Receives changes of the seeds' addresses and this node's advertised addresses, on the monitor's event loop.
protocol GossipAddressMonitorDelegate: AnyObject {
    /// Whether the node has joined the cluster; until then, seeds are resolved more often.
    var isJoined: Bool { get }

    func dispatch(_ event: GossipEvent)
}

/// Keeps the seeds' addresses and this node's advertised addresses up to date.
///
/// Confined to its event loop.
final class GossipAddressMonitor: @unchecked Sendable {
    /// The minimum and maximum time between two checks of this host's IP addresses.
    private static let addressCheckIntervalRange: ClosedRange<Duration> = .milliseconds(500) ... .seconds(10)

    weak var delegate: (any GossipAddressMonitorDelegate)?
    let seedResolver: SeedResolver
    private(set) var seeds: SeedAddressTable
    /// This node's addresses; nil before the start and on a standalone node.
    private(set) var addresses: LocalGossipAddresses?
    private let settings: ClusterSettings
    private let logger: Logger
    private var log: DeduplicatingLog
    private var isRunning = false
    private var isResolvingSeeds = false
    private var nextSeedLookupAt = Duration.zero
    private var nextAddressCheckAt = Duration.zero

    init(settings: ClusterSettings, eventLoop: any EventLoop, logger: Logger) {
        (self.settings, self.logger, self.log) = (settings, logger, DeduplicatingLog(logger))
        self.seeds = SeedAddressTable(settings.seeds)
        self.seedResolver = SeedResolver(eventLoop: eventLoop, settings: settings.seedLookupOptions)
    }

    /// Selects the addresses to advertise; returns nil if there are none.
    func start(boundAddress bound: SocketAddress) -> LocalGossipAddresses? {
        self.addresses = self.chooseAddresses(boundAddress: bound)
        self.isRunning = self.addresses != nil
        self.nextSeedLookupAt = Duration.uptime + self.settings.seedLookupOptions.retryInterval
        return self.addresses
    }

    /// Stops reporting changes of seed and advertised addresses to the delegate.
    func stop() { self.isRunning = false }

    /// Resolves the seeds and rechecks this host's addresses, if either is due.
    func refreshIfDue() {
        self.log.flush(now: .uptime)
        if Duration.uptime >= self.nextSeedLookupAt { self.lookUpSeeds() }
        if Duration.uptime >= self.nextAddressCheckAt { self.checkHostAddresses() }
    }

    // MARK: This host

    private func chooseAddresses(boundAddress bound: SocketAddress) -> LocalGossipAddresses? {
        LocalGossipAddresses(
            bound: bound,
            advertise: self.settings.advertiseAddress,
            seeds: self.seeds.resolvedAddresses,
            isOnThisHost: { self.seeds.isOnThisHost($0) }
        )
    }

    /// Reselects the advertised addresses, unless one is configured, and announces any change.
    ///
    /// An address that the host still has is replaced only by one of higher priority, such as the source address of a
    /// route to a seed.
    private func refreshAddresses() {
        guard self.isRunning, let before = self.addresses, before.selectionReason < .configured,
            let chosen = self.chooseAddresses(boundAddress: before.boundAddress)
        else { return }
        let addresses = chosen.preferringPrevious(before, hostAddresses: self.seeds.hostAddresses)
        self.addresses = addresses
        guard addresses.allAdvertisedAddresses != before.allAdvertisedAddresses else { return }
        self.logger.notice("advertised address changed", metadata: ["advertise": "\(addresses.displayString)"])
        self.delegate?.dispatch(.addresses(addresses.allAdvertisedAddresses))
    }

    /// Checks whether the host's IP addresses have changed, if the advertised address was chosen automatically.
    ///
    /// The check takes microseconds, except on a host with thousands of interfaces, where it runs less often.
    private func checkHostAddresses() {
        guard let addresses = self.addresses, addresses.selectionReason < .configured else { return }
        let began = Duration.uptime
        self.nextAddressCheckAt = began + Self.addressCheckIntervalRange.upperBound
        self.seedResolver.lookUp([]).whenSuccess { result in
            let pause = (Duration.uptime - began) * 50
            self.nextAddressCheckAt =
                Duration.uptime
                + min(max(pause, Self.addressCheckIntervalRange.lowerBound), Self.addressCheckIntervalRange.upperBound)
            // If the advertised address is unusable, choose again even if the host's addresses are unchanged: the
            // choice depends on the kernel's routes, which may appear later than the address.
            let isLost = self.addresses.map { $0.isAdvertisedAddressUnusable(among: result.hostAddresses) } ?? false
            if isLost || result.hostAddresses != self.seeds.hostAddresses { self.apply(result) }
        }
    }

    // MARK: Seeds

    /// The seed addresses for the gossip state machine.
    var seedAddresses: [PeerAddress] { self.addresses.map { self.seeds.addressesToContact(from: $0) } ?? [] }

    /// Whether any seed is on another host or has not been resolved yet.
    ///
    /// If all seeds are on this host, having no peers is normal: the host's other Apus instances may start later or not
    /// at all.
    var hasRemoteSeeds: Bool {
        self.seeds.hasUnresolvedSeeds || !self.seeds.resolvedAddresses.allSatisfy { self.seeds.isOnThisHost($0) }
    }

    /// Looks up the seeds on another thread.
    private func lookUpSeeds() {
        guard !self.isResolvingSeeds, !self.settings.seeds.isEmpty else { return }
        self.applySeedLookupWhenComplete(self.seedResolver.lookUp(self.settings.seeds))
    }

    /// Applies the result of a pending DNS lookup of the seeds when it completes.
    func applySeedLookupWhenComplete(_ lookup: EventLoopFuture<SeedAddressTable.LookupResult>) {
        self.isResolvingSeeds = true
        lookup.whenComplete { result in
            self.isResolvingSeeds = false
            if case .success(let findings) = result { self.apply(findings) }
            let isEager = self.seeds.hasUnresolvedSeeds || self.delegate?.isJoined != true
            self.nextSeedLookupAt =
                Duration.uptime
                + (isEager ? self.settings.seedLookupOptions.retryInterval : self.settings.seedLookupOptions.interval)
        }
    }

    private func logIfSeedsUnreachable() {
        guard self.isRunning, let addresses = self.addresses,
            self.seeds.areAllSeedsUnreachable(from: addresses)
        else {
            return
        }
        let bound: Logger.Metadata = ["address": "\(addresses.boundAddress.displayString)"]
        self.log.write(
            .seedsUnreachable,
            .error,
            "cluster.address cannot reach any seed: bind it to [::] to use both IPv4 and IPv6",
            bound,
            now: .uptime
        )
    }

    /// Applies newly resolved seed and host addresses.
    func apply(_ result: SeedAddressTable.LookupResult) {
        let before = self.addresses.map { self.seeds.addressesToContact(from: $0) }
        for (seed, reason) in self.seeds.applyLookupResult(result, now: .uptime) {
            self.log.write(
                .lookup,
                .warning,
                "cannot resolve cluster seed; will retry",
                ["seed": "\(seed.host)", "reason": "\(reason)"],
                now: .uptime
            )
        }
        self.logIfSeedsUnreachable()
        self.refreshAddresses()
        guard self.isRunning, let addresses = self.addresses else { return }
        let after = self.seeds.addressesToContact(from: addresses)
        if after != before { self.delegate?.dispatch(.seeds(after)) }
    }
}
