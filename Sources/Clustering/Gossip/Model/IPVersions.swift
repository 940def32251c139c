/// Versions of IP that a socket can send to.
package struct IPVersions: OptionSet, Sendable, Equatable {
    package let rawValue: UInt8
    package static let v4 = IPVersions(rawValue: 1)
    package static let v6 = IPVersions(rawValue: 2)
    package static let all: IPVersions = [.v4, .v6]

    package init(rawValue: UInt8) {
        self.rawValue = rawValue
    }

    package func canReach(_ address: PeerAddress) -> Bool { contains(address.bytes.count == 4 ? .v4 : .v6) }
}
