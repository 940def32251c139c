/// A member to probe or query in a connectivity survey.
struct ConnectivityCheckTarget: Sendable {
    let name: String
    let target: Ping.Target
    /// The address that this node sends to.
    let address: PeerAddress
    let isLive: Bool
    /// Whether the member's release supports connectivity surveys.
    ///
    /// Assumed true while its protocol version is unknown.
    let supportsConnectivitySurveys: Bool

    init(_ entry: MemberEntry) {
        name = entry.identity.name
        target = entry.pingTarget
        address = entry.address
        isLive = entry.isLive
        supportsConnectivitySurveys =
            entry.protocolNumber.map { $0 >= GossipProtocolVersion.firstWithConnectivitySurveys } ?? true
    }

    /// The hash of the member's name, which identifies the member in requests and responses.
    var nameHash: UInt64 { target.nameHash }
}
