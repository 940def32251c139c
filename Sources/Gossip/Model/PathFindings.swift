/// Which members reach which, as they themselves found out when an operator asked.
package struct PathFindings: Sendable, Equatable {
    package enum Answer: String, Sendable, Equatable {
        /// It reported which members it reaches.
        case told
        /// It runs a release that does not support the question.
        case older
        /// It could not be asked over TCP, or did not answer in time.
        case silent
    }

    /// A member that took part in the survey, both as one to ask and as one to reach.
    package struct Member: Sendable, Equatable {
        package var name: String
        /// The address that it advertises for packets and transfers.
        package var address: PeerAddress
        /// Whether it counts as living; members that died within the last minutes take part too, since they may be alive but
        /// unreachable.
        package var isLiving: Bool
        package var answer: Answer
    }

    /// The network path from one member to another.
    package struct Path: Sendable, Equatable {
        /// The name of the member that sends.
        package var from: String
        /// The name of the member that is to be reached.
        package var to: String
        /// Whether UDP packets get through; nil when that was not found out.
        package var udp: Bool?
        /// Whether TCP connections succeed; nil when that was not found out.
        package var tcp: Bool?
    }

    /// The members, this node included, by name.
    package var members: [Member]
    /// The number of paths on which both UDP and TCP work.
    package var passing: Int
    /// All other paths from members that answered.
    package var faults: [Path]
}
