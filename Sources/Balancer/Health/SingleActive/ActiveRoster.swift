package import Base

/// The hosts that have a pool, including those that may be behind a partition.
package struct ActiveHosts: BinaryPackable, Equatable, Sendable {
    /// The sorted names.
    var names: [String] = []
    /// The most of these hosts that have responded at once; any more are replacements.
    var size: Int = 0

    package init() {}

    package mutating func pack(_ packer: inout BinaryPacker) {
        packer.packStrings(&names)
        // Reports and state files are read by position, so this unused list keeps its place.
        var unused: [String] = []
        packer.packStrings(&unused)
        packer.packInteger(&size)
    }
}

/// Maintains the ``ActiveHosts`` of one pool.
///
/// Only the oldest reachable member removes hosts, and the others copy its list. Silence alone removes no host, or both
/// sides of a partition would end up as majorities.
struct ActiveRoster: Sendable {
    /// How long a stored host counts if gossip never lists it, which is how long gossip lists a dead member.
    private static let storedLifetime: Duration = .seconds(86_400)

    private let createdAt: Duration
    private var names: Set<String> = []
    /// The hosts that gossip has listed, so that they have left or were forgotten once it no longer does.
    private var listed: Set<String> = []
    private var size: Int = 0
    /// The hosts that an operator has forgotten, which another member's list must not bring back.
    private var forgotten: Set<String> = []
    /// The hosts by member name, as gossip last listed them.
    private(set) var members: [String: String] = [:]
    /// Whether this node left the cluster before it started, and has not met ``WitnessRule`` since.
    ///
    /// The hosts that stayed no longer count its host, so it must not add a vote to another side of a partition.
    private(set) var isReturning: Bool = false

    init(now: Duration) { createdAt = now }

    var hosts: ActiveHosts {
        var hosts: ActiveHosts = ActiveHosts()
        hosts.names = names.sorted()
        hosts.size = size
        return hosts
    }

    /// Returns the hosts that count, which excludes those on which all reachable members are returning.
    func countedHosts(in view: ActiveView) -> [String] { Array(names.subtracting(returningHosts(in: view))) }

    mutating func rejoin() { isReturning = false }

    /// Returns the members of some hosts, with their hosts; a host without known members stands for itself.
    func members(on isIncluded: (_ host: String) -> Bool) -> [String: String] {
        let unnamed: [(String, String)] = names.subtracting(members.values).map { ($0, $0) }
        return members.merging(unnamed) { member, _ in member }.filter { isIncluded($0.value) }
    }

    /// Removes a member, and its host unless that has another.
    mutating func forget(member: String, on host: String) {
        members[member] = nil
        if !members.values.contains(host), names.remove(host) != nil { forgotten.insert(host) }
    }

    mutating func update(_ input: ActiveStateMachine.Input, in view: ActiveView) {
        if names.isEmpty, !view.hosts.isEmpty, let stored = input.storedHosts {
            restore(stored, host: view.host)
            isReturning = input.hasLeft
        }
        let known: Set<String> = Set(view.hosts.values)
        let present: Set<String> = Set(view.others.map(\.host)).intersection(known).union([view.host])
        let oldest: ActiveView.Other? = view.others.first { $0.member < view.local }
        // Of two returning members, either may have left later, and so know of hosts that were added meanwhile.
        if let entry = oldest?.entry {
            names = Set(entry.hosts.names).union(isReturning && entry.isReturning ? names : [])
            size = entry.hosts.size
        }
        if isReturning { names.formUnion(view.others.flatMap(\.entry.hosts.names)) }
        names.formUnion(present)
        forgotten.subtract(present)
        names.subtract(forgotten.subtracting(known))
        size = max(size, Set(view.others.filter(\.isResponding).map(\.host) + [view.host]).count)
        if oldest == nil { removeHosts(known: known, present: present, in: view) }
        listed = listed.union(known).intersection(names)
        updateMembers(stored: input.storedWitnesses.members, known: known, in: view)
    }

    /// Takes each host's members from gossip, or else keeps them, or else takes the stored ones.
    private mutating func updateMembers(stored: [String: String], known: Set<String>, in view: ActiveView) {
        let unnamed: Set<String> = names.subtracting(members.values)
        members.merge(stored.filter { unnamed.contains($0.value) }) { current, _ in current }
        members = members.filter { !known.contains($0.value) }.merging(view.hosts) { $1 }
            .filter { names.contains($0.value) }
    }

    private func returningHosts(in view: ActiveView) -> Set<String> {
        let members: [(host: String, isReturning: Bool)] =
            view.others.map { ($0.host, $0.entry.isReturning) } + [(view.host, isReturning)]
        return Set(members.map(\.host)).subtracting(members.filter { !$0.isReturning }.map(\.host))
    }

    private mutating func restore(_ stored: ActiveHosts, host: String) {
        // A host with a new name has taken over the disk of a listed one.
        names = Set(stored.names.dropFirst(stored.names.contains(host) ? 0 : 1))
        size = stored.size
    }

    /// Removes the hosts that have left, lack the pool or were replaced.
    private mutating func removeHosts(known: Set<String>, present: Set<String>, in view: ActiveView) {
        let nonparticipants: Set<String> = Set(view.nonparticipants)
        let candidates: Set<String> = Set(view.hosts.filter { !nonparticipants.contains($0.key) }.values)
        let keepsStored: Bool = view.now - createdAt < Self.storedLifetime
        names = names.filter {
            present.contains($0) || candidates.contains($0)
                || keepsStored && !listed.contains($0) && !known.contains($0)
        }
        size = min(size, names.count)
        // A minority that gains a host must not take it for the replacement of a host on the other side.
        guard names.count > size, present.subtracting(returningHosts(in: view)).count * 2 > names.count else { return }
        names.subtract(names.subtracting(present).sorted().prefix(names.count - size))
    }
}
