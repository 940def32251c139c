/// A member that has announced a version below ``GossipProtocolVersion/oldest``.
///
/// This node takes only member records from it. Failure detection continues, which shows when it stops or restarts.
package struct OutdatedMember: Sendable, Equatable, CustomStringConvertible {
    package var name: String
    package var protocolNumber: UInt8

    /// The problem and its remedy, to follow the member's name.
    package var problem: String {
        "speaks protocol \(protocolNumber); upgrade it to \(GossipProtocolVersion.oldestRelease) first"
    }

    package var description: String { "member \(name) \(problem)" }
}
