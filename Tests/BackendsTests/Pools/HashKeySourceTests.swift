import Balancing
import HTTPWire
import NIOCore
import TestSupport
import TestTraits
import Testing

@testable import ApusConfiguration
@testable import Backends
@testable import EventLoops
@testable import Routing

@Suite(.sockets) struct HashKeySourceTests {
    private func key(
        _ source: HashKeySource,
        line: String = "GET /a?b HTTP/1.1",
        fields: [String] = [],
        client: String = "192.0.2.1",
        port: Int = 1_000
    ) throws -> UInt64 {
        let client = EffectiveClientInfo(try SocketAddress(ipAddress: client, port: port), isSecure: false)
        let key = Sample.withRequest(line: line, headers: fields) {
            source.hashKey(for: RequestView($0, $1, client: client))
        }
        return try #require(key)
    }

    @Test func a_clients_address_is_hashed_without_its_port() throws {
        #expect(try self.key(.clientAddress, port: 1) == self.key(.clientAddress, port: 2))
        #expect(try self.key(.clientAddress) != self.key(.clientAddress, client: "192.0.2.2"))
        #expect(
            try self.key(.clientAddress, client: "2001:db8::1", port: 1)
                == self.key(.clientAddress, client: "2001:db8::1", port: 2)
        )
        #expect(try self.key(.clientAddress, client: "2001:db8::1") != self.key(.clientAddress, client: "2001:db8::2"))
    }

    @Test func a_header_a_cookie_and_the_path_are_hashed_by_value() throws {
        let header = HashKeySource.header(RequestHeaderLookup("x-user"))
        let cookie = HashKeySource.cookie(Array("s".utf8))
        #expect(try self.key(header, fields: ["X-User: anna"]) == withBytes("anna") { XXH64.hash($0) })
        #expect(try self.key(cookie, fields: ["Cookie: t=1; s=bert"]) == withBytes("bert") { XXH64.hash($0) })
        #expect(try self.key(.path) == withBytes("/a") { XXH64.hash($0) })
        #expect(try self.key(.path, line: "GET http://h/a?c HTTP/1.1") == self.key(.path))
    }

    @Test func untrusted_forwarding_headers_are_not_hashed() throws {
        for name in ["X-Forwarded-For", "X-Real-IP"] {
            let source = HashKeySource.header(RequestHeaderLookup(name))
            #expect(try self.key(source, fields: ["\(name): 9.9.9.9"]) == self.key(source))
            #expect(try self.key(source) != self.key(source, client: "192.0.2.2"))
        }
    }

    @Test func a_request_without_the_value_is_hashed_by_its_client() throws {
        let client = try self.key(.clientAddress)
        #expect(try self.key(.header(RequestHeaderLookup("x-user"))) == client)
        #expect(try self.key(.cookie(Array("s".utf8)), fields: ["Cookie: t=1"]) == client)
    }

    @Test func an_algorithm_that_does_not_hash_needs_no_key() throws {
        #expect(try self.key(.none, fields: ["X-User: anna"]) == 0)
    }

    @Test func a_client_without_an_address_has_one_key() {
        let source = HashKeySource.clientAddress
        let unix = EffectiveClientInfo(try? SocketAddress(unixDomainSocketPath: "/run/a"), isSecure: false)
        #expect(Sample.withRequest { source.hashKey(for: RequestView($0, $1, client: unix)) } == 0)
    }

    @Test func the_algorithm_decides_what_is_hashed() {
        var pool = Sample.pool([])
        func source(_ algorithm: Pool.Algorithm, _ key: Pool.HashKey) -> HashKeySource {
            pool.algorithm = algorithm
            pool.hashKey = key
            return PoolSettings(pool).hashKeySource
        }
        for algorithm in [Pool.Algorithm.roundRobin, .leastConnections, .random] {
            guard case .none = source(algorithm, .path) else {
                Issue.record("\(algorithm) does not hash")
                continue
            }
        }
        guard case .clientAddress = source(.ipHash, .path), case .path = source(.maglev, .path),
            case .header(let field) = source(.consistentHash, .header("X-User"))
        else {
            Issue.record("hash keys are mixed up")
            return
        }
        let value = Sample.withRequest(headers: ["x-user: anna"]) { parser, bytes in
            field.withFirstValue(in: RequestView(parser, bytes)) { text($0) }
        }
        #expect(value == "anna")
    }
}
