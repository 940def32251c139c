/// A member whose release is older than ``oldestRelease``.
///
/// This node takes only member records from it. Failure detection continues, which shows when it stops or restarts.
package struct OutdatedMember: Sendable, Equatable, CustomStringConvertible {
    /// The oldest release that this node works with.
    static let oldestRelease: String = "0.7.0"

    package var name: String
    /// The member's ``MemberMetadata/version``.
    package var release: String

    /// The problem and its remedy, to follow the member's name.
    package var problem: String { "runs \(release); upgrade it to \(Self.oldestRelease) first" }

    package var description: String { "member \(name) \(problem)" }
}

extension MemberMetadata {
    /// Whether the version has a major and a minor number, and these are below ``OutdatedMember/oldestRelease``.
    var isOutdated: Bool {
        func numbers(of release: String) -> [Int] { release.split(separator: ".").prefix(2).compactMap { Int($0) } }
        let announced: [Int] = numbers(of: version)
        return announced.count == 2 && announced.lexicographicallyPrecedes(numbers(of: OutdatedMember.oldestRelease))
    }
}
