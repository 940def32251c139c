extension HealthCheck {
    private static let thresholdRange = 1...100

    static func read(_ field: ConfigurationValue) -> Self? {
        let httpKeys = ["method", "path", "host", "headers", "expected_statuses"]
        let times = ["interval", "timeout", "healthy_threshold", "unhealthy_threshold"]
        let keys = ["type"] + httpKeys + ["service", "send", "expect"] + ["port"] + times
        guard let section = ConfigurationSection(field, keys: keys) else { return nil }
        var check = HealthCheck.defaults
        let type = section.read("type", default: "http") { $0.keyword(oneOf: ["http", "tcp", "udp", "grpc"]) }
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
        check.port = section.readOptional("port") { $0.integer(in: 1...65_535) }
        check.interval = section.read("interval", default: check.interval) { $0.duration(in: .validTimeouts) }
        check.timeout = section.read("timeout", default: check.timeout) { $0.duration(in: .validTimeouts) }
        check.healthyThreshold = section.read("healthy_threshold", default: check.healthyThreshold) {
            $0.integer(in: thresholdRange)
        }
        check.unhealthyThreshold = section.read("unhealthy_threshold", default: check.unhealthyThreshold) {
            $0.integer(in: thresholdRange)
        }
        return check
    }

    /// Parses a gRPC service name.
    private static func readGRPCServiceName(_ field: ConfigurationValue) -> String? {
        let expected = "a service such as shop.Orders"
        guard let service = field.text(expecting: expected) else { return nil }
        guard NameSyntax.isVisibleASCII(service), service.utf8.count <= 256 else {
            field.reportExpected(expected)
            return nil
        }
        return service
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
