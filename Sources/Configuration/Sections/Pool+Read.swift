extension Pool {
    private static let idleConnectionCountRange = 0...10_000
    static let configurationKeys = [
        "algorithm", "hash_key", "backends", "health_check", "passive_health", "keepalive", "timeouts", "queue",
        "critical", "slow_start", "panic_threshold", "sticky", "send_proxy", "tls", "protocol", "concurrent_streams",
        "retries", "max_connections", "on_down", "drain_deadline", "abort_on_close", "request_buffering",
        "hash_balance_factor",
    ]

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
        let later = ["zone"]
        var pool = Pool(name: entry.name + (nameSuffix.map { "@" + $0 } ?? ""))
        guard let section = ConfigurationSection(entry.field, keys: configurationKeys, unsupportedKeys: later) else {
            return pool
        }
        pool.algorithm = section.read("algorithm", default: pool.algorithm) { field in
            field.keyword(oneOf: Algorithm.allCases.map(\.rawValue)).flatMap(Algorithm.init)
        }
        pool.readHashSettings(section)
        pool.readBackends(section, dynamicListName: list)
        pool.healthCheck = section.readOptional("health_check", HealthCheck.read)
        if pool.healthCheck?.port != nil, let local = pool.backends.first(where: \.isUnixSocket) {
            section.field("health_check")?.reportError(
                "\(DiagnosticFormatter.quoted(local.name)) is a Unix socket; remove 'port'"
            )
        }
        pool.passiveHealth = section.field("passive_health").map(PassiveHealth.read) ?? .defaults
        pool.maxIdleConnections = section.read("keepalive", default: pool.maxIdleConnections) {
            $0.integer(in: idleConnectionCountRange)
        }
        pool.timeouts = section.read("timeouts", default: pool.timeouts, Timeouts.read)
        pool.queue = section.read("queue", default: pool.queue, Queue.read)
        pool.isRequiredForReadiness = section.read("critical", default: pool.isRequiredForReadiness) { $0.boolean() }
        pool.slowStart = section.readOptional("slow_start", SlowStart.read)
        pool.panicThresholdPercent = section.readOptional("panic_threshold", readPanicThreshold)
        // Join the pool name and its suffix with a dot instead of `@`, which is not allowed in the sticky cookie's name.
        let title = entry.name + (nameSuffix.map { "." + $0 } ?? "")
        pool.stickySessions = section.readOptional("sticky") { StickySettings.read($0, poolName: title) }
        pool.proxyProtocolVersion = section.readOptional("send_proxy") { field in
            field.keyword(oneOf: SendProxy.allCases.map(\.rawValue)).flatMap(SendProxy.init)
        }
        pool.tls = section.readOptional("tls") { [backends = pool.backends] in TLS.read($0, backends: backends) }
        pool.warnIfHealthCheckLacksHost(section)
        pool.readProtocol(section)
        pool.maxConnections = section.readOptional("max_connections") { $0.integer(in: Backend.maxConnectionsRange) }
        pool.retries = section.readOptional("retries", RetrySettings.readForPool)
        pool.abortsOnClientHalfClose = section.read("abort_on_close", default: pool.abortsOnClientHalfClose) {
            $0.boolean()
        }
        pool.buffersRequests = section.read("request_buffering", default: pool.buffersRequests) { $0.boolean() }
        pool.onBackendDown = section.read("on_down", default: pool.onBackendDown) { field in
            field.keyword(oneOf: OnDown.allCases.map(\.rawValue)).flatMap(OnDown.init)
        }
        pool.drainDeadline = section.readOptional("drain_deadline") { $0.duration(in: .zero ... .seconds(86_400)) }
        return pool
    }

    /// Warns if backend TLS takes its server name from each request's host, but the health check sets no `host`.
    ///
    /// The check then verifies the certificate against the backend's address, which certificates rarely cover.
    private func warnIfHealthCheckLacksHost(_ section: ConfigurationSection) {
        guard let tls = self.tls, tls.usesRequestHostForSNI, tls.verifiesCertificate, let check = self.healthCheck,
            check.port == nil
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
        let name = section.read("protocol", default: "http1") { $0.keyword(oneOf: ["http1", "h2", "auto"]) }
        self.isHTTP2 = name == "h2"
        self.tls?.wantsHTTP2 = name == "h2"
        self.tls?.negotiatesProtocol = name == "auto"
        if name == "auto", section.field("tls") == nil {
            section.field("protocol")?.reportError("'auto' is negotiated by ALPN; add 'tls', or use http1 or h2")
        }
        self.maxConcurrentStreams = section.read("concurrent_streams", default: self.maxConcurrentStreams) {
            $0.integer(in: 1...10_000)
        }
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

    /// Parses `panic_threshold` as a percentage; nil for `off`.
    private static func readPanicThreshold(_ field: ConfigurationValue) -> Int? {
        if field.isOff { return nil }
        guard field.value.scalar.flatMap(QuantitySyntax.parseInteger) != nil else {
            field.reportExpected("off or 0 to 100")
            return nil
        }
        return field.integer(in: 0...100)
    }
}

extension Pool.SlowStart {
    private static let windowRange = Duration.seconds(1)...Duration.seconds(3_600)

    static func read(_ field: ConfigurationValue) -> Self? {
        guard let section = ConfigurationSection(field, keys: ["window"]) else { return nil }
        return Self(window: section.read("window", default: defaults.window) { $0.duration(in: windowRange) })
    }
}

extension Pool.Timeouts {
    static func read(_ field: ConfigurationValue) -> Self? {
        guard let section = ConfigurationSection(field, keys: ["connect", "response", "idle", "keepalive", "tunnel"])
        else {
            return nil
        }
        return Self(
            connect: section.read("connect", default: defaults.connect) { $0.duration(in: .validTimeouts) },
            response: section.read("response", default: defaults.response) { $0.duration(in: .validTimeouts) },
            idle: section.read("idle", default: defaults.idle) { $0.duration(in: .validTimeouts) },
            keepalive: section.readOptional("keepalive") { $0.duration(in: .validTimeouts) },
            tunnel: section.read("tunnel", default: defaults.tunnel) { $0.duration(in: .validTimeouts) }
        )
    }
}

extension Pool.Queue {
    static func read(_ field: ConfigurationValue) -> Self? {
        guard let section = ConfigurationSection(field, keys: ["limit", "timeout"]) else { return nil }
        return Self(
            maxQueuedRequests: section.read("limit", default: defaults.maxQueuedRequests) {
                $0.integer(in: 0...1_000_000)
            },
            timeout: section.read("timeout", default: defaults.timeout) { $0.duration(in: .validTimeouts) }
        )
    }
}
