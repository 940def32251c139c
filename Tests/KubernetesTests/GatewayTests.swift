import ApusConfiguration
import Base
import Testing

@testable import Kubernetes

@Suite("Gateways")
struct GatewayTests {
    private static func https(_ name: String, _ secret: String, more: String = "") -> String {
        #"{"name": "\#(name)", "port": 443, "protocol": "HTTPS", "tls": {"certificateRefs": [{\#(secret)}]}\#(more)}"#
    }

    private static func services(of world: KubernetesFixture) -> [KubernetesService] {
        world.objects.services.values.filter { $0.metadata.labels != nil }.sorted {
            $0.metadata.name < $1.metadata.name
        }
    }

    @Test("each Gateway gets a Service from the template and a listener on its target port")
    func ownPorts() throws {
        var world = try KubernetesFixture.withGateways()
        try world.gateway()
        try world.gateway("shop/other")
        try world.route("shop/a")
        #expect(world.join().opened.isEmpty)
        _ = try world.write()
        #expect(world.gatewayErrors == ["Programmed=False:Pending", "Programmed=False:Pending"])
        _ = try world.write()
        #expect(world.gatewayErrors == ["Programmed=False:AddressNotAssigned", ""])
        let outcome = try world.settle()
        #expect(world.gatewayErrors == ["", ""] && outcome.diagnostics == [] && outcome.routes.isEmpty)
        #expect(
            world.objects.gateways["shop/gate"]?.status?.addresses == [.init(type: "IPAddress", value: "192.0.2.1")]
        )
        let specs = Self.services(of: world).map(\.spec)
        #expect(specs.allSatisfy { $0.selector == ["app": "apus"] && $0.type == "LoadBalancer" && $0.clusterIP == nil })
        let routes = specs.map { spec in
            outcome.opened.first { $0.address == .ip("0.0.0.0", port: spec.ports?.first?.targetPort ?? 0) }?.allRoutes
                .count
        }
        #expect(routes == [1, 0])
    }

    @Test("the older Service wins a target port conflict and the other gets a new port")
    func portGivenTwice() throws {
        var world = try KubernetesFixture.withGateways()
        for key in ["shop/gate", "shop/other"] { try world.gateway(key) }
        try world.settle()
        let services = Self.services(of: world)
        world.objects.services[services[1].metadata.namespacedName]?.spec.ports = services[0].spec.ports
        world.objects.pendingChanges.affectsGateways = true
        world.objects.services[services[0].metadata.namespacedName]?.metadata.creationTimestamp = "2001"
        world.objects.services[services[1].metadata.namespacedName]?.metadata.creationTimestamp = "2000"
        #expect(world.join().opened.map { $0.name.drop { $0 != "@" } } == ["@other.shop"])
        #expect(try world.settle().opened.count == 2)
        #expect(Self.services(of: world)[1].spec.ports == services[0].spec.ports)
    }

    @Test("reports port exhaustion without affecting other Gateways")
    func noPortLeft() throws {
        var world = try KubernetesFixture.withGateways()
        let listeners = (1...50).map { #"{"name": "p\#($0)", "port": \#($0), "protocol": "HTTP"}"# }.joined(
            separator: ","
        )
        for number in 1...20 { try world.gateway("shop/g\(number)", listeners) }
        try world.gateway()
        #expect(try world.settle().opened.count == 1_000)
        #expect(world.gatewayErrors == ["Programmed=False:NoResources", "Programmed=False:Pending"])
    }

    @Test("the Service survives a missing class, but not Gateway deletion or a controller change")
    func serviceLife() throws {
        var world = try KubernetesFixture.withGateways()
        for key in ["shop/gate", "shop/other"] { try world.gateway(key) }
        try world.settle()
        world.objects.replaceAll(with: [GatewayObject<GatewayClass>]())
        #expect(try world.settle().opened.isEmpty && Self.services(of: world).count == 2)
        world.objects.set(GatewayObject<Gateway>?.none, forKey: "shop/other")
        #expect(try world.settle().opened.isEmpty && Self.services(of: world).count == 1)
        try world.object(GatewayClass.self, "apus", #""controllerName": "other.test/gateway""#)
        try world.settle()
        #expect(Self.services(of: world).isEmpty && world.objects.services["apus/apus"] != nil)
        #expect(world.objects.gatewayClasses["apus"]?.status == nil)
    }

    @Test(
        "rejects a Gateway with unsupported settings",
        arguments: [
            (#""addresses": [{"value": "192.0.2.7"}]"#, "UnsupportedAddress"),
            (#""infrastructure": {"parametersRef": {"name": "a"}}"#, "InvalidParameters"),
            (#""infrastructure": {"annotations": {"private": "no"}}"#, "Invalid"),
            (#""addresses": [{"type": "IPAddress"}], "infrastructure": {"annotations": {"private": "yes"}}"#, nil),
        ]
    )
    func rejections(fields: String, reason: String?) throws {
        var world = try KubernetesFixture.withGateways()
        try world.gateway(more: ", \(fields)")
        #expect(try world.settle().opened.count == (reason == nil ? 1 : 0))
        #expect(world.gatewayErrors[0] == reason.map { "Accepted=False:\($0) Programmed=False:Invalid" } ?? "")
    }

    @Test("an invalid listener does not affect the others")
    func listeners() throws {
        var world = try KubernetesFixture.withGateways()
        try world.secret("shop/good", ["tls.crt": "c", "tls.key": "k"])
        try world.secret("shop/bad", ["tls.crt": "c", "tls.key": "c"])
        try world.secret("blog/good", ["tls.crt": "c", "tls.key": "k"])
        let unusable = "Programmed=False:Invalid"
        let overlap = "OverlappingTLSConfig=True:OverlappingHostnames"
        let conflict = "Accepted=False:ProtocolConflict \(unusable) Conflicted=True:ProtocolConflict"
        let all = [
            (KubernetesFixture.http, ""),
            (#"{"name": "sctp", "port": 80, "protocol": "SCTP"}"#, "Accepted=False:UnsupportedProtocol \(unusable)"),
            (#"{"name": "plain", "port": 81, "protocol": "HTTP"}"#, conflict),
            (Self.https("mixed", #""name": "good""#).replacing("443", with: "81"), conflict),
            (Self.https("bad", #""name": "bad""#), "\(unusable) ResolvedRefs=False:InvalidCertificateRef \(overlap)"),
            (
                Self.https("far", #""name": "good", "namespace": "blog""#, more: #", "hostname": "a.test""#),
                "\(unusable) ResolvedRefs=False:RefNotPermitted \(overlap)"
            ),
        ]
        try world.gateway("shop/gate", all.map(\.0).joined(separator: ","))
        #expect(try world.settle().opened.map { $0.tls == nil } == [true])
        #expect(
            world.gatewayErrors == ["Accepted=True:ListenersNotValid ResolvedRefs=False:ListenersNotResolved"]
                + all.map(\.1)
        )
    }

    @Test("a Gateway with unknown client certificate requirements is not served")
    func clientCertificates() throws {
        var world = try KubernetesFixture.withGateways()
        try world.secret("shop/good", ["tls.crt": "c", "tls.key": "k"])
        try world.gateway(
            "shop/gate",
            Self.https("a", #""name": "good""#),
            more: #", "tls": {"frontend": {}}"#
        )
        #expect(try world.settle().opened.isEmpty)
        #expect(world.gatewayErrors[0] == "Accepted=False:ListenersNotValid Programmed=False:Invalid")
    }

    @Test("a Gateway listener serves only its certificates and trusts the ConfigMap's proxies")
    func model() throws {
        var world = try KubernetesFixture.withGateways(", default_certificate: shop/all")
        for name in ["one", "two", "all"] { try world.secret("shop/\(name)", ["tls.crt": name, "tls.key": "k"]) }
        try world.add(ConfigMap.self, "apus/nginx", #""data": {"use-proxy-protocol": "true"}"#)
        let named = ["a", "b"].map { Self.https($0, #""name": "one""#, more: #", "hostname": "\#($0).test""#) }
        try world.gateway("shop/gate", (named + [Self.https("c", #""name": "two""#)]).joined(separator: ","))
        let outcome = try world.settle()
        let listener = try #require(outcome.opened.first)
        #expect(
            listener.tls?.inMemoryCertificates.map { "\($0.name) \($0.hosts)" } == [
                #"secret shop/one ["a.test", "b.test"]"#, #"secret shop/two ["two"]"#,
            ]
        )
        #expect(
            listener.proxyProtocolSenders.count == 2 && outcome.whole.listeners[1].tls?.inMemoryCertificates.count == 1
        )
    }

    @Test("a status has the observed generation and keeps transition times and other controllers' entries")
    func statuses() throws {
        var world = try KubernetesFixture.withGateways()
        try world.gateway()
        try world.route("shop/a")
        try world.settle()
        let foreign = RouteStatus.Parent(parentRef: .init(name: "theirs"), controllerName: "other.test/gateway")
        world.objects.httpRoutes["shop/a"]?.status?.parents.append(foreign)
        #expect(try world.write() == [])
        let old = world.join().writes
        try world.object(
            HTTPRoute.self,
            "shop/a",
            KubernetesFixture.routeSpec(#"{"backendRefs": [{"name": "x"}]}"#),
            generation: 2
        )
        #expect(old.compactMap { $0.makeWriteIfNeeded(in: world.objects, timestamp: "later") }.isEmpty)
        #expect(try world.write(at: "later") == ["PATCH a/status"])
        let conditions = world.objects.httpRoutes["shop/a"]?.status?.parents.first?.conditions
        #expect(
            conditions?.map(\.observedGeneration) == [2, 2]
                && conditions?.map(\.lastTransitionTime) == ["now", "later"]
        )
        try world.object(HTTPRoute.self, "shop/a", "", generation: 3)
        try world.settle()
        #expect(world.objects.httpRoutes["shop/a"]?.status?.parents == [foreign])
    }

    @Test("a route's status keeps the order of its parents")
    func parentOrder() {
        func parent(_ name: String, of controller: String = "apus/gateway") -> RouteStatus.Parent {
            RouteStatus.Parent(parentRef: .init(name: name), controllerName: controller, conditions: [])
        }
        let context = GatewayStatusUpdateContext(controllerName: "apus/gateway", generation: 1, timestamp: "now")
        let foreign = parent("b", of: "other.test/gateway")
        let current = RouteStatus(parents: [parent("a"), foreign, parent("c")])
        let reordered = RouteStatus(parents: [parent("c"), parent("a")]).mergedStatus(current, with: context)
        #expect(reordered == nil)
        let changed = RouteStatus(parents: [parent("d"), parent("a")]).mergedStatus(current, with: context)
        #expect(changed?.parents == [parent("a"), foreign, parent("d")])
    }

    @Test("an unavailable optional kind counts as synced and keeps its objects", arguments: [403, 404])
    func refusedKind(status: Int) async throws {
        var world = try KubernetesFixture.withGateways()
        try world.gateway()
        var source = try world.source
        source.tokenFile = "/dev/null"
        let server = KubernetesClient(source, variable: { _ in nil }) { _ throws(KubernetesAPIError) in (status, []) }
        let store = KubernetesObjectCache()
        store.update { [gateways = world.objects.gateways] in $0.gateways = gateways }
        let watches = source.makeResourceWatches(updating: store)
        for watch in watches { _ = try? await watch.listReturningResourceVersion(using: server) }
        let known = watches.map(\.kindCacheName).filter { store.hasSynced([$0]) }
        #expect(
            Set(known.dropFirst(6)) == GatewayAPI.kindsNotRequiredForHTTP
                && store.objects.listFailureStatusByKind["tcproutes"] == status
        )
        #expect(
            known.prefix(6) == [
                "namespaces", "gatewayclasses", "gateways", "httproutes", "grpcroutes", "referencegrants",
            ]
        )
        #expect(
            store.objects.gateways.count == 1 && store.watchError == nil
                && store.errorsByUnavailableKind["gateways"]?.status == status
        )
    }
}
