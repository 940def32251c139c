import NIOHTTP1

/// The routes `/livez`, `/readyz` with its alias `/health`, and `/readyz/{pool}`.
enum ProbeRoutes {
    /// Returns the routes, and calls `onProbe` with the peer's IP address and the pool of each readiness probe.
    ///
    /// If the host's Apus instances share the listening socket, `/readyz` succeeds while any of them is ready.
    static func routes(
        _ handlers: AdminHandlers,
        isSharedSocket: Bool = false,
        onProbe: @escaping @Sendable (_ address: String?, _ pool: String?) -> Void = { _, _ in }
    ) -> [ControlServerRouter.Entry] {
        let live = probe(.exactly("/livez")) { _ in
            let live = handlers.isLive()
            return try .json(LivenessReport(live: live), status: live ? .ok : .serviceUnavailable)
        }

        let node = ["/readyz", "/health"].map { path in
            probe(.exactly(path)) { request in
                onProbe(request.peerAddress, nil)
                guard isSharedSocket else { return try response(handlers.readiness()) }
                let report = handlers.hostReadiness()
                return try .json(report, status: report.ready ? .ok : .serviceUnavailable)
            }
        }

        let pool = probe(.poolReadiness) { request in
            let name: String = poolSegment(of: request.path).flatMap(AdminPathSegment.decoded) ?? ""
            guard let isUsable = handlers.hasUsableBackend(name) else {
                throw ControlServerRouter.Rejection(.notFound, "no pool is named \"\(name.prefix(64))\"")
            }
            onProbe(request.peerAddress, name)

            var report: ReadinessReport = isSharedSocket ? hostReport(handlers.hostReadiness()) : handlers.readiness()
            report.checks["pool"] = .init(ok: isUsable, detail: isUsable ? "usable" : "no usable backend")
            return try response(report)
        }
        return [live, pool] + node
    }

    /// Returns the percent-encoded pool name in `/readyz/{pool}`, or nil for another path.
    static func poolSegment(of path: String) -> Substring? {
        let segments: [Substring] = path.split(separator: "/")
        return segments.count == 2 && segments[0] == "readyz" ? segments[1] : nil
    }

    /// Returns this instance's checks, unless only another instance keeps the host ready.
    private static func hostReport(_ host: HostReadinessReport) -> ReadinessReport {
        guard host.ready, !host.instanceReadiness.ready else { return host.instanceReadiness }
        return ReadinessReport(checks: ["host": .init(ok: true, detail: "another instance is ready")])
    }

    private static func response(_ report: ReadinessReport) throws -> ControlResponse {
        try .json(report, status: report.ready ? .ok : .serviceUnavailable)
    }

    private static func probe(
        _ path: ControlServerRouter.PathPattern,
        handler: @escaping @Sendable (ControlRequest) throws -> ControlResponse
    ) -> ControlServerRouter.Entry {
        .init(method: .GET, path: path, accessLevel: .probe, handler: handler)
    }
}
