import Testing

@testable import ApusConfiguration
@testable import ConfigurationReader

@Suite("Per-client limits") struct ClientLimitTests {
    private static let office = AddressRange.network(bytes: [10, 0, 0, 0], prefix: 8)

    @Test("HTTP listeners and routes support any key")
    func requests() throws {
        #expect(try load(Sample.minimal).listeners[0].clientLimit == nil)
        let plain = try load(Sample.listener("client_limit: {connections: 20}")).listeners[0]
        #expect(
            plain.clientLimit == ClientConcurrencyLimit(maxConnections: 20, clientKey: .clientIP, exemptAddresses: [])
        )
        let line = "client_limit: {connections: 3, key: {header: X-Key}, except: 10.0.0.0/8}"
        let expected = ClientConcurrencyLimit(
            maxConnections: 3,
            clientKey: .header("x-key"),
            exemptAddresses: [Self.office]
        )
        #expect(try load(Sample.routes("- {pool: api, \(line)}")).listeners[0].routes[0].clientLimit == expected)
        let rate = try load(Sample.listener("rate_limit: {requests: 9, except: [10.0.0.0/8]}")).listeners[0].rateLimits
            .first
        #expect(rate?.exemptAddresses == [Self.office])
    }

    @Test("TCP and UDP limits are keyed by address", arguments: [("tcp", "connections"), ("udp", "sessions")])
    func arrivals(kind: String, unit: String) throws {
        let listener = try load(
            Sample.listener(
                "protocol: \(kind)",
                "rate_limit: {\(unit): 10, per: 2s, burst: 20, key: client_ip, except: 10.0.0.0/8}",
                "client_limit: {\(unit): 5, except: 10.0.0.0/8}"
            )
        ).listeners[0]
        let rate = RateLimit(
            requestsPerPeriod: 10,
            period: .seconds(2),
            burst: 20,
            bucketKey: .clientIP,
            exemptAddresses: [Self.office]
        )
        #expect(listener.rateLimits.first == rate)
        #expect(listener.clientLimit == ClientConcurrencyLimit(maxConnections: 5, exemptAddresses: [Self.office]))
    }

    @Test("invalid settings are reported", arguments: errorCases)
    func reportsError(_ errorCase: ErrorCase) { #expect(failures(of: errorCase.yaml) == [errorCase.error]) }

    static let errorCases = [
        ErrorCase(
            Sample.listener("client_limit: {key: client_ip}"),
            "8:19",
            """
            listeners.web.client_limit.connections: required key is missing; the concurrency limit per client, \
            such as 20
            """
        ),
        ErrorCase(
            Sample.listener("client_limit: {connections: 0}"),
            "8:33",
            "listeners.web.client_limit.connections: must be 1 to 1000000, got 0"
        ),
        ErrorCase(
            Sample.listener("protocol: tcp", "client_limit: {connections: 5, key: path}"),
            "9:36",
            "listeners.web.client_limit.key: unknown key; known keys are connections, except"
        ),
        ErrorCase(
            Sample.listener("protocol: tcp", "rate_limit: {connections: 5, key: path}"),
            "9:39",
            "listeners.web.rate_limit.key: must be client_ip, got path"
        ),
        ErrorCase(
            Sample.listener("protocol: udp", "rate_limit: {sessions: 5, requests: 5}"),
            "9:31",
            "listeners.web.rate_limit.requests: unknown key; known keys are sessions, per, burst, key, except, name"
        ),
        ErrorCase(
            Sample.routes("- {respond: {status: 200}, client_limit: {connections: 5}}"),
            "8:48",
            "listeners.web.routes[0].client_limit: has no effect with respond, which uses no backend; remove it"
        ),
    ]
}
