import Testing

@testable import Kubernetes

struct GatewayClassTests {
    @Test(
        "SupportedVersion follows the Gateway API CRDs",
        arguments: [("v1.6.1", "True"), ("v1.60.0", "False"), ("v0.8.0", "False"), ("", "False")]
    )
    func supportedVersion(version: String, status: String) throws {
        var world = try KubernetesFixture.withGateways()
        try world.add(CRDSummary.self, "others.example.com", #""spec": {}"#)
        try world.settle()
        #expect(world.objects.gatewayClasses["apus"]?.status?.conditions?.map(\.status) == ["True", "Unknown"])
        let annotations = #", "annotations": {"gateway.networking.k8s.io/bundle-version": "\#(version)"}"#
        try world.add(
            CRDSummary.self,
            "gateways.gateway.networking.k8s.io",
            #""spec": {}"#,
            metadata: version.isEmpty ? "" : annotations
        )
        try world.settle()
        #expect(world.objects.gatewayClasses["apus"]?.status?.conditions?.map(\.status) == ["True", status])
    }
}
