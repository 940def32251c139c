import ApusConfiguration
import Base
import Testing

@testable import Kubernetes

@Suite("Gateway TLS and layer 4 routes")
struct GatewayTLSTests {
    private var world: KubernetesFixture

    private static let passthroughListener =
        #"{"name": "a", "port": 1, "protocol": "TLS", "tls": {"mode": "Passthrough"}}"#

    init() throws { try self.init(tls: "{}") }

    /// `tls` is the YAML that follows the key `tls` in the operator's HTTPS listener.
    private init(tls: String) throws {
        world = try KubernetesFixture.withGateways(tls: tls)
        try world.add(CAConfigMap.self, "shop/ca", #""data": {"ca.crt": "ca"}"#)
        for (name, hosts) in ["all": "a.test b.team.test", "team": "*.team.test", "deep": "*.eu.team.test"] {
            try world.secret("shop/\(name)", ["tls.crt": hosts, "tls.key": "k"])
        }
    }

    private func https(_ secrets: String..., host: String = "", port: Int = 443) -> String {
        let references = secrets.map { #"{"name": "\#($0)"}"# }.joined(separator: ",")
        return #"""
            {"name": "\#(host)\#(port)", "hostname": "\#(host)", "port": \#(port), "protocol": "HTTPS",
            "tls": {"certificateRefs": [\#(references)]}}
            """#
    }

    private mutating func addPolicy(_ name: String, ca: String = "ca") throws {
        let validation = #"{"hostname": "\#(name).test", "caCertificateRefs": [{"name": "\#(ca)"}]}"#
        try world.object(
            BackendTLSPolicy.self,
            "shop/\(name)",
            #""targetRefs": [{"name": "web"}], "validation": \#(validation)"#
        )
    }

    private func policyErrors(_ name: String) -> [String]? {
        world.objects.backendTLSPolicies["shop/\(name)"]?.status?.ancestors.map(\.conditions.failedConditions)
    }

    @Test("a certificate serves only its listener's names, even beside a missing Secret")
    mutating func certificateNames() throws {
        try world.gateway("shop/gate", https("missing", "all") + "," + https("team", "deep", host: "*.team.test"))
        let certificates = try #require(try world.settle().opened.first?.tls?.inMemoryCertificates)
        #expect(certificates.map(\.hosts) == [["a.test"], ["*.team.test", ".team.test"], ["*.eu.team.test"]])
        #expect(certificates.map(\.isFallback) == [true, false, false])
        #expect(world.gatewayErrors[1].hasPrefix("ResolvedRefs=False:InvalidCertificateRef"))
    }

    @Test("client validation affects only its port, which closes without a valid CA", arguments: ["ca", "missing"])
    mutating func clientValidation(ca: String) throws {
        let port = #"{"port": 8443, "tls": {"validation": {"caCertificateRefs": [{"name": "\#(ca)"}]}}}"#
        try world.gateway(
            "shop/gate",
            https("all") + "," + https("all", port: 8443),
            more: #", "tls": {"frontend": {"default": {}, "perPort": [\#(port)]}}"#
        )
        let required = try world.settle().opened.map { $0.tls?.clientCertificates?.areRequired == true }
        #expect(Set(required) == (ca == "ca" ? [false, true] : [false]) && Set(required).count == required.count)
        #expect(world.gatewayErrors[2].hasPrefix("Accepted=False:NoValidCACertificate") == (ca != "ca"))
    }

    @Test("a Gateway cannot replace the operator's client CAs", arguments: ["AllowValidOnly", "AllowInsecureFallback"])
    mutating func inheritedClientCAs(mode: String) throws {
        self = try Self(tls: "{client_certificates: {ca: /operator.pem}}")
        let validation = #"{"mode": "\#(mode)", "caCertificateRefs": [{"name": "ca"}]}"#
        let port = #"{"port": 8443, "tls": {"validation": \#(validation)}}"#
        try world.gateway(
            "shop/gate",
            https("all") + "," + https("all", port: 8443),
            more: #", "tls": {"frontend": {"default": {}, "perPort": [\#(port)]}}"#
        )
        #expect(try world.settle().opened.map { $0.tls?.clientCertificates?.caFile } == ["/operator.pem"])
        #expect(world.gatewayErrors[2].hasPrefix("Accepted=False:UnsupportedValue"))
    }

    @Test(
        "TLS passthrough cannot bypass the operator's authentication",
        arguments: ["{client_certificates: {ca: /operator.pem}}", "{}, basic_auth: /users"]
    )
    mutating func inheritedAuthentication(tls: String) throws {
        self = try Self(tls: tls)
        try world.gateway("shop/gate", https("all") + "," + Self.passthroughListener)
        #expect(try world.settle().opened.map { $0.tls != nil } == [true])
        #expect(world.gatewayErrors[2].hasPrefix("Accepted=False:UnsupportedValue"))
    }

    @Test("TLS passthrough inherits accept_from from the TLS listener")
    mutating func inheritedNetworks() throws {
        self = try Self(tls: "{}, accept_from: [192.0.2.0/24]")
        try world.gateway("shop/gate", Self.passthroughListener)
        #expect(try world.settle().opened.map(\.allowedPeers.count) == [1])
    }

    @Test("the oldest BackendTLSPolicy applies, and an invalid one never falls back to plaintext")
    mutating func backendPolicies() throws {
        try world.gateway(more: #", "tls": {"backend": {"clientCertificateRef": {"name": "all"}}}"#)
        try world.route("shop/a")
        for name in ["a", "b"] { try addPolicy(name) }
        let tls = try world.settle().whole.pools.first?.tls
        #expect(tls?.serverName == "a.test" && tls?.inMemoryCertificates?.clientCertificate?.name == "secret shop/all")
        #expect(policyErrors("a") == [""] && policyErrors("b") == ["Accepted=False:Conflicted"])
        try addPolicy("a", ca: "missing")
        #expect(try world.settle().gatewayTargets == ["500"])
        #expect(policyErrors("a") == ["Accepted=False:NoValidCACertificate ResolvedRefs=False:InvalidCACertificateRef"])
    }

    @Test("TLS passthrough prefers the most specific hostname and ignores BackendTLSPolicies")
    mutating func passthrough() throws {
        try world.gateway("shop/gate", Self.passthroughListener)
        try addPolicy("a")
        for (name, host) in ["a": "*.test", "b": "b.test", "c": "b.test"] {
            let spec = KubernetesFixture.routeSpec("{\(KubernetesFixture.toWeb)}", hosts: [host])
            try world.object(TLSRoute.self, "shop/\(name)", spec)
        }
        let outcome = try world.settle()
        let routes = try #require(outcome.opened.first?.tcpRoutes)
        #expect(routes.map(\.sniPatterns) == [[.exact("b.test")], [.wildcard(suffix: "test")]])
        let pools = routes.compactMap { $0.weightedTargets?.first?.poolIndex }.map { outcome.whole.pools[$0] }
        #expect(pools.map(\.name) == ["web.80@b.shop_tls", "web.80@a.shop_tls"] && pools.allSatisfy { $0.tls == nil })
    }

    @Test("a TCP listener whose route kind is forbidden is reported and conflicts with nothing")
    mutating func forbiddenKind() throws {
        world.objects.listFailureStatusByKind["tcproutes"] = 403
        try world.gateway("shop/gate", KubernetesFixture.http + #", {"name": "tcp", "port": 80, "protocol": "TCP"}"#)
        let outcome = try world.settle()
        #expect(outcome.opened.count == 1 && outcome.diagnostics.contains { $0.contains("Apus ignores tcproutes") })
        #expect(world.gatewayErrors[2].hasPrefix("Accepted=False:UnsupportedProtocol"))
    }

    @Test("reports ListenerSets and unknown application protocols")
    mutating func unsupportedFeatures() throws {
        try world.gateway()
        try world.route("shop/a")
        try world.add(KubernetesService.self, "shop/web", #""spec": {"ports": [{"port": 80, "appProtocol": "odd"}]}"#)
        try world.object(ListenerSet.self, "shop/a", #""parentRef": {"name": "gate"}"#)
        let outcome = try world.settle()
        #expect(
            outcome.gatewayTargets == ["web.80"] && outcome.diagnostics.map { $0.contains("appProtocol odd") } == [true]
        )
        #expect(world.objects.listenerSets["shop/a"]?.status?.conditions?.map(\.status) == ["False", "False"])
    }

    @Test("a status update keeps the position of other controllers' conditions")
    func conditionOrder() {
        let current = ["other.test/Ready", "Accepted"].map { StatusCondition($0, unless: nil) }
        let context = GatewayStatusUpdateContext(controllerName: "apus/gateway", generation: 2, timestamp: "now")
        #expect(context.mergedConditions([current[1]], replacing: current).map(\.observedGeneration) == [nil, 2])
    }

    @Test("a full policy status keeps its entries, and further Gateways get a warning")
    mutating func ancestorLimit() throws {
        try addPolicy("a")
        for names in [(1...16).map { "old\($0)" }, ["new"]] {
            for name in names {
                try world.gateway("shop/\(name)")
                let spec = #""parentRefs": [{"name": "\#(name)"}], "rules": [{\#(KubernetesFixture.toWeb)}]"#
                try world.object(HTTPRoute.self, "shop/\(name)", spec)
            }
            try world.settle()
        }
        let listed = world.objects.backendTLSPolicies["shop/a"]?.status?.ancestors.map(\.ancestorRef.name) ?? []
        #expect(listed.count == 16 && !listed.contains("new"))
        #expect(world.join().diagnostics.map { $0.contains("shop/new, but its status is full") } == [true, true])
    }
}
