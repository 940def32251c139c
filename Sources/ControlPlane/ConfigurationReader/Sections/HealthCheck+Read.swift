import ApusConfiguration

extension HealthCheck {
    private static let maxSteps: Int = 32
    /// The keys that apply only to some types of check.
    private static let typesByKey: KeyValuePairs<String, [String]> = [
        "method": ["http"], "path": ["http"], "host": ["http", "smtp"], "headers": ["http"],
        "expected_statuses": ["http"], "send": ["tcp", "udp"], "expect": ["http", "tcp", "udp"], "steps": ["tcp"],
        "user": ["mysql", "postgresql"], "drain_statuses": ["http"],
    ]

    /// Reads the `health_check` of a pool with these backends.
    static func read(_ section: ConfigurationSection, backends: [Pool.Backend]) -> Self {
        var check = HealthCheck.defaults
        let type = section.keyword("type") ?? "http"
        check.kind = readKind(section, type: type)
        for (key, types) in typesByKey where !types.contains(type == "fastcgi" ? "http" : type) {
            guard let field = section.field(key) else { continue }
            let names: String = DiagnosticFormatter.joinedWithOr(types).replacing(" or ", with: " and ")
            field.reportError("applies only to checks of type \(names); remove it or change 'type'")
        }
        if type != "grpc" {
            section.field("service")?.reportError("applies only to checks of type grpc; remove it or add type: grpc")
        }
        if let field = section.field("tls") {
            check.inheritsTLS = false
            check.tls = field.isOff ? nil : Pool.TLS.read(field, backends: backends)
            check.tls?.isUsedByTCPListener = type != "http" && type != "grpc"
            if type == "udp" { field.reportError("does not apply to checks of type udp; remove it or change 'type'") }
        }
        check.port = section.integer("port")
        check.interval = section.duration("interval") ?? check.interval
        check.timeout = section.duration("timeout") ?? check.timeout
        check.healthyThreshold = section.integer("healthy_threshold") ?? check.healthyThreshold
        check.unhealthyThreshold = section.integer("unhealthy_threshold") ?? check.unhealthyThreshold
        return check
    }

    private static func readKind(_ section: ConfigurationSection, type: String) -> Kind {
        let service: String? = section.readOptional("service", readGRPCServiceName)
        let send: [UInt8]? = section.readOptional("send", readPayload)
        let steps: [Step]? = section.field("steps")?.list(of: "steps", limit: maxSteps).compactMap(readStep)
        let user: String? = section.field("user")?.text(expecting: "a user name such as apus") {
            NameSyntax.isPrintable($0) && (1...128).contains($0.utf8.count)
        }
        switch type {
        case "tcp": return readTCP(section, send: send, steps: steps)
        case "udp":
            _ = section.requiredField("send", hintIfMissing: "the datagram to send")
            return .udp(send: send ?? [], expect: section.readOptional("expect", readPayload) ?? [])
        case "grpc": return .grpc(service: service ?? "")
        case "mysql":
            if section.field("user") == nil {
                section.field.reportWarning("MySQL blocks hosts that connect without logging in; set 'user'")
            }
            return .steps(Step.mysql(user: user))
        case "postgresql":
            _ = section.requiredField("user", hintIfMissing: "the role that the check connects as")
            return .steps(Step.postgresql(user: user ?? ""))
        case "redis": return .steps(Step.redis)
        case "smtp": return .steps(Step.smtp(host: section.readOptional("host", readHost) ?? "localhost"))
        case "ldap": return .steps(Step.ldap)
        case "fastcgi":
            var request: Request = readRequest(section)
            request.namesScript = true
            if section.field("path") == nil { request.path = "/ping" }
            return .http(request)
        default: return .http(readRequest(section))
        }
    }

    /// Parses a gRPC service name.
    private static func readGRPCServiceName(_ field: ConfigurationValue) -> String? {
        field.text(expecting: "a service such as shop.Orders") { NameSyntax.isVisibleASCII($0) && $0.utf8.count <= 256 }
    }

    /// Parses a TCP health check, whose `send` and `expect` are short for two steps.
    private static func readTCP(_ section: ConfigurationSection, send: [UInt8]?, steps: [Step]?) -> Kind {
        if let steps {
            for key in ["send", "expect"] {
                section.field(key)?.reportError("cannot be combined with 'steps'; remove it or make it a step")
            }
            return .steps(steps)
        }
        guard let field = section.field("expect") else {
            section.field("send")?.reportError("requires 'expect', the response of a healthy backend")
            return .tcp
        }
        return .steps([send.map(Step.send), readContent(field).map(Step.expect)].compactMap(\.self))
    }

    private static func readStep(_ field: ConfigurationValue) -> Step? {
        // The usual error for a scalar would quote it, and it may contain a password.
        if field.value.scalar == nil || field.value.isEmpty {
            guard let section = ConfigurationSection(field, PoolKeys.step) else { return nil }
            let send: Step? = section.readOptional("send", readPayload).map(Step.send)
            let expect: Step? = section.readOptional("expect", readContent).map(Step.expect)
            if field.mappingKeys?.count == 1 { return send ?? expect }
        }
        field.reportError("must have exactly one of 'send' and 'expect'")
        return nil
    }
}
