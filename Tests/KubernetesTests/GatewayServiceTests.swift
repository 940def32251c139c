import FoundationEssentials
import Testing

@testable import Kubernetes

struct GatewayServiceTests {
    private func patch(in world: inout KubernetesFixture) throws -> String? {
        let write = world.join().writes.compactMap { $0 as? IngressStatusReporter.APIWrite }.first
        return try write.map { String(decoding: try JSONEncoder().encode($0.body), as: UTF8.self) }
    }

    @Test("Manual changes and removed labels are reverted, but other controllers' annotations stay")
    func reconciliation() throws {
        var world = try KubernetesFixture.withGateways()
        try world.gateway(more: #", "infrastructure": {"labels": {"team": "shop"}}"#)
        try world.settle()
        var service = try #require(world.objects.services.values.first { $0.metadata.labels?["team"] == "shop" })
        #expect(service.metadata.labels?["gateway.networking.k8s.io/gateway-name"] == "gate")
        service.metadata.annotations?["foreign"] = "1"
        world.objects.set(service, forKey: service.metadata.namespacedName)
        #expect(try patch(in: &world) == nil)
        service.spec.loadBalancerSourceRanges = ["192.0.2.0/24"]
        world.objects.set(service, forKey: service.metadata.namespacedName)
        #expect(try patch(in: &world)?.contains(#""loadBalancerSourceRanges":null"#) == true)
        try world.gateway()
        let body = try patch(in: &world) ?? ""
        #expect(body.contains(#""team":null"#) && !body.contains("foreign"))
    }

    @Test("A rejected Service write is reported until the Service exists")
    func rejection() throws {
        var world = try KubernetesFixture.withGateways()
        try world.gateway()
        world.objects.recordServiceWrite(forGateway: "shop/gate", error: "exceeded quota")
        #expect(world.join().diagnostics.contains { $0.contains("exceeded quota") })
        _ = try world.write()
        #expect(world.gatewayErrors[0] == "Programmed=False:NoResources")
        #expect(try world.settle().diagnostics == [])
    }

    @Test("IP families are copied to a new Service, but never patched")
    func ipFamilies() throws {
        var world = try KubernetesFixture.withGateways()
        var template = try #require(world.objects.services["apus/apus"])
        template.spec.ipFamilies = ["IPv6"]
        world.objects.set(template, forKey: "apus/apus")
        try world.gateway()
        #expect(try patch(in: &world)?.contains(#""ipFamilies":["IPv6"]"#) == true)
        try world.settle()
        template.spec.ipFamilies = ["IPv4"]
        world.objects.set(template, forKey: "apus/apus")
        #expect(try patch(in: &world) == nil)
        template.spec.ipFamilyPolicy = "PreferDualStack"
        world.objects.set(template, forKey: "apus/apus")
        #expect(try patch(in: &world)?.contains("ipFamilies") == false)
    }
}
