import NIOHTTP1

enum ControlRoutes {
    /// The admin API routes: health probes, `/metrics`, the `/v1` reports and the commands.
    static func adminRoutes(_ handlers: AdminHandlers) -> [ControlServerRouter.Entry] {
        let reports = [
            metricsRoute(handlers),
            get("/v1/status") { try .json(await handlers.status()) },
            get("/v1/members") { try .json(MembersDocument(members: await handlers.members())) },
            get("/v1/diff", .clientData) { try .json(await handlers.compareConfigurations()) },
            get("/v1/pools") {
                // The pools come first, since their report waits for a reload that also changes the errors.
                let (pools, sourceErrors) = (await handlers.pools(), handlers.configurationSourceErrors())
                return try .json(PoolsDocument(pools: pools, sourceErrors: sourceErrors.isEmpty ? nil : sourceErrors))
            },
            .init(method: .GET, path: .backend, accessLevel: .report) { try await backendStatusResponse($0, handlers) },
            get("/v1/additions") {
                try .json(BackendListOverridesDocument(overrides: await handlers.backendListOverrides()))
            },
            get("/v1/certificates") { try await CertificateRoutes.list(handlers) },
            .init(method: .GET, path: .certificate, accessLevel: .report) {
                try await CertificateRoutes.status($0, handlers)
            },
            .init(method: .GET, path: .exactly(CertificateRoutes.domainsPath), accessLevel: .clientData) {
                try await CertificateRoutes.domains($0, handlers)
            },
        ]
        let probes = ProbeRoutes.routes(handlers)
        let explain = handlers.explainRequest.map(RequestDryRunAdminRoute.routes) ?? []
        let purge = handlers.purge.map(PurgeRoute.routes) ?? []
        return probes + reports + explain + purge + DashboardRoutes.routes(handlers)
            + MutatingAdminRoutes.routes(handlers)
            + BackendOverrideAdminRoutes.routes(handlers)
            + (handlers.banCommandHandler.map(BanAdminRoutes.routes) ?? [])
            + (handlers.requestInspector.map(RequestInspectionRoutes.routes) ?? [])
            + (handlers.rolloutCommandHandler.map(RolloutRoutes.routes) ?? [])
    }

    static func metricsRoute(_ handlers: AdminHandlers) -> ControlServerRouter.Entry {
        get("/metrics") {
            let families = await handlers.metrics() + ProcessMetrics.read()
            return .text(PrometheusTextEncoder.render(families), contentType: PrometheusTextEncoder.contentType)
        }
    }

    private static func backendStatusResponse(_ request: ControlRequest, _ handlers: AdminHandlers) async throws
        -> ControlResponse
    {
        guard let target = try? BackendAdminAPIPath(request.path) else {
            throw ControlServerRouter.Rejection.noSuchPath(request.path)
        }
        guard let status = await handlers.backendStatus(target.pool, target.backend) else {
            throw ControlServerRouter.Rejection(.notFound, "no pool is named \"\(target.pool.prefix(64))\"")
        }
        return try .json(status)
    }

    private static func get(
        _ path: String,
        _ accessLevel: ControlServerRouter.AccessLevel = .report,
        handler: @escaping @Sendable () async throws -> ControlResponse
    ) -> ControlServerRouter.Entry {
        .init(method: .GET, path: .exactly(path), accessLevel: accessLevel) { _ in try await handler() }
    }
}
