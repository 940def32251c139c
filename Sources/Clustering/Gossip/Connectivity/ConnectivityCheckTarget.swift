/// A member to probe or query in a connectivity survey.
struct ConnectivityCheckTarget: Sendable {
    let name: String
    let target: Ping.Target
    /// The address that this node sends to.
    let address: PeerAddress
    let isLive: Bool

    init(_ entry: MemberEntry) {
        name = entry.identity.name
        target = entry.pingTarget
        address = entry.address
        isLive = entry.isLive
    }

    /// The hash of the member's name, which identifies the member in requests and responses.
    var nameHash: UInt64 { target.nameHash }
}
