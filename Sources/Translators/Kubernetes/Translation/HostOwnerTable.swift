/// A namespace's right to a host, where the current Ingresses alone do not show it.
struct HostReservation: Codable, Equatable, Sendable {
    var namespace: String
    /// The creation time of the newest Ingress of another namespace that was rejected, in Unix seconds.
    var newestRejectedTime: Int?
    /// When the reservation ends, in Unix seconds; nil while the namespace has an Ingress for the host.
    var expiry: Int?

    private enum CodingKeys: String, CodingKey {
        case namespace, expiry
        case newestRejectedTime = "newest_rejected"
    }
}

/// Decides which namespace owns each host.
///
/// A free host goes to the namespace of its oldest Ingress, which keeps it whatever the age of later claims. After the
/// owner's last Ingress is deleted, the host stays reserved for a while, so that recreating the Ingress does not lose
/// it. Ingresses that were rejected stay rejected meanwhile. A newer one is served until the owner returns, so that
/// moving a host to another namespace causes no outage.
struct HostOwnerTable: Sendable {
    /// How long a host stays reserved for a namespace that no longer has an Ingress for it.
    static let holdSeconds: Int = 600

    /// The hosts that several namespaces claim, or whose owner has no Ingress.
    private(set) var reservations: [String: HostReservation] = [:]
    /// The owners of all other hosts.
    private var soleOwners: [String: String] = [:]
    /// The time in Unix seconds.
    private var now: Int = 0

    /// Records the Ingresses that claim a host, and returns the namespace that may use it, if any.
    mutating func assign(_ host: String, among claimants: [ManagedIngress]) -> String? {
        let former: HostReservation? =
            reservations.removeValue(forKey: host)
            ?? soleOwners.removeValue(forKey: host).map { HostReservation(namespace: $0) }
        var owner: String? = former?.namespace
        if var former, !claimants.contains(where: { $0.namespace == owner }) {
            let rejectedUntil: Int = former.newestRejectedTime ?? .min
            owner = Self.oldestNamespace(of: claimants.filter { $0.creationTime > rejectedUntil })
            // The limit applies if the expiry comes from a clock that was ahead.
            let expiry: Int = min(former.expiry ?? .max, now + Self.holdSeconds)
            if now < expiry {
                former.expiry = expiry
                reservations[host] = former
                return owner ?? former.namespace
            }
        }
        guard let owner = owner ?? Self.oldestNamespace(of: claimants) else { return nil }
        if let newest = claimants.lazy.filter({ $0.namespace != owner }).map(\.creationTime).max() {
            reservations[host] = HostReservation(namespace: owner, newestRejectedTime: newest)
        } else {
            soleOwners[host] = owner
        }
        return owner
    }

    /// Sets the time, and returns the hosts whose reservation has ended and that must be assigned again.
    mutating func advance(to now: Int) -> [String] {
        self.now = now
        return reservations.compactMap { $1.expiry ?? .max <= now ? $0 : nil }
    }

    /// Takes over the reservations of another node or an earlier process, and returns the hosts to assign again.
    mutating func adopt(_ adopted: [String: HostReservation]) -> [String] {
        let ended: [String] = reservations.compactMap { $1.expiry != nil && adopted[$0] == nil ? $0 : nil }
        let changed: [String: HostReservation] = adopted.filter { reservations[$0] != $1 }
        for host in ended { reservations[host] = nil }
        for (host, reservation) in changed { (reservations[host], soleOwners[host]) = (reservation, nil) }
        return ended + changed.keys
    }

    private static func oldestNamespace(of ingresses: [ManagedIngress]) -> String? {
        ingresses.min { $0.isOlder(than: $1) }?.namespace
    }
}
