import ApusConfiguration
import Base

extension Pool {
    static let configurationKeys: [String] = PoolKeys.pool.map(\.name)

    /// Parses an entry of `pools`, returning a named pool even if it has errors.
    ///
    /// For a pool from Docker or Kubernetes, `nameSuffix` is appended to its name, and `list` names the dynamic backend
    /// list that replaces `backends`.
    static func read(_ entry: ConfigurationMappingEntry, nameSuffix: String? = nil, dynamicListName list: String? = nil)
        -> Pool
    {
        if !NameSyntax.isValidName(entry.name) {
            entry.reportErrorAtKey("a pool's name must be \(NameSyntax.nameRuleDescription)")
        }
        var pool = Pool(name: entry.name + (nameSuffix.map { "@" + $0 } ?? ""))
        guard let section = ConfigurationSection(entry.field, PoolKeys.pool, unsupported: ["zone"]) else { return pool }
        pool.algorithm = section.choice("algorithm") ?? pool.algorithm
        pool.readHashSettings(section)
        pool.readBackends(section, dynamicListName: list)
        pool.readHealthCheck(section)
        pool.passiveHealth = section.field("passive_health").map(PassiveHealth.read) ?? .defaults
        if let count = section.integer("keepalive") {
            (pool.maxIdleConnections, pool.hasExplicitKeepalive) = (count, true)
        }
        if let timeouts = section.section("timeouts") {
            pool.timeouts.connect = timeouts.duration("connect") ?? pool.timeouts.connect
            pool.timeouts.response = timeouts.duration("response") ?? pool.timeouts.response
            if let idle = timeouts.duration("idle") {
                (pool.timeouts.idle, pool.timeouts.isIdleExplicit) = (idle, true)
            }
            pool.timeouts.keepalive = timeouts.duration("keepalive")
            pool.timeouts.tunnel = timeouts.duration("tunnel") ?? pool.timeouts.tunnel
        }
        if let queue = section.section("queue") {
            pool.queue.maxQueuedRequests = queue.integer("limit") ?? pool.queue.maxQueuedRequests
            pool.queue.timeout = queue.duration("timeout") ?? pool.queue.timeout
            pool.queue.order = queue.choice("order") ?? pool.queue.order
        }
        pool.isRequiredForReadiness = section.boolean("critical") ?? pool.isRequiredForReadiness
        pool.slowStart = section.section("slow_start").map { $0.duration("window").map(SlowStart.init) ?? .defaults }
        pool.panicThresholdPercent = section.wholePercent("panic_threshold")
        pool.readStrictHealth(section)
        // Join the pool name and its suffix with a dot instead of `@`, which is not allowed in the sticky cookie's name.
        let title = entry.name + (nameSuffix.map { "." + $0 } ?? "")
        pool.stickySessions = section.section("sticky").flatMap { StickySettings.read($0, poolName: title) }
        if pool.singleActive != nil, pool.stickySessions?.table != nil {
            section.field("sticky")?.entry("table")?
                .reportError("has no effect with 'single_active', which uses one backend; remove it")
        }
        pool.proxyProtocolVersion = section.choice("send_proxy")
        pool.tls = section.readOptional("tls") { [backends = pool.backends] in TLS.read($0, backends: backends) }
        pool.warnIfHealthCheckLacksHost(section)
        pool.readProtocol(section)
        pool.maxConnections = section.integer("max_connections")
        pool.retries = section.readOptional("retries", RetrySettings.readForPool)
        pool.abortsOnClientHalfClose = section.boolean("abort_on_close") ?? pool.abortsOnClientHalfClose
        pool.buffersRequests = section.boolean("request_buffering") ?? pool.buffersRequests
        pool.buffersResponses = section.boolean("response_buffering") ?? pool.buffersResponses
        pool.readFastCGI(section)
        pool.onBackendDown = section.choice("on_down") ?? pool.onBackendDown
        pool.zoneRouting = section.choice("zone_routing") ?? pool.zoneRouting
        pool.readSourceAddresses(section)
        pool.drainDeadline = section.duration("drain_deadline")
        pool.drainsTunnels = section.boolean("drain_tunnels") ?? false
        if pool.drainsTunnels, section.field("drain_deadline") == nil {
            section.field("drain_tunnels")?.reportError("needs 'drain_deadline', at which the tunnels are closed")
        }
        return pool
    }

    private mutating func readHealthCheck(_ section: ConfigurationSection) {
        self.healthCheck = section.section("health_check").map { [backends] in HealthCheck.read($0, backends: backends)
        }
        if self.healthCheck?.port != nil, let local = self.backends.first(where: \.isUnixSocket) {
            section.field("health_check")?.reportError(
                "\(DiagnosticFormatter.quoted(local.name)) is a Unix socket; remove 'port'"
            )
        }
        let entries: [Backend] = self.backends + self.backendSources.map(\.backendDefaults)
        if section.field("health_check") == nil, entries.contains(where: { $0.checkTarget != nil }) {
            section.field("backends")?.reportWarning(
                "'check_port' and 'check_address' have no effect; add 'health_check'"
            )
        }
    }

    /// Parses `strict_health` and `single_active`, which implies it.
    private mutating func readStrictHealth(_ section: ConfigurationSection) {
        if let field = section.field("single_active"), field.mappingKeys != nil || field.boolean() == true {
            let settings: ConfigurationSection? =
                field.mappingKeys == nil ? nil : ConfigurationSection(field, PoolKeys.singleActive)
            let isQuorumOff: Bool = settings?.field("quorum")?.isOff == true
            self.singleActive = SingleActive(
                failsBack: settings?.boolean("failback") ?? false,
                quorum: isQuorumOff ? nil : settings?.integer("quorum"),
                isQuorumOff: isQuorumOff
            )
            if self.healthCheck?.hasDrainStatuses == true {
                field.reportError(
                    "cannot be combined with 'drain_statuses', since one response would switch backends; remove one"
                )
            }
        }
        let isStrict: Bool? = section.boolean("strict_health")
        guard isStrict == true || self.singleActive != nil else { return }
        self.isStrict = true
        let key: String = self.singleActive == nil ? "strict_health" : "single_active"
        if isStrict == false { section.field("strict_health")?.reportError("is always true with '\(key)'; remove it") }
        if section.field("health_check") == nil {
            section.field(key)?.reportError("requires 'health_check'; remove it or add a health check")
        }
        if self.panicThresholdPercent != nil {
            section.field("panic_threshold")?.reportError("uses unhealthy backends, which '\(key)' forbids; remove it")
        }
    }

    /// Warns if backend TLS takes its server name from each request's host, but the health check sets no `host`.
    ///
    /// The check then verifies the certificate against the backend's address, which certificates rarely cover.
    private func warnIfHealthCheckLacksHost(_ section: ConfigurationSection) {
        guard let check = self.healthCheck, let tls = check.inheritsTLS && check.port == nil ? self.tls : check.tls,
            tls.usesRequestHostForSNI, tls.verifiesCertificate
        else {
            return
        }
        if case .http(let request) = check.kind, request.host != nil { return }
        section.field("health_check")?.reportWarning(
            "verifies the backend's address, which TLS certificates rarely cover; set 'type: http' and 'host'"
        )
    }

    /// Parses the pool's `protocol` and validates the settings that depend on it.
    private mutating func readProtocol(_ section: ConfigurationSection) {
        let name = section.keyword("protocol") ?? "http1"
        self.isHTTP2 = name == "h2"
        self.tls?.wantsHTTP2 = name == "h2"
        self.tls?.negotiatesProtocol = name == "auto"
        self.healthCheck?.tls?.wantsHTTP2 = name == "h2"
        self.healthCheck?.tls?.negotiatesProtocol = name == "auto"
        if name == "auto", section.field("tls") == nil {
            section.field("protocol")?.reportError("'auto' is negotiated by ALPN; add 'tls', or use http1 or h2")
        }
        self.maxConcurrentStreams = section.integer("concurrent_streams") ?? self.maxConcurrentStreams
        if name != "http1" {
            let other = name == "h2" ? "h2" : "HTTP/2"
            section.field("send_proxy")?.reportError(
                "an \(other) connection is shared by many clients, but a PROXY header names one client; remove 'send_proxy'"
            )
        } else {
            section.field("concurrent_streams")?.reportError("applies only to HTTP/2; remove it or set 'protocol: h2'")
            if case .grpc? = self.healthCheck?.kind {
                section.field("health_check")?.reportError("gRPC checks require 'protocol: h2' on the pool")
            }
        }
    }

    private mutating func readSourceAddresses(_ section: ConfigurationSection) {
        guard let field = section.field("source_addresses") else { return }
        self.sourceAddresses = field.list(of: "IP addresses", limit: 256).compactMap {
            $0.text(expecting: "an IP address such as 10.0.1.5") { IPAddress($0) != nil }
        }
        let versions: Set<Bool> = Set(self.sourceAddresses.map { $0.contains(":") })
        for backend in self.backends where versions.count == 1 {
            if case .address(.ip(let host, _))? = backend.checkTarget, !versions.contains(host.contains(":")) {
                return field.reportError("has no address of the IP version of the check address \(host); add one")
            }
            guard case .ip(let host, _) = backend.address, !versions.contains(host.contains(":")) else { continue }
            return field.reportError(
                "has no address of the IP version of \(DiagnosticFormatter.quoted(backend.name)); add one"
            )
        }
    }
}
