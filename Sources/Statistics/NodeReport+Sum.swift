extension NodeReport {
    /// The maximum number of log messages in a cluster report.
    private static let maxLogMessages = 50
    /// Identical log messages from different members within this many seconds are treated as one event.
    private static let duplicateWindowSeconds: Int64 = 30

    /// Prepares one member's report as the base to which the others are added.
    package mutating func beginClusterTotal(as member: String) {
        for index in messages.indices { messages[index].member = member }
        for pool in pools.indices {
            for backend in pools[pool].backends.indices {
                pools[pool].backends[backend].inFlight.local = Int(pools[pool].backends[backend].traffic.inFlight)
            }
        }
    }

    /// Adds the report of another member, whose configuration may differ.
    package mutating func add(_ other: NodeReport, of member: String) {
        traffic += other.traffic
        merge(&pools, other.pools, by: \.name) { $0.add($1, of: member) }
        merge(&listeners, other.listeners, by: \.name) { $0.add($1) }
        merge(&certificates, other.certificates, by: { $0.user + " " + $0.file }) { own, new in
            guard own.expiry != new.expiry else { return }
            own.differingExpiries = (own.differingExpiries ?? []) + [.init(member: member, expiry: new.expiry)]
        }
        // Several hosts may report errors for the same container.
        let known = Set(originErrors)
        originErrors += other.originErrors.filter { !known.contains($0) }
        for message in other.messages { add(message, of: member) }
        messages.sort { ($0.time, $0.member) < ($1.time, $1.member) }
        messages.removeFirst(max(0, messages.count - Self.maxLogMessages))
    }

    /// Adds another member's log message, merging messages about the same event.
    private mutating func add(_ message: LoggedMessage, of member: String) {
        let same = messages.lastIndex { known in
            abs(known.time - message.time) <= Self.duplicateWindowSeconds && known.text == message.text
                && known.member != member && known.otherMembers?.contains(member) != true
        }
        guard let same else {
            var message = message
            message.member = member
            messages.append(message)
            return
        }
        messages[same].otherMembers = (messages[same].otherMembers ?? []) + [member]
    }
}

extension PoolReport {
    fileprivate mutating func add(_ other: PoolReport, of member: String) {
        waiting &+= other.waiting
        traffic += other.traffic
        merge(&backends, other.backends, by: \.name) { own, new in
            own.traffic += new.traffic
            if let sessions = new.sessions { own.sessions = own.sessions?.merged(with: sessions) ?? sessions }
            own.lastSuccess = [own.lastSuccess, new.lastSuccess].compactMap(\.self).max()
            guard own.state != new.state else { return }
            own.differingStates =
                (own.differingStates ?? []) + [.init(member: member, state: new.state, reason: new.down?.reason)]
        }
    }
}

extension ListenerReport {
    fileprivate mutating func add(_ other: ListenerReport) {
        traffic += other.traffic
        if let theirs = other.versions {
            var sum = versions ?? []
            merge(&sum, theirs, by: \.version) { $0.requests &+= $1.requests }
            versions = sum
        }
        // Routes have no names, so their counters can be summed only if both members have the same route list.
        guard routes.count == other.routes.count, zip(routes, other.routes).allSatisfy({ $0.match == $1.match }) else {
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
