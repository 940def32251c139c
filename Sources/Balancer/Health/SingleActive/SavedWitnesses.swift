package import Base

/// What a node saves about a pool besides its choice and its ``ActiveHosts``, since a restart would lose it.
package struct SavedWitnesses: BinaryPackable, Equatable, Sendable {
    /// See ``DiscoveredServers``.
    var servers: [ActiveTarget] = []
    /// See ``ActiveRoster/members``.
    var members: [String: String] = [:]

    package init() {}

    package mutating func pack(_ packer: inout BinaryPacker) {
        var (names, addresses): ([String], [String]) = (servers.map(\.name), servers.map { $0.server ?? "" })
        packer.packStrings(&names)
        packer.packStrings(&addresses)
        servers = zip(names, addresses).map { ActiveTarget(name: $0, server: $1) }

        var memberNames: [String] = members.keys.sorted()
        var hosts: [String] = memberNames.compactMap { members[$0] }
        packer.packStrings(&memberNames)
        packer.packStrings(&hosts)
        members = Dictionary(zip(memberNames, hosts)) { $1 }
    }
}
