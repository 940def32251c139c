import Base

/// Limits on the CPU and memory cost of configuration from container labels and Kubernetes objects.
package enum DynamicConfigCostLimits {
    /// The maximum nesting depth of a dotted configuration key such as `a.b.c`; further dots stay in the last component.
    package static let maxKeyDepth: Int = 16
    private static let maxVariablesPerRoute: Int = 128
    private static let maxBcryptCost: Int = 14
    private static let maxSHACryptRounds: Int = 1_000_000

    /// Reports an error if a route from a container label or Kubernetes object uses too many `${...}` variables.
    ///
    /// Each variable can expand to the size of the request head.
    static func checkVariables(of route: ConfigurationValue) {
        guard route.report.isForDynamicSource, variableCount(in: route.value) > maxVariablesPerRoute else { return }
        route.reportError("a route must use at most \(maxVariablesPerRoute) variables; remove some")
    }

    private static func variableCount(in value: ConfigurationTree.Value) -> Int {
        switch value {
        case .plain(let text), .quoted(let text), .secret(let text):
            zip(text.utf8, text.utf8.dropFirst()).count { $0 == UInt8(ascii: "$") && $1 == UInt8(ascii: "{") }
        case .list(let elements): elements.reduce(0) { $0 + variableCount(in: $1.value) }
        case .mapping(let entries): entries.reduce(0) { $0 + variableCount(in: $1.tree.value) }
        case .invalid: 0
        }
    }

    /// Reports a password hash that is so slow to verify that it would block the logins of other sites.
    static func checkPasswordHash(_ hash: String, at value: ConfigurationValue) {
        guard value.report.isForDynamicSource, isPasswordHashTooExpensive(hash) else { return }
        value.reportError("the password hash is too slow to verify; use bcrypt with a cost of at most \(maxBcryptCost)")
    }

    /// Whether a password hash's cost (see crypt(5)) exceeds the limit for container labels and Kubernetes objects.
    private static func isPasswordHashTooExpensive(_ hash: String) -> Bool {
        let components = hash.components(separatedByASCII: "$")
        guard components.count > 2, components[0].isEmpty else { return false }
        let cost = components[2]
        switch components[1] {
        case "2a", "2b", "2x", "2y": return Int(cost) ?? .max > maxBcryptCost
        case "5", "6":
            return cost.hasPrefix("rounds=") && Int(cost.trimmingPrefix("rounds=")) ?? .max > maxSHACryptRounds
        // These yescrypt and scrypt parameters need at most 64 MiB, and include the defaults of mkpasswd.
        case "y", "gy": return !["j75", "j85", "j7T", "j8T", "j9T", "jAT", "jBT"].contains(cost)
        case "7": return !["BU..../....", "CU..../...."].contains { cost.hasPrefix($0) }
        default: return false
        }
    }
}
