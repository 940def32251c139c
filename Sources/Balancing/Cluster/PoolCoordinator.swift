/// Coordinates the balancing of one pool on this node with the other nodes.
///
/// It reads the event loops' counters, lets ``WaterFilling`` compute targets, and writes these to the board. All its functions
/// are called on one thread, that of the control side:
///
///     var pool = PoolCoordinator(node: "a", backends: backends)             // for a list of backends and zones
///     let table = PickTable(algorithm: .leastConnections, backends: backends, board: pool.board)
///     pool.setMembers([.init(name: "a"), .init(name: "b")])                 // when members change
///     pool.setBackends(backends)                                            // with every new table
///     let report = pool.publish(now: now)                                   // every gossip interval: tell the others
///     pool.receive(report, from: "b", now: now)                             // what another told
///     pool.refresh(now: now)                                                // every 5 to 20 ms
///
/// while loops pick with ``PickTable/acquire(key:random:tried:)`` and end exchanges with
/// ``BackendLoad/end(nanoseconds:isFailure:)``, from which hold times and arrival rates follow.
package struct PoolCoordinator: Sendable {
    /// The targets and limits that this pool's ``PickTable`` reads.
    package let board: TargetBoard
    /// The state of the algorithm.
    package private(set) var policy: WaterFilling
    private var backends: [PickTable.Backend]
    private var limits: [SharedLimit]
    /// Backends that have a `max_connections`.
    private var limited: [Int] = []
    private var own: [Int]
    private var seen: [BackendLoad.Totals]
    /// The number of picks before the last report, over all backends.
    private var arrivals: Int
    /// Whether this node had nothing in flight at the last refresh, and nothing had ended since the previous one.
    package private(set) var isIdle = true
    private var hadWork = false

    /// A coordinator that knows of no other node; until then balancing follows this node's own counts.
    ///
    /// - Parameters:
    ///   - node: The node's name.
    ///   - backends: All backends of the pool in configured order; names, zones and number must stay as they are.
    ///   - constants: Other numbers than the defaults, for an evaluation.
    package init(
        node: String,
        backends: [PickTable.Backend],
        constants: WaterFilling.Constants = WaterFilling.Constants()
    ) {
        let isNear = backends.map(\.isNear)
        policy = WaterFilling(node: node, backends: backends.map(\.name), isNear: isNear, constants: constants)
        board = TargetBoard(policy.layout)
        self.backends = backends
        limits = backends.map { _ in SharedLimit() }
        own = backends.map(\.load.inFlight)
        seen = backends.map(\.load.totals)
        arrivals = 0
        arrivals = picks
        setBackends(backends)
        writeTies()
    }

    // MARK: Input

    /// Takes in new weights, shares, health and limits, as of a new table.
    ///
    /// - Parameter backends: The same backends in the same order, with the same ``BackendLoad``.
    package mutating func setBackends(_ backends: [PickTable.Backend]) {
        self.backends = backends
        policy.setWeights(backends.map { $0.isUsable ? $0.effectiveWeight : 0 })
        limited = backends.indices.filter { backends[$0].maxConnections != nil }
        for (index, backend) in backends.enumerated() where backend.maxConnections == nil {
            board.write(limit: .max, of: index)
        }
        writeLimits()
    }

    /// Takes over what was known before the pool's list of backends, or anything else about the pool, was changed.
    ///
    /// - Parameters:
    ///   - old: The pool's former coordinator.
    ///   - indices: By backend, its index there; nil for one that is new.
    ///   - members: All living members, with or without this node.
    ///   - now: The time.
    package mutating func takeOver(
        from old: PoolCoordinator,
        indices: [Int?],
        members: [WaterFilling.Member],
        now: Duration
    ) {
        for (index, place) in indices.enumerated() {
            guard let place else { continue }
            (limits[index], own[index], seen[index]) = (old.limits[place], old.own[place], old.seen[place])
        }
        policy.takeOver(from: old.policy, indices: indices)
        // Picks since the last report have not been reported yet.
        arrivals = picks &- max(0, old.picks &- old.arrivals)
        hadWork = old.hadWork || !old.isIdle
        setMembers(members)
        refresh(now: now)
        writeLimits()
    }

    /// The number of picks of the present backends so far, as of the last read of the counters.
    private var picks: Int { zip(own, seen).reduce(0) { $0 &+ $1.0 &+ $1.1.ended } }

    /// Sets which members are alive; reports of others are dropped.
    ///
    /// - Parameter members: All living members, with or without this node.
    /// - Returns: Whether some backend's limit has been raised, so that waiting requests should try again.
    @discardableResult
    package mutating func setMembers(_ members: [WaterFilling.Member]) -> Bool {
        policy.setMembers(members)
        writeTies()
        return writeLimits()
    }

    /// Drops the reports of a member that has restarted.
    ///
    /// - Parameter member: Its name.
    /// - Returns: Whether some backend's limit has been raised.
    @discardableResult
    package mutating func forget(_ member: String) -> Bool {
        policy.forget(member)
        return writeLimits()
    }

    /// Takes in another member's report.
    ///
    /// - Parameters:
    ///   - report: The report.
    ///   - member: Its name.
    ///   - now: When it came.
    /// - Returns: Whether some backend's limit has been raised.
    @discardableResult
    package mutating func receive(_ report: WaterFilling.Report, from member: String, now: Duration) -> Bool {
        policy.receive(report, from: member, now: now)
        // The first report makes the targets usable, so it is applied at once.
        let hasMoreRoom = !policy.isCoordinated && refresh(now: now)
        return writeLimits() || hasMoreRoom
    }

    /// Changes the backends that each member prefers if that is due, so that all backends get their share of a light load.
    ///
    /// Call it with each refresh: until all members have switched, several of them prefer the same backends.
    package mutating func rotateRanks(wallClockMilliseconds: UInt64) {
        if policy.rotateRanks(wallClockMilliseconds: wallClockMilliseconds) { writeTies() }
    }

    // MARK: Results

    /// Makes the report for the others.
    ///
    /// - Parameter now: The time.
    /// - Returns: A report that contains every backend, and whether some backend's limit has been raised.
    package mutating func publish(now: Duration) -> (report: WaterFilling.Report, hasMoreRoom: Bool) {
        look()
        let total = picks
        let report = policy.publish(own: own, arrivals: max(0, total &- arrivals), now: now)
        arrivals = total
        for index in limited { limits[index].publish(own[index]) }
        return (report, writeLimits())
    }

    /// Computes the targets again and writes them to the board.
    ///
    /// - Parameter now: The time.
    /// - Returns: Whether some backend's limit has been raised.
    @discardableResult
    package mutating func refresh(now: Duration) -> Bool {
        look()
        isIdle = !hadWork
        hadWork = false
        let wasCoordinated = policy.isCoordinated
        policy.refresh(own: own, now: now)
        if policy.isCoordinated {
            let (targets, left) = (policy.targetVectors, policy.leftVectors)
            for number in targets.indices {
                // 1 / 0 is infinity, which is the right score for a backend without a share.
                board.block(number).writeReciprocals(1 / targets[number])
                board.block(number).writeRemaining(left[number])
            }
        }
        board.write(isCoordinated: policy.isCoordinated, nodeCount: policy.nodeCount)
        return policy.isCoordinated == wasCoordinated ? false : writeLimits()
    }

    /// Reads the event loops' counters.
    private mutating func look() {
        for index in backends.indices {
            own[index] = max(0, backends[index].load.inFlight)
            let totals = backends[index].load.totals
            let (ended, held) = (totals.ended &- seen[index].ended, totals.nanoseconds &- seen[index].nanoseconds)
            if ended > 0 { policy.recordHold(backend: index, seconds: Double(held) * 1e-9, count: ended) }
            if ended > 0 || own[index] > 0 { hadWork = true }
            seen[index] = totals
        }
    }

    @discardableResult
    private func writeLimits() -> Bool {
        var hasMoreRoom = false
        for index in limited {
            guard let max = backends[index].maxConnections else { continue }
            let limit = limits[index].limit(
                max: max,
                others: policy.reported(index),
                nodes: policy.nodeCount,
                isKnown: policy.isCoordinated
            )
            if board.write(limit: Int32(clamping: limit), of: index) { hasMoreRoom = true }
        }
        return hasMoreRoom
    }

    private func writeTies() {
        let ties = policy.ranks.map { TieDraw.tie(Float($0) / Float(policy.nodeCount)) }
        for (number, vector) in board.layout.vectors(ties).enumerated() { board.block(number).writeTies(vector) }
    }
}
