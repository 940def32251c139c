/// Splits a node's traffic between backends in its own zone (the near tier) and the rest (the far tier).
///
/// This follows Envoy's priorities with an overprovisioning factor of 1.4. The near tier takes all traffic while at
/// least 1 / 1.4 = 71 % of its weight is usable. Below that it takes 1.4 times its usable share, and the rest goes to
/// the far tier by weight. Backends that are down, ejected, draining or at reduced weight lower the usable share. If
/// the chosen tier is full, the other one serves.
package struct ZoneTrafficSplit: Sendable, Equatable {
    /// Envoy's overprovisioning factor: the local zone's usable share of weight is multiplied by it before traffic
    /// spills to other zones.
    package static let overprovisioningFactor: Float = 1.4

    /// Returns whether each backend is in this node's zone.
    ///
    /// All backends count as local if the node's zone is nil, empty or has no backend.
    package static func localZoneFlags(zones: [String?], localZone: String?) -> [Bool] {
        guard let localZone, !localZone.isEmpty, zones.contains(localZone) else { return zones.map { _ in true } }
        return zones.map { $0 == localZone }
    }

    /// The share of requests that try backends in this node's zone first, from 0 to 1.
    package let localZoneShare: Float

    /// Computes the split from the current state of all backends.
    package init(_ backends: [BackendSelectionTable.Backend]) {
        var (total, usable): (Float, Float) = (0, 0)
        var hasFar = false
        for backend in backends {
            let effective = backend.isUsable ? backend.effectiveWeight : 0
            if backend.isInLocalZone {
                total += Float(backend.weight)
                usable += effective
            } else if effective > 0 {
                hasFar = true
            }
        }
        localZoneShare = !hasFar ? 1 : total > 0 ? min(1, Self.overprovisioningFactor * usable / total) : 0
    }
}
