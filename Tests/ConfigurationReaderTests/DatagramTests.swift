import Testing

@testable import ApusConfiguration
@testable import ConfigurationReader

@Suite struct DatagramTests {
    @Test func aUDPListenerLoads() throws {
        let yaml = Sample.listener(
            "protocol: udp",
            "sessions: {limit: 100, responses: 1}",
            "timeouts: {idle: 5s}"
        )
        let listener = try load(yaml).listeners[0]
        #expect(listener.udpSessionLimits == .init(maxConcurrentSessions: 100, expectedResponsesPerDatagram: 1))
        #expect(listener.timeouts.idle == .seconds(5))
        #expect(listener.routes == [Route(match: Route.Match(), pool: 0)])
    }

    @Test func omittedKeysHaveDefaults() throws {
        let listener = try load(Sample.listener("protocol: udp")).listeners[0]
        #expect(listener.udpSessionLimits == .init(maxConcurrentSessions: 16_384, expectedResponsesPerDatagram: nil))
        #expect(listener.timeouts.idle == .seconds(60))
        #expect(try load(Sample.listener("protocol: http")).listeners[0].udpSessionLimits == nil)
    }

    @Test func aSharedSocketRequiresIndependentDatagrams() throws {
        let yaml = Sample.listener("protocol: udp", "socket: dns", "sessions: {responses: 0}")
        #expect(try load(yaml).listeners[0].systemdSocketName == "dns")
    }

    /// A DNS server listens on both UDP and TCP.
    @Test func onePortServesDatagramsAndConnections() throws {
        let both = Sample.address("0.0.0.0:53") + "  two: {address: 0.0.0.0:53, protocol: udp, pool: api}\n"
        #expect(try load(both).listeners.count == 2)
        let twice = both + "  three: {address: 0.0.0.0:53, protocol: udp, pool: api}\n"
        #expect(
            failures(of: twice) == [
                """
                apus.yaml:9:20: error: listeners.three.address: "0.0.0.0:53" is taken by listeners.two.address; choose \
                another address or port
                """
            ]
        )
    }

    @Test func gossipUsesBothTCPAndUDP() {
        let yaml =
            Sample.pools + "listeners:\n  dns: {address: 0.0.0.0:7946, protocol: udp, pool: api}\n"
            + "cluster: {address: 0.0.0.0:7946, insecure: true}\n"
        #expect(failures(of: yaml).count == 1)
    }

    @Test func aCheckSendsTextOrBytes() throws {
        let text = try load(Sample.pool(#"health_check: {type: udp, send: "ping\n", expect: pong}"#))
        #expect(text.pools[0].healthCheck?.kind == .udp(send: Array("ping\n".utf8), expect: Array("pong".utf8)))
        let bytes = try load(Sample.pool("health_check: {type: udp, send: {hex: 00 fF 7a}}"))
        #expect(bytes.pools[0].healthCheck?.kind == .udp(send: [0, 0xFF, 0x7A], expect: []))
    }
}
