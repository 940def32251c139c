/// The result of a connectivity survey between members.
package struct ConnectivitySurveyResult: Sendable, Equatable {
    package enum ResponseStatus: String, Sendable, Equatable {
        /// The member reported its connectivity.
        case responded = "told"
        /// The member was unreachable over TCP or timed out.
        case unreachable = "silent"
    }

    /// A member included in the connectivity survey, and whether it reported its results.
    package struct Member: Sendable, Equatable {
        package var name: String
        /// The member's advertised gossip address.
        package var address: PeerAddress
        /// Whether the member is live.
        ///
        /// Recently dead members are surveyed too, since they may only be unreachable.
        package var isLive: Bool
        package var status: ResponseStatus
    }

    /// The network path from one member to another.
    package struct Path: Sendable, Equatable {
        /// The name of the source member.
        package var from: String
        /// The name of the destination member.
        package var to: String
        /// Whether UDP packets get through; nil when that was not found out.
        package var isUDPReachable: Bool?
        /// Whether TCP connections succeed; nil when that was not found out.
        package var isTCPReachable: Bool?
    }

    /// The members, this node included, by name.
    package var members: [Member]
    /// The number of paths on which both UDP and TCP work.
    package var workingNetworkPathCount: Int
    /// The failed or undetermined paths from members that responded.
    package var failedPaths: [Path]
}
