/// The scripts at a pool's backends, and the constant variables that they get.
package final class FastCGIApplication: Sendable, Hashable {
    package struct Variable: Sendable, Hashable {
        package let name: String
        package let value: String

        package init(name: String, value: String) { (self.name, self.value) = (name, value) }
    }

    /// The document root at the backends, without a trailing slash.
    package let root: String
    /// Whether the node resolves the symbolic links in the root; nil to do so for Unix socket backends.
    package let resolvesRoot: Bool?
    /// The path under which the root is published, without a trailing slash.
    package let prefix: String
    package let rule: ScriptRule
    /// Variables that replace those of the same name.
    package let params: [Variable]
    let rootBytes: [UInt8]
    let encodedParams: [(name: [UInt8], value: [UInt8])]

    package init(
        root: String,
        resolvesRoot: Bool? = nil,
        prefix: String = "",
        rule: ScriptRule = ScriptRule(),
        params: [Variable] = []
    ) {
        (self.resolvesRoot, self.prefix) = (resolvesRoot, prefix)
        (self.root, self.rule, self.params, self.rootBytes) = (root, rule, params, Array(root.utf8))
        self.encodedParams = params.map { (Array($0.name.utf8), Array($0.value.utf8)) }
    }

    package static func == (one: FastCGIApplication, other: FastCGIApplication) -> Bool {
        one.root == other.root && one.rule == other.rule && one.params == other.params
            && one.resolvesRoot == other.resolvesRoot && one.prefix == other.prefix
    }

    package func hash(into hasher: inout Hasher) { hasher.combine(self.root) }
}
