/// The members that run one configuration.
struct ConfigurationGroup: Sendable {
    /// A letter, which stands for the digest in reports.
    var name: String
    var digest: UInt64
    /// The members' names, sorted.
    var members: [String]
    /// The digest of the secrets, for those members whose secrets are known.
    var secretsDigest: UInt64?

    /// Groups members by digest, the largest group first, so that all nodes with the same view use the same names.
    static func groups(of digestsByMember: [String: UInt64]) -> [ConfigurationGroup] {
        let members: [UInt64: [String]] = Dictionary(grouping: digestsByMember, by: \.value)
            .mapValues { $0.map(\.key).sorted() }
        return members.sorted { (-$0.value.count, $0.value[0]) < (-$1.value.count, $1.value[0]) }.enumerated().map {
            ConfigurationGroup(name: Self.name(at: $0.offset), digest: $0.element.key, members: $0.element.value)
        }
    }

    /// Divides the group into `A.1`, `A.2` and so on if the digests of its members' secrets differ.
    ///
    /// Members with unknown secrets never divide a group. If others do, they remain as `A`.
    func divided(bySecrets digestsByMember: [String: UInt64]) -> [ConfigurationGroup] {
        var known: [String: UInt64] = [:]
        for member in self.members { known[member] = digestsByMember[member] }
        let parts: [ConfigurationGroup] = Self.groups(of: known)
        guard parts.count > 1 else {
            return [
                Self(name: self.name, digest: self.digest, members: self.members, secretsDigest: parts.first?.digest)
            ]
        }

        let divisions: [ConfigurationGroup] = zip(1..., parts).map {
            Self(name: "\(self.name).\($0)", digest: self.digest, members: $1.members, secretsDigest: $1.digest)
        }
        let others: [String] = self.members.filter { known[$0] == nil }
        return divisions + (others.isEmpty ? [] : [Self(name: self.name, digest: self.digest, members: others)])
    }

    /// Returns `A` to `Z`, then `A2` and so on.
    static func name(at index: Int) -> String {
        String(UnicodeScalar(UInt8(ascii: "A") + UInt8(index % 26))) + (index < 26 ? "" : "\(index / 26 + 1)")
    }
}
