import ApusConfiguration
import Base
import EventLoops
import FastCGI
import HTTPWire
import Health
import NIOCore

/// The request that a health check sends and the response it expects.
struct HealthCheckProbe {
    enum ExpectedResponse {
        /// No response is expected: the check passes once the connection is established.
        case none
        case script(HealthCheckScript)
        /// The UDP response must contain these bytes.
        case datagram([UInt8])
        case response(HealthCheckResponseReader)
    }

    /// The kind of the check, which decides how ``HealthCheckStateMachine`` judges its result.
    let kind: HealthCheckStateMachine.Kind
    /// The bytes to send; nil for a TCP check, which sends only what its script says.
    let request: ByteBuffer?
    let expectedResponse: ExpectedResponse
    let isGRPC: Bool
    private(set) var drainStatuses: [ClosedRange<Int>] = []
    /// The parts of a FastCGI request that is encoded for each check, with the directory that its root leads to then.
    private(set) var unresolved: (request: FastCGIRequest, head: ByteBuffer)?

    /// Builds the probe for a backend.
    ///
    /// `body` is the content that the response body must contain.
    init(
        _ check: HealthCheck,
        to endpoint: Endpoint,
        isTrafficPort: Bool,
        expecting body: HealthCheckBodyMatcher?,
        script: HealthCheckScript?
    ) {
        self.isGRPC = if case .grpc = check.kind { true } else { false }
        switch check.kind {
        case .tcp:
            self.kind = .tcp
            self.request = nil
            self.expectedResponse = .none
        case .steps:
            let status = HealthCheckHandler.syntheticSuccessStatus
            self.kind = .http(expectedStatuses: [status...status])
            self.request = nil
            self.expectedResponse = script.map(ExpectedResponse.script) ?? ExpectedResponse.none
        case .udp(let send, let expected):
            self.kind = .exchange
            self.request = ByteBuffer(bytes: send)
            self.expectedResponse = .datagram(expected)
        case .grpc(let service):
            self.kind = .http(expectedStatuses: [200...200])
            self.request = GRPCHealthCodec.encodeRequest(service: service)
            self.expectedResponse = .response(HealthCheckResponseReader())
        case .http(let request):
            self.kind = .http(expectedStatuses: request.expectedStatuses)
            self.drainStatuses = request.drainStatuses
            let head: ByteBuffer = request.serialized(for: endpoint)
            let fastCGI: FastCGIRequest? = request.fastCGIRequest(isTrafficPort: isTrafficPort)
            let records: ByteBuffer? = fastCGI?.records(for: head)
            if let fastCGI, !request.namesScript, fastCGI.resolvesRoot(for: endpoint) {
                self.unresolved = (fastCGI, head)
            }
            self.request = records ?? head
            self.expectedResponse = .response(
                HealthCheckResponseReader(
                    isHeadRequest: request.method == "HEAD",
                    body: body.map { ($0, statuses: request.expectedStatuses) },
                    drainStatuses: request.drainStatuses,
                    isFastCGI: records != nil
                )
            )
        }
    }
}

extension FastCGIRequest {
    /// Encodes a request without a body.
    func records(for head: ByteBuffer) -> ByteBuffer? {
        head.withUnsafeReadableBytes { self.encode($0) }.map { ByteBuffer(bytes: $0.records) }
    }
}

extension HealthCheck.Request {
    /// Serializes the request for a backend.
    fileprivate func serialized(for endpoint: Endpoint) -> ByteBuffer {
        var head = "\(self.method) \(self.path) HTTP/1.1\r\nHost: \(self.host ?? endpoint.hostHeader)\r\n"
        if !self.headers.contains(where: { $0.name.lowercased() == "user-agent" }) { head += "User-Agent: apus\r\n" }
        for line in self.headers { head += "\(line.name): \(line.value)\r\n" }
        // Without Content-Length, servers reject these methods or wait for a body.
        if ["POST", "PUT", "PATCH"].contains(self.method) { head += "Content-Length: 0\r\n" }
        return ByteBuffer(string: "\(head)Connection: close\r\n\r\n")
    }
}
