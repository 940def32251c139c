package import Statistics

/// A shared configuration by the number of the rollout that has brought it.
package struct Edition: Packable, Sendable, Hashable {
    package var number = 0
    /// That of its packed bundle.
    package var hash = ""

    package init() {}

    package init(number: Int, hash: String) { (self.number, self.hash) = (number, hash) }

    package mutating func pack(_ packer: inout Packer) {
        packer.number(&number)
        packer.text(&hash)
    }
}

/// One attempt to give all hosts a configuration, and how far it has come.
package struct Rollout: Packable, Sendable, Equatable {
    package enum State: String, Sendable {
        case running
        /// All hosts serve it.
        case done
        /// It could not be judged, and hosts have gone back; a side of a split that has come further decides otherwise.
        case abandoned
        /// A node has found an error or harm, or an operator has taken it back: no host ever keeps it.
        case rejected
    }

    /// Hosts that take it at one time.
    package struct Step: Packable, Sendable, Equatable {
        package var hosts: [String] = []
        /// Milliseconds since 1970, for people alone; 0 before it has begun.
        package var began: UInt64 = 0

        package init() {}

        init(_ hosts: [String]) { self.hosts = hosts }

        package mutating func pack(_ packer: inout Packer) {
            packer.texts(&hosts)
            packer.number(&began)
        }
    }

    /// What an operator says of it.
    package struct Wish: Sendable, Equatable {
        /// Milliseconds for which the first host is watched at least.
        package var watch: UInt64 = 60_000
        /// Requests that it has to get meanwhile.
        package var requests = 500
        package var by = ""
        package var note = ""

        package init() {}
    }

    /// Tells it from another one that has got the same number.
    package var id: UInt64 = 0
    package var edition = Edition()
    /// What hosts have served before; nil for their own files alone.
    package var base: Edition?
    package var wish = Wish()
    /// The node that has got the files first.
    package var origin = ""
    package var steps: [Step] = []
    /// How many steps have begun; 0 while the nodes check it.
    package var step = 0
    package var state = State.running
    /// Why it has not been completed.
    package var reasons: [String] = []
    /// Milliseconds since 1970, for people alone.
    package var times: (began: UInt64, ended: UInt64) = (0, 0)

    package init() {}

    package static func == (one: Self, other: Self) -> Bool { Packer.bytes(one) == Packer.bytes(other) }

    package var hosts: [String] { steps.flatMap(\.hosts) }

    /// What a host has to serve by it.
    package func edition(for host: String) -> Edition? {
        state == .done || state == .running && steps.prefix(step).contains { $0.hosts.contains(host) } ? edition : base
    }

    /// Of two rollouts the higher one holds.
    var rank: (Int, Int, UInt64) { (edition.number, hosts.count, id) }

    /// Of two accounts of one rollout the higher one holds; no clock has a part in that.
    func isFurther(than other: Self) -> Bool {
        func progress(_ one: Self) -> (Int, Int) {
            switch one.state {
            case .running: (0, 2 * one.step)
            case .abandoned: (0, 2 * one.step + 1)
            case .done: (1, 0)
            case .rejected: (2, one.step)
            }
        }
        guard progress(self) == progress(other) else { return progress(self) > progress(other) }
        return Packer.bytes(other).lexicographicallyPrecedes(Packer.bytes(self))
    }

    package mutating func pack(_ packer: inout Packer) {
        packer.number(&id)
        packer.number(&edition.number)
        packer.text(&edition.hash)
        packer.optional(&base)
        packer.number(&wish.watch)
        packer.number(&wish.requests)
        packer.text(&wish.by)
        packer.text(&wish.note)
        packer.text(&origin)
        packer.list(&steps)
        packer.number(&step)
        packer.name(&state, unknown: .abandoned)
        packer.texts(&reasons)
        packer.number(&times.began)
        packer.number(&times.ended)
    }
}

/// The last rollouts of a cluster.
///
/// Nodes that merge their books in any order come to the same one.
package struct RolloutBook: Packable, Sendable, Equatable {
    package static let countMax = 10

    /// The one that holds first.
    package private(set) var rollouts: [Rollout] = []

    package init() {}

    package var current: Rollout? { rollouts.first }

    /// What the hosts serve that no running rollout has reached.
    package var settled: Edition? { current.flatMap { $0.state == .done ? $0.edition : $0.base } }

    /// What they served before that; nil where that is not known.
    package var previous: Edition? { rollouts.first { $0.edition == settled }?.base }

    /// The hashes of the bundles that nodes keep.
    package var hashes: Set<String> { Set(rollouts.flatMap { [$0.edition, $0.base] }.compactMap { $0?.hash }) }

    /// The edition with a number; of two with one number the one that has held.
    package func edition(_ number: Int) -> Edition? {
        (rollouts.map(\.edition) + rollouts.compactMap(\.base)).first { $0.number == number }
    }

    package mutating func merge(_ others: [Rollout]) {
        for other in others {
            guard let index = rollouts.firstIndex(where: { $0.id == other.id }) else {
                rollouts.append(other)
                continue
            }
            if other.isFurther(than: rollouts[index]) { rollouts[index] = other }
        }
        rollouts.sort { $0.rank > $1.rank }
        // However many have failed since, the one whose configuration is served stays.
        let served = settled
        rollouts = rollouts.enumerated().filter { $0.offset < Self.countMax || $0.element.edition == served }.map(
            \.element
        )
    }

    package mutating func pack(_ packer: inout Packer) { packer.list(&rollouts) }
}
