/// How the configurations of the live members differ; the body of `/v1/diff`.
package struct ConfigurationDiff: Sendable, Equatable, Codable {
    /// The members that run one configuration.
    package struct Group: Sendable, Equatable, Codable {
        /// The configuration's letter, as in `apus members`; `A.1` and `A.2` differ only in secrets.
        package var name: String
        package var members: [String]
        /// Whether a member has sent the settings; if not, the differences omit this configuration.
        package var isCompared: Bool

        private enum CodingKeys: String, CodingKey {
            case name, members
            case isCompared = "compared"
        }

        package init(name: String, members: [String], isCompared: Bool) {
            (self.name, self.members, self.isCompared) = (name, members, isCompared)
        }
    }

    package struct Difference: Sendable, Equatable, Codable {
        /// The key path, such as `pools.web.algorithm`.
        package var key: String
        /// The values in the configurations that have the enclosing listener, route, pool or backend.
        package var values: [Value]

        private enum CodingKeys: String, CodingKey { case key, values }

        package init(key: String, values: [Value]) { (self.key, self.values) = (key, values) }
    }

    package struct Value: Sendable, Equatable, Codable {
        /// The value, or nil if the key is not set.
        package var text: String?
        /// The names of the configurations with this value.
        package var configurations: [String]

        private enum CodingKeys: String, CodingKey {
            case text = "value"
            case configurations
        }

        package init(text: String?, configurations: [String]) {
            (self.text, self.configurations) = (text, configurations)
        }
    }

    /// The configurations, the most common first.
    package var configurations: [Group] = []
    /// The members that are outdated, or have not announced a configuration yet.
    package var unknownMembers: [String] = []
    /// The members that have recently become unreachable, and may still serve with another configuration.
    package var lostMembers: [String] = []
    /// The members whose secrets could not be compared; nil if there are none.
    package var membersWithUnknownSecrets: [String]?
    package var differences: [Difference] = []
    /// The number of differences beyond the listed ones.
    package var omittedCount: Int = 0

    private enum CodingKeys: String, CodingKey {
        case configurations, differences
        case unknownMembers = "unknown"
        case lostMembers = "lost"
        case membersWithUnknownSecrets = "unknown_secrets"
        case omittedCount = "omitted"
    }

    package init() {}
}
