import ApusConfiguration

extension Listener {
    mutating func readLimits(_ section: ConfigurationSection, for kind: ListenerProtocol) {
        if kind != .udp { maxConnections = section.integer("max_connections") }
        if kind == .http { maxRequests = section.integer("max_requests") }
        rateLimits = section.read("rate_limit", default: []) { RateLimit.readAll($0, for: kind) }
        clientLimit = section.readOptional("client_limit") { ClientConcurrencyLimit.read($0, for: kind) }
    }
}

extension Configuration.NodeSettings {
    /// Parses the limits on the connections, requests and memory of all listeners together.
    mutating func readLimits(_ section: ConfigurationSection) {
        func isAuto(_ key: String) -> Bool { section.field(key)?.isKeyword("auto") == true }
        maxConnections = isAuto("max_connections") ? nil : section.integer("max_connections")
        maxRequests = section.integer("max_requests")
        maxMemoryBytes = isAuto("max_memory") ? nil : section.size("max_memory")
        cacheMemory = isAuto("cache_memory") ? nil : section.size("cache_memory")
        if let cacheMemory, let maxMemoryBytes, cacheMemory >= maxMemoryBytes {
            section.field("cache_memory")?.reportError(
                "must be less than max_memory (\(QuantitySyntax.format(bytes: maxMemoryBytes))), which includes the cache"
            )
        }
    }
}

extension ClosedRange<Int> {
    /// The range of connection and request limits; the maximum exceeds any host's capacity.
    static var validConcurrencyLimits: Self { 1...10_000_000 }
}
