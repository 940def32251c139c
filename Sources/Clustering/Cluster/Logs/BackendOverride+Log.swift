import Base
import Gossip
import Logging

extension [BackendOverride] {
    /// The maximum number of messages for one update, since a joining node receives all overrides at once.
    private static let maxLoggedChanges: Int = 32

    /// Logs the overrides that were set or cleared through other members since `previous`.
    func logChanges(since previous: [BackendOverride], localNode: String, to logger: Logger) {
        // The lists are sorted and may be long, but usually differ in one place.
        let start: Int = indices.first { $0 == previous.count || self[$0] != previous[$0] } ?? count
        var (new, old): (SubSequence, SubSequence) = (self[start...], previous[start...])
        while let last = new.last, last == old.last { (new, old) = (new.dropLast(), old.dropLast()) }
        let now: UInt64 = WallClock.unixMilliseconds
        func value(of entry: BackendOverride) -> UInt32? { entry.expiry ?? .max > now ? entry.value : nil }
        var values: [BackendOverride.Subject: UInt32] = [:]
        for entry in old { values[entry.subject] = value(of: entry) }
        let changes: [BackendOverride] = new.filter {
            $0.originNodeName != localNode && value(of: $0) != values[$0.subject]
        }
        for change in changes.prefix(Self.maxLoggedChanges) {
            logger.notice(
                "override received",
                metadata: ["change": "\(change.summary)", "origin": "\(change.originNodeName)"]
            )
        }
    }
}

extension BackendOverride {
    fileprivate var summary: String {
        let target: String = "\(subject.pool)/\(subject.backend)"
        switch (subject.property, value) {
        case (.weight, _): return "weight \(target) \(value.map(String.init) ?? "reset")"
        case (.drain, _): return "\(value ?? 0 > 0 ? "drain" : "undrain") \(target)"
        case (.presence, nil): return "undo addition or removal \(target)"
        case (.presence, _): return "\(value == Self.removedFromPoolValue ? "remove" : "add") \(target)"
        }
    }
}
