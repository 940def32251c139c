package import Base

/// What a node saves about a pool besides its choice and its ``ActiveHosts``, since a restart would lose it.
package struct SavedWitnesses: BinaryPackable, Equatable, Sendable {
    /// See ``DiscoveredServers``.
    var servers: [ActiveTarget] = []

    package init() {}

    package mutating func pack(_ packer: inout BinaryPacker) {
        var (names, addresses): ([String], [String]) = (servers.map(\.name), servers.map { $0.server ?? "" })
        packer.packStrings(&names)
        packer.packStrings(&addresses)
        servers = zip(names, addresses).map { ActiveTarget(name: $0, server: $1) }
    }
}
