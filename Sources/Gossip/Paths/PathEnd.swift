/// One end of a network path: a member that is to be reached or asked.
struct PathEnd: Sendable {
    let name: String
    let target: Ping.Target
    /// Where this node sends to it.
    let address: PeerAddress
    let isLiving: Bool
    /// Whether its release supports path requests; true also while its protocol number is not known.
    let canTell: Bool

    init(_ entry: MemberEntry) {
        name = entry.identity.name
        target = entry.target
        address = entry.address
        isLiving = entry.isLiving
        canTell = entry.protocolNumber.map { $0 >= GossipProtocol.paths } ?? true
    }

    /// The hash of its name, which identifies it in requests and answers.
    var nameHash: UInt64 { target.nameHash }
}
