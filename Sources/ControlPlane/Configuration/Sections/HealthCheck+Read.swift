extension HealthCheck {
    static func read(_ section: ConfigurationSection) -> Self {
        let httpKeys = ["method", "path", "host", "headers", "expected_statuses"]
        var check = HealthCheck.defaults
        let type = section.keyword("type") ?? "http"
        let service = section.readOptional("service", readGRPCServiceName)
        switch type {
        case "tcp": check.kind = readTCP(section)
        case "udp": check.kind = readUDP(section)
        case "grpc": check.kind = .grpc(service: service ?? "")
        default: check.kind = .http(readRequest(section))
        }
        for key in httpKeys where type != "http" {
            section.field(key)?.reportError("applies only to checks of type http; remove it or change 'type'")
        }
        if type == "http" || type == "grpc" {
            rejectSendOrExpectKey(section, key: "send", supportedCheckTypes: "tcp and udp")
        }
        if type == "grpc" { rejectSendOrExpectKey(section, key: "expect", supportedCheckTypes: "http, tcp and udp") }
        if type != "grpc" {
            section.field("service")?.reportError("applies only to checks of type grpc; remove it or add type: grpc")
        }
        check.port = section.integer("port")
        check.interval = section.duration("interval") ?? check.interval
        check.timeout = section.duration("timeout") ?? check.timeout
        check.healthyThreshold = section.integer("healthy_threshold") ?? check.healthyThreshold
        check.unhealthyThreshold = section.integer("unhealthy_threshold") ?? check.unhealthyThreshold
        return check
    }

    /// Parses a gRPC service name.
    private static func readGRPCServiceName(_ field: ConfigurationValue) -> String? {
        field.text(expecting: "a service such as shop.Orders") { NameSyntax.isVisibleASCII($0) && $0.utf8.count <= 256 }
    }

    /// Parses the `send` and `expect` payloads of a TCP health check; `send` requires `expect`.
    private static func readTCP(_ section: ConfigurationSection) -> Kind {
        let send = section.readOptional("send", readPayload)
        guard let expect = section.readOptional("expect", readPayload) else {
            if let field = section.field("send"), section.field("expect") == nil {
                field.reportError("requires 'expect', the response of a healthy backend")
            }
            return .tcp
        }
        return .text(send: send ?? [], expect: expect)
    }
}
