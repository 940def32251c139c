import Glibc
import Gossip
import Logging
import NIOCore

/// Startup and shutdown.
extension ClusterRunner {
    /// The number of attempts to find a port that is free for both UDP and TCP.
    private static let maxBindAttempts = 16
    /// The delay before reopening a failed socket.
    private static let socketReopenDelay = TimeAmount.seconds(1)
    /// The least time between two restarts of the gossip machine with a later epoch.
    private static let minGossipRestartInterval = Duration.seconds(1)

    // MARK: Sockets

    /// Opens both sockets on one address and port.
    ///
    /// - Returns: The address, with the port that the kernel chose.
    func openSockets(at wanted: SocketAddress) -> EventLoopFuture<SocketAddress> {
        self.openSockets(at: wanted, attemptsLeft: wanted.port == 0 ? Self.maxBindAttempts : 1)
    }

    private func openSockets(at wanted: SocketAddress, attemptsLeft: Int) -> EventLoopFuture<SocketAddress> {
        let socket: GossipSocket
        do {
            socket = try GossipSocket(binding: wanted)
        } catch {
            return self.eventLoop.makeFailedFuture(ClusterError(binding: wanted, error))
        }
        let address = socket.localAddress
        self.socket = socket
        return self.server.listen(on: address).flatMap {
            socket.startReading(on: self.eventLoop) { DatagramHandler(runner: self) }
        }.map { address }.flatMapError { error in
            socket.close()
            self.server.close()
            guard attemptsLeft > 1 else { return self.eventLoop.makeFailedFuture(ClusterError(binding: wanted, error)) }
            return self.openSockets(at: wanted, attemptsLeft: attemptsLeft - 1)
        }
    }

    /// Reopens the UDP socket after an error closed it.
    func reopenSocket() {
        guard self.lifecycle == .running || self.lifecycle == .left, let address = self.socket?.localAddress else {
            return
        }
        self.socket?.close()
        self.log.write(.socket, .error, "cluster UDP socket failed; reopening it", [:], now: self.now)
        self.eventLoop.scheduleTask(in: Self.socketReopenDelay) {
            guard self.lifecycle == .running || self.lifecycle == .left else { return }
            guard let socket = try? GossipSocket(binding: address) else { return self.reopenSocket() }
            self.socket = socket
            socket.startReading(on: self.eventLoop) { DatagramHandler(runner: self) }.whenFailure { _ in
                self.reopenSocket()
            }
        }
    }

    // MARK: Startup

    /// Starts gossiping with the overrides saved before the restart.
    ///
    /// Throws if there is no address to advertise.
    func start(bound: SocketAddress, saved: [BackendOverride]) throws(ClusterError) {
        guard self.lifecycle == .idle else { return }
        guard let addresses = self.chooseAddresses(bound: bound) else { throw .nothingToAdvertise }
        self.addresses = addresses
        self.savedOverrides = saved
        self.lifecycle = .running
        self.logger.notice(
            "gossiping",
            metadata: [
                "address": "\(bound.displayString)", "advertise": "\(addresses.displayString)",
                "key_id": "\(self.sealer.keyID?.description ?? "none")",
            ]
        )
        if self.sealer.keyID == nil {
            self.logger.warning("the cluster is insecure: anyone who can reach its port can forge messages")
        }
        self.startGossipMachine()
        self.startPeriodicTasks()
    }

    /// Starts a standalone node as an unreachable cluster of one.
    func startStandalone(saved: [BackendOverride]) {
        guard self.lifecycle == .idle else { return }
        self.savedOverrides = saved
        self.lifecycle = .running
        self.startGossipMachine()
    }

    private func chooseAddresses(bound: SocketAddress) -> LocalGossipAddresses? {
        LocalGossipAddresses(
            bound: bound,
            advertise: self.settings.advertise,
            seeds: self.seeds.resolvedAddresses,
            isOnThisHost: { self.seeds.isOnThisHost($0) }
        )
    }

    /// Reselects the advertised addresses, unless one is configured, and announces any change.
    ///
    /// Addresses that the host still has are kept unless another has a stronger
    /// ``LocalGossipAddresses/SelectionReason``.
    func refreshAddresses() {
        guard self.lifecycle == .running, let before = self.addresses, before.selectionReason < .configured,
            let chosen = self.chooseAddresses(bound: before.bound)
        else { return }
        let addresses = chosen.preferringPrevious(before, hostAddresses: self.seeds.hostAddresses)
        self.addresses = addresses
        guard addresses.allAdvertised != before.allAdvertised else { return }
        self.logger.notice("advertised address changed", metadata: ["advertise": "\(addresses.displayString)"])
        self.dispatch(.addresses(addresses.allAdvertised))
    }

    private func startGossipMachine() {
        guard let address = self.addresses?.advertised ?? SeedTable.placeholderAddress else { return }
        var settings = self.settings.gossip
        if let addresses = self.addresses {
            settings.ipVersions = addresses.ipVersions
        } else {
            (settings.maxNameLength, settings.discoveryTimeout) = (.max, .zero)
        }
        self.machine = GossipMachine(
            localIdentity: self.localIdentity,
            address: address,
            metadata: self.metadata,
            settings: settings,
            seed: UInt64.random(in: .min ... .max)
        )
        if let addresses = self.addresses { self.dispatch(.addresses(addresses.allAdvertised)) }
        self.dispatch(.restoreOverrides(self.savedOverrides))
        if let digest = self.certificateDigest { self.dispatch(.certificates(digest: digest)) }
        // When gossip restarts, also contact the previously known members, since no seeds may be configured.
        let former = (self.view?.liveMembers ?? []).filter { $0.identity.name != self.localIdentity.name }
            .flatMap { [$0.address] + $0.otherAddresses }
        let seeds = self.addresses.map { self.seeds.addresses(for: $0) + former.filter($0.canReach) } ?? []
        self.seedsIncludeFormerMembers = !former.isEmpty
        self.dispatch(.start(seeds: seeds))
        self.areHealthReportsStale = true
    }

    /// Restarts the gossip machine with an epoch later than the one that the cluster remembers for this node's name.
    func restartWithNewEpoch(after holder: MemberIdentity) {
        guard self.lifecycle == .running else { return }
        if let gossipRestartedAt, self.now - gossipRestartedAt < Self.minGossipRestartInterval {
            let pause = TimeAmount(Self.minGossipRestartInterval)
            self.eventLoop.scheduleTask(in: pause) { self.restartWithNewEpoch(after: holder) }
            return
        }
        guard holder.epoch < Self.maxEpoch else {
            self.log.write(
                .epochChange,
                .error,
                "the cluster has a start time in the far future for this node's name: rename the node",
                ["name": "\(holder.name)", "epoch": "\(holder.epoch)"],
                now: self.now
            )
            return
        }
        self.gossipRestartedAt = self.now
        let epoch = MemberIdentity.epoch(beginningAt: max(self.wallClock(), holder.epoch + 1))
        self.log.write(
            .epochChange,
            .warning,
            "the cluster has a later start time for this node; rejoining with a new epoch: check the clock",
            ["epoch": "\(epoch)", "remembered": "\(holder.epoch)"],
            now: self.now
        )
        self.restartGossipMachine(as: MemberIdentity(name: self.localIdentity.name, epoch: epoch))
    }

    /// Replaces the gossip machine by one with a new identity, which makes this a new node to the others.
    func restartGossipMachine(as local: MemberIdentity) {
        self.localIdentity = local
        self.client.cancelAll()
        self.peerQueryClient.failAll()
        self.dropPendingEvents()
        for member in self.view?.liveMembers ?? [] where member.identity.name != self.localIdentity.name {
            self.handleMemberGone(member.identity)
        }
        self.sealer.restart(as: self.localIdentity)
        self.opener.restart(as: self.localIdentity)
        self.startGossipMachine()
    }

    /// The latest epoch that members accept.
    private static let maxEpoch: UInt64 = 1 << 47 - 1

    // MARK: Keys

    /// Replaces the cluster keys used to encrypt and decrypt gossip traffic.
    func replaceKeys(_ ring: KeyRing) {
        let before = self.sealer.keyID
        self.sealer.replaceKeys(ring)
        self.opener.replaceKeys(ring)
        let metadata: Logger.Metadata = ["key_id": "\(ring.sealingKey.id)", "keys": "\(ring.keys.count)"]
        if before != ring.sealingKey.id {
            self.logger.notice("active cluster key changed", metadata: metadata)
        } else {
            self.logger.info("cluster keys reloaded", metadata: metadata)
        }
    }

    // MARK: Shutdown

    /// Announces that this node leaves.
    ///
    /// - Returns: Whether there were other live members.
    func leave() -> Bool {
        guard self.lifecycle == .running else { return false }
        let others = self.view?.liveMembers.contains { $0.identity.name != self.localIdentity.name } ?? false
        self.dispatch(.leave)
        self.lifecycle = .left
        self.stopPeriodicTasks()
        self.logger.notice("left the cluster")
        return others
    }

    func close() {
        guard self.lifecycle != .closed else { return }
        self.lifecycle = .closed
        self.stopPeriodicTasks()
        self.stopTimer()
        self.seedLookup.close()
        self.client.cancelAll()
        self.peerQueryClient.failAll()
        self.server.close()
        self.socket?.close()
        for question in self.peerLookupWaiters.keys { self.completeLookup(nil, for: question) }
        for name in self.certificateRequests.keys { self.completeCertificateRequest(nil, of: name) }
    }
}

extension ClusterError {
    fileprivate init(binding address: SocketAddress, _ error: any Error) {
        let reason = (error as? IOError).map { String(cString: strerror($0.errnoCode)) } ?? "\(error)"
        self = .cannotBind(address: address.displayString, reason: reason)
    }
}
