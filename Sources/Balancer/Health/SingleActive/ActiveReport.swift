package import Base

/// One member's view of all its `single_active` pools, which members exchange as both request and response.
package struct ActiveReport: BinaryPackable, Equatable, Sendable {
    /// A process in the cluster; older ones sort first.
    package struct Member: Hashable, Comparable, Sendable {
        package var name: String
        package var epoch: UInt64

        package init(name: String, epoch: UInt64) { (self.name, self.epoch) = (name, epoch) }

        package static func < (left: Self, right: Self) -> Bool { (left.epoch, left.name) < (right.epoch, right.name) }
    }

    /// A backend's state on one member.
    package struct Vote: BinaryPackable, Equatable, Sendable {
        var target: ActiveTarget = ActiveTarget(name: "", server: nil)
        var state: BackendState = .unchecked

        package init() {}

        package init(_ target: ActiveTarget, _ state: BackendState) { (self.target, self.state) = (target, state) }

        package mutating func pack(_ packer: inout BinaryPacker) {
            packer.packString(&target.name)
            packer.packEnum(&state, fallback: .down)
            packer.packString(&target.server)
        }
    }

    struct Entry: BinaryPackable, Equatable, Sendable {
        var pool: String = ""
        var choice: ActiveChoice?
        /// Whether the member has no sessions on other backends than the chosen one, and opens none.
        var isClear: Bool = false
        /// The backends in order of preference.
        var votes: [Vote] = []
        /// See ``ActiveStateMachine/Input/signature``.
        var signature: UInt64 = 0
        /// The names that the pool had before reloads renamed it.
        var formerNames: [String] = []
        var failsBack: Bool = false
        var quorum: Int?
        /// The server for which the member requests confirmations; it has returned those for any other.
        var claim: String?
        var isFenced: Bool = false
        var side: ActiveSide.Summary?
        var hosts: ActiveHosts = ActiveHosts()
        /// See ``ActiveRoster/isReturning``.
        var isReturning: Bool = false

        func index(of target: ActiveTarget) -> Int? { target.index(in: votes.map { $0.target }) }

        /// Returns a backend as this member has it, or unchanged if it is missing.
        func resolve(_ target: ActiveTarget) -> ActiveTarget { index(of: target).map { votes[$0].target } ?? target }

        /// Returns a backend's state, or nil if the member does not have it.
        func state(of target: ActiveTarget) -> BackendState? { index(of: target).map { votes[$0].state } }

        mutating func pack(_ packer: inout BinaryPacker) {
            packer.packString(&pool)
            packer.packOptional(&choice)
            packer.packBool(&isClear)
            packer.packList(&votes)
            packer.packInteger(&signature)
            packer.packStrings(&formerNames)
            packer.packBool(&failsBack)
            packer.packInteger(&quorum)
            packer.packString(&claim)
            packer.packBool(&isFenced)
            packer.packOptional(&side)
            hosts.pack(&packer)
            packer.packBool(&isReturning)
        }
    }

    /// The report of a third member.
    struct Relayed: BinaryPackable, Equatable, Sendable {
        /// The encoded report, so that decoding does not recurse.
        var bytes: [UInt8] = []
        var ageMilliseconds: UInt32 = 0

        mutating func pack(_ packer: inout BinaryPacker) {
            packer.packBytes(&bytes)
            packer.packInteger(&ageMilliseconds)
        }
    }

    var sender: Member = Member(name: "", epoch: 0)
    /// A number that increases with each change of the report.
    var sequence: UInt64 = 0
    var entries: [Entry] = []
    var host: String?
    /// Whether the sender votes for its host.
    var isVoter: Bool = false
    /// The members to which the sender's requests fail.
    var missing: [String] = []
    /// In a response, the reports of the members that the requester misses.
    var relayed: [Relayed] = []
    /// In a response, the requester's pools whose claims the sender's host confirms.
    var confirmed: [String] = []
    /// The missing members that may count a response of the sender as a vote.
    var voteHolders: [String] = []

    package init() {}

    package mutating func pack(_ packer: inout BinaryPacker) {
        packer.packString(&sender.name)
        packer.packInteger(&sender.epoch)
        packer.packInteger(&sequence)
        packer.packList(&entries)
        packer.packString(&host)
        packer.packBool(&isVoter)
        packer.packStrings(&missing)
        packer.packList(&relayed)
        packer.packStrings(&confirmed)
        packer.packStrings(&voteHolders)
    }
}
