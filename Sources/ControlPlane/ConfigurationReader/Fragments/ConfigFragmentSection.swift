package import ApusConfiguration

/// A part of a configuration fragment that can be validated on its own.
package enum ConfigFragmentSection {
    case backend
    case pool(name: String)
    /// A route, which may refer to the named pools.
    case route(pools: [String])

    /// The configuration keys allowed in a backend entry.
    package static var backendKeys: [String] { BackendListEntry.configurationKeys }
    /// The configuration keys allowed in a pool.
    package static var poolKeys: [String] { Pool.configurationKeys }

    private var schemaPath: String {
        switch self {
        case .backend: "pools.backends"
        case .pool: "pools"
        case .route: "listeners.routes"
        }
    }

    /// Validates the section by the same rules as in the configuration file; returns nil if it is valid.
    package func validate(
        _ tree: ConfigurationTree,
        origin: String,
        checkRegex: (String) -> String?,
        checkFile: (ReferencedFile) -> [ReferencedFileDiagnostic]
    ) -> ConfigurationErrors? {
        let report = ValidationReport(forFragment: origin)
        let value = ConfigurationValue(
            value: tree.value,
            location: tree.location,
            keyPath: "",
            report: report,
            schemaPath: schemaPath
        )
        switch self {
        case .backend: _ = BackendListEntry.read(value)
        case .pool(let name):
            _ = Pool.read(ConfigurationMappingEntry(name: name, keyLocation: value.location, field: value))
        case .route(let pools):
            let names = PoolNameResolver(forFragment: pools, first: ConfigFragmentContent.firstPlaceholderPoolIndex)
            _ = Route.read(value, pools: names, access: AccessSettings())
        }
        report.runDeferredChecks(regex: checkRegex, file: checkFile)
        return report.finalizeErrors()
    }
}
