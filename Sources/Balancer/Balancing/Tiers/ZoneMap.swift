import Base

/// The measured distance and traffic of each zone of a pool, as seen from this node.
///
/// Backends without a zone form the zone with the empty name.
package struct ZoneMap: Sendable {
    package struct Zone: Sendable {
        /// The round-trip time in microseconds, which ignores small changes so that the order of zones is stable.
        package fileprivate(set) var distance: Int?
        package fileprivate(set) var rank: Int = 0
        fileprivate var samples: [Int] = []
        fileprivate var requests: Double = 0
    }

    /// The number of samples whose minimum is the distance, since congestion only ever adds delay.
    private static let sampleCount: Int = 8
    private static let trafficMemory: Duration = .seconds(5)

    package private(set) var zones: [String: Zone] = [:]
    private var decayedAt: Duration = .zero

    package init() {}

    /// Sets the pool's zones and ranks them: `local` first, then the others by distance if `isByDistance`.
    ///
    /// A zone without a measurement joins the nearest of the others, where its first connection measures it.
    package mutating func rank(_ names: Set<String>, local: String, isByDistance: Bool) {
        zones = Dictionary(uniqueKeysWithValues: names.map { ($0, zones[$0] ?? Zone()) })
        var rank: Int = names.contains(local) ? 1 : 0
        var nearest: Int?
        for (name, zone) in zones.sorted(by: { $0.value.distance ?? -1 < $1.value.distance ?? -1 }) {
            if isByDistance, name != local, let distance = zone.distance {
                if let first = nearest, distance > first + first / 4 + 2_000 {
                    (rank, nearest) = (min(rank + 1, TierID.maxZoneRanks - 1), distance)
                }
                nearest = nearest ?? distance
            }
            zones[name]?.rank = name == local ? 0 : rank
        }
    }

    /// Adds a round-trip time in microseconds, and returns whether the zones must be ranked again.
    package mutating func record(roundTrip: Int, to name: String) -> Bool {
        guard let zone = zones[name] else { return false }
        let samples: [Int] = zone.samples.suffix(Self.sampleCount - 1) + [roundTrip]
        let measured: Int = samples.reduce(roundTrip, min)
        zones[name]?.samples = samples
        if let known = zone.distance, abs(measured - known) <= known / 5 + 500 { return false }
        zones[name]?.distance = measured
        return true
    }

    package mutating func count(requests: Int, in name: String, now: Duration) {
        if now - decayedAt > PoolWeigher.updateInterval {
            let kept: Double = Math.exp((decayedAt - now) / Self.trafficMemory)
            for name in Array(zones.keys) { zones[name]?.requests *= kept }
            decayedAt = now
        }
        zones[name]?.requests += Double(requests)
    }

    /// The fraction of this node's latest requests that a zone served.
    package func share(of zone: Zone) -> Double {
        zone.requests > 0 ? zone.requests / zones.values.reduce(0) { $0 + $1.requests } : 0
    }
}
