import Control
import Statistics

/// Sample reports with every key populated.
enum Fixtures {
    static let ready = ReadinessReport(checks: [
        "listeners": .init(ok: true, detail: "1 of 1 open"), "drain": .init(ok: true, detail: "not draining"),
    ])

    static let unready = ReadinessReport(checks: [
        "listeners": .init(ok: true, detail: "1 of 1 open"), "drain": .init(ok: false, detail: "draining"),
    ])

    static let status = StatusReport(
        name: "lb-1",
        instanceNumber: nil,
        version: "1.2.3",
        draining: false,
        readiness: ready,
        uptimeSeconds: 12.5,
        inFlight: 3,
        memberCount: 3,
        cluster: ClusterStatus(
            name: "blue",
            keyID: "1f2e3d4c",
            isEncryptionDisabled: false,
            hasJoined: true,
            gossipProtocolVersion: 1
        ),
        listeners: [.init(name: "web", address: "127.0.0.1:8080")]
    )

    static let pools: [PoolReport] = {
        var (one, two, pool) = (BackendReport(), BackendReport(), PoolReport())
        (one.name, one.address, one.state) = ("one", "10.0.1.10:8000", .up)
        (one.weight, one.configuredWeight) = (5, 2)
        one.weightOverride = .init(value: 5, originNode: "lb-2", secondsUntilExpiry: 90.5)
        one.drainOverride = .init(value: false, originNode: "lb-1")
        one.inFlight = .init(local: 4, cluster: 9)
        (one.counts.requests, one.counts.failures) = (100, 1)
        (two.name, two.address, two.zone, two.state) = ("two", "unix:/run/two.sock", "a", .unchecked)
        (two.weight, two.configuredWeight) = (1, 1)
        (pool.name, pool.algorithm, pool.backends) = ("api", "least_connections", [one, two])
        return [pool]
    }()

    static let members = [
        MemberReport(
            name: "lb-1",
            state: .alive,
            address: "10.0.0.5:7946",
            host: "host-1",
            version: "1.2.3",
            ready: true,
            startUnixMilliseconds: 1_700_000_000_000,
            inFlight: 3,
            requestsPerSecond: 12.5,
            secondsSinceLastReport: 0,
            gossipProtocolVersion: 2,
            isLocal: true
        ),
        MemberReport(
            name: "lb-2-1",
            state: .suspect,
            address: "[2001:db8::6]:7946",
            host: "host-2",
            instanceNumber: 1,
            zone: "a",
            version: "1.2.4",
            ready: false,
            draining: true,
            startUnixMilliseconds: 1_700_000_000_001,
            inFlight: 40,
            requestsPerSecond: 0,
            secondsSinceLastReport: 75.25,
            isReachableOnlyOverTCP: true
        ),
    ]

    static func sources(
        readiness: ReadinessReport = ready,
        siblings: [String: ReadinessReport.Check] = [:],
        live: Bool = true,
        override: @escaping @Sendable (BackendOverrideCommand) async -> AdminCommandOutcome = { _ in .done },
        nodeDrain: @escaping @Sendable (Bool) async -> AdminCommandOutcome = { _ in .done },
        forgetMember: @escaping @Sendable (String) async -> AdminCommandOutcome = { _ in .done },
        checkMembers: @escaping @Sendable () async -> ConnectivityReport? = { nil },
        reload: @escaping @Sendable () async -> ReloadOutcome = { .applied }
    ) -> AdminHandlers {
        AdminHandlers(
            status: { status },
            pools: { pools },
            backends: { pool, name in
                pools.first { $0.name == pool }?.backends.filter { $0.name == name || $0.configuredEntryName == name }
            },
            members: { members },
            applyBackendOverride: override,
            setNodeDrain: nodeDrain,
            forgetMember: forgetMember,
            checkConnectivity: checkMembers,
            reload: reload,
            metrics: { MetricFamily.makeFamilies([.gauge("apus_x", "X.") { $0 }], [([], 1)]) },
            readiness: { readiness },
            hostReadiness: {
                HostReadinessReport(instance: "lb-1", instanceReadiness: readiness, siblingReadiness: siblings)
            },
            isLive: { live }
        )
    }
}
