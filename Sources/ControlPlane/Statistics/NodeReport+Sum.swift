extension NodeReport {
    /// The maximum number of log messages in a cluster report.
    private static let maxLogMessages = 50
    /// Identical log messages from different members within this many seconds are treated as one event.
    private static let logDeduplicationSeconds: Int64 = 30

    /// Prepares one member's statistics report as the start of a cluster total, to which the other members' reports are
    /// added.
    package mutating func beginClusterTotal(firstMember member: String) {
        for index in recentLogMessages.indices { recentLogMessages[index].member = member }
        for index in problems.indices { problems[index].member = member }
        for pool in pools.indices {
            for backend in pools[pool].backends.indices {
                pools[pool].backends[backend].inFlight.local = Int(pools[pool].backends[backend].traffic.inFlight)
            }
        }
    }

    /// Adds the report of another member, whose configuration may differ.
    package mutating func add(_ other: NodeReport, fromMember member: String) {
        traffic += other.traffic
        if var sum = other.cache {
            sum.add(cache ?? CacheReport())
            cache = sum
        }
        merge(&pools, other.pools, by: \.name) { $0.add($1, fromMember: member) }
        merge(&listeners, other.listeners, by: \.name) { $0.add($1) }
        merge(&certificates, other.certificates, by: { $0.presentedBy + " " + $0.file }) { own, new in
            guard own.expiryUnixSeconds != new.expiryUnixSeconds else { return }
            own.differingExpiries =
                (own.differingExpiries ?? []) + [.init(member: member, expiryUnixSeconds: new.expiryUnixSeconds)]
        }
        // Deduplicate configuration errors and warnings, since several hosts may report them for the same container.
        let known = Set(sourceDiagnostics)
        sourceDiagnostics += other.sourceDiagnostics.filter { !known.contains($0) }
        for var problem in other.problems {
            problem.member = member
            problems.append(problem)
        }
        for message in other.recentLogMessages { add(message, fromMember: member) }
        recentLogMessages.sort { ($0.unixSeconds, $0.member) < ($1.unixSeconds, $1.member) }
        recentLogMessages.removeFirst(max(0, recentLogMessages.count - Self.maxLogMessages))
    }

    /// Adds another member's log message, merging messages about the same event.
    private mutating func add(_ message: LoggedMessage, fromMember member: String) {
        let same = recentLogMessages.lastIndex { known in
            abs(known.unixSeconds - message.unixSeconds) <= Self.logDeduplicationSeconds && known.text == message.text
                && known.member != member && known.otherMembers?.contains(member) != true
        }
        guard let same else {
            var message = message
            message.member = member
            recentLogMessages.append(message)
            return
        }
        recentLogMessages[same].otherMembers = (recentLogMessages[same].otherMembers ?? []) + [member]
    }
}

extension PoolReport {
    fileprivate mutating func add(_ other: PoolReport, fromMember member: String) {
        // A member's statistics may predate its setting, so its current report must lack the pool too.
        if other.active == nil, active?.nonparticipants.contains(member) == true, active?.disagreements[member] == nil {
            active?.disagreements[member] = "not_enabled"
        }
        queuedRequestCount &+= other.queuedRequestCount
        listShrinkage = listShrinkage ?? other.listShrinkage
        isUnrouted = isUnrouted && other.isUnrouted
        lacksHealthyContainers = lacksHealthyContainers && other.lacksHealthyContainers
        failureWindow = failureWindow(adding: other)
        traffic += other.traffic
        if var sum = other.cacheRequests {
            sum.add(cacheRequests ?? CacheRequestCounts())
            cacheRequests = sum
        }
        merge(&backends, other.backends, by: \.name) { own, new in
            own.traffic += new.traffic
            if let sessions = new.recentStickySessions {
                own.recentStickySessions = own.recentStickySessions?.merged(with: sessions) ?? sessions
            }
            own.lastSuccessUnixSeconds = [own.lastSuccessUnixSeconds, new.lastSuccessUnixSeconds].compactMap(\.self)
                .max()
            if new.idleReason == nil { own.idleReason = nil }
            own.failing = own.failing ?? new.failing.map { "\($0) (at \(member))" }
            if own.recentFailures?.lastError == nil { own.recentFailures?.lastError = new.recentFailures?.lastError }
            guard own.state != new.state else { return }
            own.differingStates =
                (own.differingStates ?? []) + [.init(member: member, state: new.state, reason: new.stateReason)]
        }
    }
}

extension ListenerReport {
    fileprivate mutating func add(_ other: ListenerReport) {
        traffic += other.traffic
        if let theirs = other.requestsByHTTPVersion {
            var sum = requestsByHTTPVersion ?? []
            merge(&sum, theirs, by: \.version) { $0.requests &+= $1.requests }
            requestsByHTTPVersion = sum
        }
        // Routes have no names, so their counters can be summed only if both members have the same route list.
        guard routes.count == other.routes.count,
            zip(routes, other.routes).allSatisfy({ $0.matchDescription == $1.matchDescription })
        else {
            return
        }
        for index in routes.indices { routes[index].traffic += other.routes[index].traffic }
    }
}

/// Merges elements with the same name and appends the rest.
///
/// Members usually have identical lists, so the same index is tried before a lookup.
private func merge<Element, Name: Hashable>(
    _ own: inout [Element],
    _ others: [Element],
    by name: (Element) -> Name,
    add: (inout Element, Element) -> Void
) {
    var indices: [Name: Int]?
    for (index, other) in others.enumerated() {
        if index < own.count, name(own[index]) == name(other) {
            add(&own[index], other)
            continue
        }
        let known =
            indices ?? Dictionary(own.enumerated().map { (name($1), $0) }, uniquingKeysWith: { first, _ in first })
        indices = known
        if let index = known[name(other)] { add(&own[index], other) } else { own.append(other) }
    }
}
