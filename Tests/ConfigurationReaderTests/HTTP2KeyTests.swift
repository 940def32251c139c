import Testing

@testable import ApusConfiguration
@testable import ConfigurationReader

@Suite struct HTTP2KeyTests {
    @Test func listenersEnableHTTP2ByDefault() throws {
        let usual = try load(Sample.minimal).listeners[0]
        #expect(usual.isHTTP2Enabled && usual.limits.maxConcurrentStreams == 128)
        let yaml = Sample.listener(
            "http2: false",
            "limits: {concurrent_streams: 10}",
            "tls: {certificates: [/etc/apus/a.pem]}"
        )
        let listener = try load(yaml).listeners[0]
        #expect(
            !listener.isHTTP2Enabled && listener.tls?.offersHTTP2 == false && listener.limits.maxConcurrentStreams == 10
        )
    }

    @Test func grpcHealthChecksAreParsed() throws {
        func kind(_ check: String) throws -> HealthCheck.Kind? {
            try load(Sample.pool("protocol: h2", "health_check: \(check)")).pools[0].healthCheck?.kind
        }
        #expect(try kind("{type: grpc}") == .grpc(service: ""))
        #expect(try kind("{type: grpc, service: shop.Orders}") == .grpc(service: "shop.Orders"))
    }

    @Test func poolProtocolEnablesHTTP2() throws {
        let usual = try load(Sample.minimal).pools[0]
        #expect(!usual.isHTTP2 && usual.maxConcurrentStreams == 100)
        let pool = try load(Sample.pool("protocol: h2", "concurrent_streams: 10", "tls: {}")).pools[0]
        #expect(pool.isHTTP2 && pool.tls?.wantsHTTP2 == true && pool.maxConcurrentStreams == 10)
        let either = try load(Sample.pool("protocol: auto", "concurrent_streams: 10", "tls: {}")).pools[0]
        #expect(!either.isHTTP2 && either.tls?.negotiatesProtocol == true && either.maxConcurrentStreams == 10)
    }
}
