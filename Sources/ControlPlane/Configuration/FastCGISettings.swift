package import FastCGI

/// The `fastcgi` section of a pool or route; nil stands for a key that is not set.
package struct FastCGISettings: Sendable, Equatable {
    package var root: String?
    package var resolvesRoot: Bool?
    package var prefix: String?
    package var scripts: [ScriptPattern]?
    package var allowsPathInfo: Bool?
    /// The inner nil means `off`.
    package var fallback: String??
    package var fallbackGetsPath: Bool?
    package var params: [FastCGIApplication.Variable] = []

    package init() {}

    /// Returns the application with these keys changed; `params` are merged by name.
    package func applied(to base: FastCGIApplication) -> FastCGIApplication {
        FastCGIApplication(
            root: self.root ?? base.root,
            resolvesRoot: self.resolvesRoot ?? base.resolvesRoot,
            prefix: self.prefix ?? base.prefix,
            rule: ScriptRule(
                scripts: self.scripts ?? base.rule.scripts,
                allowsPathInfo: self.allowsPathInfo ?? base.rule.allowsPathInfo,
                fallback: self.fallback ?? base.rule.fallback,
                fallbackGetsPath: self.fallbackGetsPath ?? base.rule.fallbackGetsPath
            ),
            params: base.params.filter { old in !self.params.contains { $0.name == old.name } } + self.params
        )
    }
}
