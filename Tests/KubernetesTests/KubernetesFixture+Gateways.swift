import ApusConfiguration
import FoundationEssentials
import Testing

@testable import Kubernetes

/// Gateway API fixtures, and a simulation of the API server's handling of writes.
extension KubernetesFixture {
    static let http = #"{"name": "http", "port": 80, "protocol": "HTTP"}"#
    static let toWeb = #""backendRefs": [{"name": "web", "port": 80}]"#

    /// A cluster with the class `apus`, the template Service, and the Services `shop/web` and `shop/api`.
    static func withGateways(_ keys: String = "", tls: String = "{}") throws -> Self {
        var world = try Self(", gateways: {service: apus/apus, annotations: {private: 'yes'}}\(keys)", tls: tls)
        try world.object(GatewayClass.self, "apus", #""controllerName": "apus/gateway""#)
        let own = #""spec": {"type": "LoadBalancer", "selector": {"app": "apus"}, "clusterIP": "10.0.0.1"}"#
        try world.add(KubernetesService.self, "apus/apus", own, metadata: #", "uid": "1""#)
        for key in ["shop/web", "shop/api"] {
            try world.add(KubernetesService.self, key, #""spec": {"ports": [{"port": 80}]}"#)
        }
        return world
    }

    /// Adds an object that is newer than all others.
    ///
    /// `spec` is JSON without the outer braces.
    mutating func object<Kind: GatewayResourceKind>(
        _ kind: Kind.Type,
        _ key: String,
        _ spec: String,
        generation: Int = 1
    )
        throws
    {
        let year = 2_000 + objects.gateways.count + objects.httpRoutes.count + objects.grpcRoutes.count
        let metadata =
            #", "generation": \#(generation), "resourceVersion": "7", "creationTimestamp": "\#(year)-01-01T00:00:00Z""#
        let status = objects[keyPath: Kind.cacheKeyPath][key]?.status
        try add(GatewayObject<Kind>.self, key, #""spec": {\#(spec)}"#, metadata: metadata)
        objects[keyPath: Kind.cacheKeyPath][key]?.status = status
    }

    mutating func gateway(_ key: String = "shop/gate", _ listeners: String = http, more: String = "") throws {
        try object(Gateway.self, key, #""gatewayClassName": "apus", "listeners": [\#(listeners)]\#(more)"#)
    }

    /// Adds an HTTPRoute.
    ///
    /// `parent` has extra fields for its reference to `shop/gate`, each preceded by a comma.
    mutating func route(_ key: String, _ rules: String = "{\(toWeb)}", hosts: [String] = [], parent: String = "") throws
    {
        try object(HTTPRoute.self, key, Self.routeSpec(rules, hosts: hosts, parent: parent))
    }

    static func routeSpec(_ rules: String, hosts: [String] = [], parent: String = "") -> String {
        #""parentRefs": [{"name": "gate", "namespace": "shop"\#(parent)}], "hostnames": \#(hosts), "rules": [\#(rules)]"#
    }

    /// Applies the pending API writes and returns them.
    mutating func write(at time: String = "now") throws -> [String] {
        let reports = join().writes.compactMap { $0.makeWriteIfNeeded(in: objects, timestamp: time) }
        for report in reports { try perform(report) }
        return reports.map { "\($0.method) \($0.path.split(separator: "/").suffix(2).joined(separator: "/"))" }
    }

    /// Applies writes until the Services have addresses and all statuses are current.
    @discardableResult mutating func settle() throws -> Outcome {
        _ = try write()
        for (key, service) in objects.services where service.metadata.labels != nil {
            objects.services[key]?.status = LoadBalancerStatus(loadBalancer: .init(ingress: [.init(ip: "192.0.2.1")]))
            objects.pendingChanges.affectsGateways = true
        }
        _ = try write()
        #expect(try write() == [])
        return join()
    }

    private struct Patch<Status: Decodable>: Decodable { var status: Status }

    private mutating func perform(_ report: IngressStatusReporter.APIWrite) throws {
        let (body, steps) = (try JSONEncoder().encode(report.body), report.path.split(separator: "/"))
        func patch<Kind: GatewayResourceKind>(_ kind: Kind.Type) throws {
            guard steps.dropLast(2).last == Kind.resource.name[...] else { return }
            let key = (steps.count > 6 ? "\(steps[4])/" : "") + steps[steps.count - 2]
            objects[keyPath: Kind.cacheKeyPath][key]?.status = try JSONDecoder().decode(
                Patch<Kind.Status>.self,
                from: body
            )
            .status
        }
        if report.method == "DELETE" {
            return objects.set(KubernetesService?.none, forKey: "apus/\(steps[steps.count - 1])")
        }
        guard steps.last == "status" else {
            var service = try JSONDecoder().decode(KubernetesService.self, from: body)
            service.metadata.namespace = "apus"
            return objects.set(service, forKey: service.metadata.namespacedName)
        }
        try patch(GatewayClass.self)
        try patch(Gateway.self)
        try patch(HTTPRoute.self)
        try patch(GRPCRoute.self)
        try patch(TLSRoute.self)
        try patch(TCPRoute.self)
        try patch(UDPRoute.self)
        try patch(BackendTLSPolicy.self)
        try patch(ListenerSet.self)
    }

    /// The failed conditions of `shop/gate`, then those of each listener.
    var gatewayErrors: [String] {
        let status = objects.gateways["shop/gate"]?.status
        return [status?.conditions.failedConditions ?? "no status"]
            + (status?.listeners ?? []).map { Optional($0.conditions).failedConditions }
    }

    func routeErrors(_ key: String) -> [String] {
        (objects.httpRoutes[key]?.status ?? objects.grpcRoutes[key]?.status)?.parents.map(\.conditions.failedConditions)
            ?? []
    }
}

extension [StatusCondition]? {
    /// The conditions with an abnormal reason, as `TYPE=STATUS:REASON`.
    var failedConditions: String {
        (self ?? []).filter { $0.reason != $0.type && $0.reason != "NoConflicts" }
            .map { "\($0.type)=\($0.status):\($0.reason)" }.joined(separator: " ")
    }
}

extension KubernetesFixture.Outcome {
    /// The listeners of Gateways.
    var opened: [Listener] { Array(whole.listeners.dropFirst(2)) }

    /// The routes of the first Gateway listener.
    var gatewayRoutes: [Route] { opened.first?.allRoutes ?? [] }

    /// The target of each Gateway route, without the pool's scope.
    var gatewayTargets: [String] { targets(of: gatewayRoutes).map { String($0.prefix { $0 != "@" }) } }
}
