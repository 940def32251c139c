import ApusConfiguration
import Backends
import Logging
import NIOConcurrencyHelpers
import NIOCore

/// Load shedding: rejects new connections before file descriptors or memory run out.
extension ProxyServer {
    /// The descriptors reserved for event loops, listeners, logs, the cluster and the admin API.
    private static let ownFiles = 32
    private static let ownFilesPerLoop = 4
    /// Nanoseconds after which idle connections are closed while the node is at its limit.
    private static let quietWhenFull: UInt64 = 5_000_000_000
    private static let tellingInterval = Duration.seconds(60)

    /// The node's connection limit and its inputs.
    struct Capacity {
        var ceiling: AdaptiveConnectionLimit
        /// The memory limit in bytes.
        let memory: Int
        /// Whether the instances of the host share that memory.
        let isMemoryShared: Bool
        /// The total number of rejected clients at the last check.
        var turnedAway: UInt64 = 0
        var toldAt: Duration?
    }

    /// The limits and caches that a listener shares with the others.
    func limits(_ slots: ListenerConcurrencyLimits) -> ListenerSettings.SharedResources {
        ListenerSettings.SharedResources(
            slots: slots,
            requests: self.requests,
            buckets: self.buckets,
            clients: self.clientCounts,
            findings: self.findings,
            issued: self.issued,
            maps: self.maps.present,
            bans: (self.bans, self.neverBanned.withLockedValue { $0 }),
            signIns: self.signIns
        )
    }

    /// Returns the initial capacity: half the descriptors, since each client may also need a backend connection.
    static func room(_ node: Configuration.NodeSettings, loops: Int) -> Capacity {
        let files = ProcessLimits.raiseFiles() - self.ownFiles - self.ownFilesPerLoop * loops
        let most = node.maxConnections ?? max(loops, files / 2)
        let ceiling = AdaptiveConnectionLimit(least: loops, most: most)
        if let memory = node.maxMemory { return Capacity(ceiling: ceiling, memory: memory, isMemoryShared: false) }
        let memory = ProcessLimits.memory
        return Capacity(ceiling: ceiling, memory: memory.bytes, isMemoryShared: !memory.isOwn)
    }

    /// Checks memory and connections, and adapts the limit on connections; to be called every second.
    package func reviewRoom() async {
        var turnedAway: UInt64 = 0
        for worker in self.workers {
            let seen = try? await worker.eventLoop.submit {
                (total: worker.clients.turnedAwayTotal, abuses: worker.abuses.take(), refused: worker.refused.take())
            }.get()
            turnedAway &+= seen?.total ?? 0
            self.tell(seen?.abuses ?? [])
            self.tell(seen?.refused ?? RejectedClientLog(), now: PoolSupervisor.now)
        }
        let memory = Double(ProcessLimits.memoryInUse ?? 0)
        // The instances share connections evenly, so each is taken to use as much memory as this one.
        let instances = self.cluster.siblings.count(where: \.isAlive) + 1
        let (count, all) = (self.clients.count, turnedAway)
        let (most, isFull) = self.room.withLockedValue { room in
            let part = memory * Double(room.isMemoryShared ? instances : 1) / Double(room.memory)
            room.ceiling.look(memory: part, connections: count)
            defer { room.turnedAway = all }
            return (room.ceiling.value, all > room.turnedAway)
        }
        self.clients.setLimit(most)
        guard isFull else { return }
        for worker in self.workers {
            worker.eventLoop.execute {
                worker.closeQuietConnections(quiet: Self.quietWhenFull, now: NIODeadline.now().uptimeNanoseconds)
            }
        }
        self.tellOfRoom(most)
    }

    private func tellOfRoom(_ most: Int) {
        let now = PoolSupervisor.now
        let (isDue, isMemoryShort) = self.room.withLockedValue { room in
            let isDue = room.toldAt.map { now - $0 >= Self.tellingInterval } ?? true
            if isDue { room.toldAt = now }
            return (isDue, room.ceiling.value < room.ceiling.most)
        }
        guard isDue else { return }
        self.logger.error(
            "connection limit reached; rejecting new connections with 503",
            metadata: [
                "connections": "\(most)",
                "remedy": isMemoryShort ? "more memory" : "more descriptors (LimitNOFILE=) or node.max_connections",
            ]
        )
    }
}
