import Base
import HTTPWire
import TestSupport
import Testing

@testable import ApusConfiguration
@testable import ClientLimits
@testable import Routing

@Suite struct IdentityHeadersTests {
    private static let names = HeaderNameSet(["x-user", "x-roles"])
    /// The state before and after an authentication that sets a user but no roles.
    private let before = IdentityHeaders(names)
    private var after: IdentityHeaders {
        IdentityHeaders(
            self.before,
            adding: HeaderNameSet(["X-User", "Authorization"]),
            IdentityHeaderLines([("X-User", Array("ann".utf8))])
        )
    }

    private func value(_ name: String, _ identity: IdentityHeaders?) -> String? {
        let headers = ["X-User: root", "x_user: root", "X-Roles: admin", "Authorization: Basic x", "X-Other: y"]
        return Sample.withRequest(headers: headers) { parser, bytes in
            RequestHeaderLookup(name).withFirstValue(in: RequestView(parser, bytes, identityHeaders: identity)) {
                text($0)
            }
        } ?? nil
    }

    @Test func identity_headers_hold_only_authenticated_values() {
        #expect(
            ["x-user", "X_User", "x-roles", "x-other"].map { self.value($0, self.before) } == [nil, nil, nil, "y"]
        )
        #expect(
            ["x-user", "X_User", "x-roles", "x-other"].map { self.value($0, self.after) } == ["ann", "ann", nil, "y"]
        )
        #expect(self.value("x-user", nil) == "root")
    }

    @Test func a_credential_header_stays_until_authentication_replaces_it() {
        #expect(self.value("authorization", self.before) == "Basic x")
        #expect(self.value("authorization", self.after) == nil)
    }

    @Test func a_limit_waits_for_authentication_only_if_its_key_needs_it() throws {
        let office = VariableMapDefinition(
            name: "who",
            keyTemplate: "${client_ip}",
            tables: [.init(kind: .networks, source: .entries([.init(key: "10.0.0.0/8", value: "${header:x-user}")]))],
            defaultValue: "${client_ip}"
        )
        let tables = try office.tables.map { try VariableMapTable($0, ignoresCase: false) }
        let maps = VariableMapEvaluator(
            try #require(CompiledVariableMaps([CompiledVariableMap(office, tables: tables)].compactMap(\.self))),
            budget: RuleMatchingCPUBudget()
        )
        func waits(_ key: Pool.HashKey?, from client: String = "192.0.2.1") throws -> Bool {
            let rate = RateLimit(requestsPerPeriod: 1, period: .seconds(1), burst: 1, bucketKey: key)
            let limit = RequestLimit.rate(RateLimiter(rate, owner: "web", table: TokenBucketTable(setCount: 1)))
            let client = EffectiveClientInfo(address: IPAddress(client))
            let found = Sample.withRequest(headers: ["X-User: root"]) { parser, bytes in
                let request = RequestView(parser, bytes, client: client, maps: maps, identityHeaders: self.before)
                return limit.keyDependsOnHeaders(Self.names, of: request)
            }
            return try #require(found as Bool?)
        }
        let others: [Pool.HashKey?] = [
            nil, .clientIP, .path, .header("x-other"), .cookie("x-user"), .template("${client_ip} ${path}"),
        ]
        for key in others {
            #expect(try !waits(key), "\(String(describing: key))")
        }
        #expect(try waits(.header("x-user")))
        #expect(try waits(.template("${path}${header:x_roles}")))
        // The limit is keyed by user in the office network and by address elsewhere.
        #expect(try waits(.template("${map:who}"), from: "10.1.2.3"))
        #expect(try !waits(.template("${map:who}"), from: "192.0.2.1"))
    }
}
