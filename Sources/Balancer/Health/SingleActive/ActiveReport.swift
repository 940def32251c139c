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
        var backend: String = ""
        var state: BackendState = .unchecked

        package init() {}

        package init(_ backend: String, _ state: BackendState) { (self.backend, self.state) = (backend, state) }

        package mutating func pack(_ packer: inout BinaryPacker) {
            packer.packString(&backend)
            packer.packEnum(&state, fallback: .down)
        }
    }

    struct Entry: BinaryPackable, Equatable, Sendable {
        var pool: String = ""
        var choice: ActiveChoice?
        /// Whether the member has no sessions on other backends than the chosen one, and opens none.
        var isClear: Bool = false
        /// The backends in order of preference.
        var votes: [Vote] = []

        /// Returns a backend's state, or nil if the member does not have it.
        func state(of backend: String) -> BackendState? { votes.first { $0.backend == backend }?.state }

        mutating func pack(_ packer: inout BinaryPacker) {
            packer.packString(&pool)
            packer.packOptional(&choice)
            packer.packBool(&isClear)
            packer.packList(&votes)
        }
    }

    var sender: Member = Member(name: "", epoch: 0)
    /// A number that increases with each change of the report.
    var sequence: UInt64 = 0
    var entries: [Entry] = []

    package init() {}

    package mutating func pack(_ packer: inout BinaryPacker) {
        packer.packString(&sender.name)
        packer.packInteger(&sender.epoch)
        packer.packInteger(&sequence)
        packer.packList(&entries)
    }
}
