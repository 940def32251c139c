/// The members that run one configuration.
struct ConfigurationGroup: Sendable {
    /// A letter, which stands for the digest in reports.
    var name: String
    var digest: UInt64
    /// The members' names, sorted.
    var members: [String]

    /// Groups members by digest, the largest group first, so that all nodes with the same view use the same names.
    static func groups(of digestsByMember: [String: UInt64]) -> [ConfigurationGroup] {
        let members: [UInt64: [String]] = Dictionary(grouping: digestsByMember, by: \.value)
            .mapValues { $0.map(\.key).sorted() }
        return members.sorted { (-$0.value.count, $0.value[0]) < (-$1.value.count, $1.value[0]) }.enumerated().map {
            ConfigurationGroup(name: Self.name(at: $0.offset), digest: $0.element.key, members: $0.element.value)
        }
    }

    /// Returns `A` to `Z`, then `A2` and so on.
    static func name(at index: Int) -> String {
        String(UnicodeScalar(UInt8(ascii: "A") + UInt8(index % 26))) + (index < 26 ? "" : "\(index / 26 + 1)")
    }
}
