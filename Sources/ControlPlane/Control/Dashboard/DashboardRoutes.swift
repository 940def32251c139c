import NIOCore
import NIOHTTP1
import Statistics
import Synchronization

/// The routes of the dashboard and its data: `/`, `/v1/cluster`, `/v1/cluster/history` and `/v1/cluster/events`.
enum DashboardRoutes {
    private typealias Rejection = ControlServerRouter.Rejection

    /// The maximum number of event stream clients.
    ///
    /// Each one makes the node query the cluster once per second.
    private static let maxEventStreamClients = 32

    static func routes(_ handlers: AdminHandlers) -> [ControlServerRouter.Entry] {
        let watchers = DashboardClientLimiter(maxClients: maxEventStreamClients)
        let files = DashboardAsset.all.map { file in
            ControlServerRouter.Entry(method: .GET, path: .exactly(file.path), accessLevel: .dashboardAsset) { _ in
                .asset(file)
            }
        }
        return files + [
            .init(method: .GET, path: .exactly("/v1/cluster"), accessLevel: .report) {
                try await clusterOverviewResponse($0, handlers)
            },
            .init(method: .GET, path: .exactly("/v1/cluster/history"), accessLevel: .report) { request in
                let query = try AdminQueryParameters(request.query, keys: ["member", "pool", "backend", "after"])
                let parameters = TimeSeriesQuery(
                    member: query["member"],
                    backend: try parseBackendFilter(query),
                    afterTimestamp: query["after"].flatMap { UInt64($0) } ?? 0
                )
                return try .json(TimeSeriesDocument(await handlers.timeSeries(parameters)))
            },
            .init(method: .GET, path: .exactly("/v1/cluster/events"), accessLevel: .report) { request in
                try checkSameOrigin(request)
                guard let slot = watchers.acquire() else {
                    throw Rejection(
                        .serviceUnavailable,
                        "\(maxEventStreamClients) dashboards are open on this node; close one"
                    )
                }
                let first = try await clusterOverviewResponse(request, handlers)
                return .eventStream(startingWith: first) {
                    // Count this client against the dashboard client limit for as long as its event stream is open.
                    withExtendedLifetime(slot) {}
                    return (try? await clusterOverviewResponse(request, handlers))?.body
                }
            },
        ]
    }

    private static func clusterOverviewResponse(_ request: ControlRequest, _ handlers: AdminHandlers) async throws
        -> ControlResponse
    {
        let query = try AdminQueryParameters(request.query, keys: ["member", "pool"])
        let pools = query.allValues("pool")
        // No pool has an empty name, so an empty `pool=` parameter omits the backend lists of all pools.
        let parameters = ClusterOverviewQuery(member: query["member"], pools: pools.isEmpty ? nil : Set(pools))
        guard var overview = await handlers.clusterOverview(parameters) else {
            throw Rejection(.notFound, "no member is named \"\(parameters.member?.prefix(64) ?? "")\"")
        }
        overview.problems = overview.findProblems()
        overview.troubledPools = overview.findTroubledPools()
        overview.commandRejectionReason = request.commandRejectionReason
        if request.mayRevealClientData, handlers.requestInspector != nil { overview.mayRevealClientData = true }
        return try .json(overview)
    }

    private static func parseBackendFilter(_ query: AdminQueryParameters) throws(ControlServerRouter.Rejection)
        -> TrafficStatsKey?
    {
        switch (query["pool"], query["backend"]) {
        case (nil, nil): return nil
        case (let pool?, let backend?): return TrafficStatsKey(.backend, pool, backend)
        default: throw Rejection(.badRequest, "'pool' and 'backend' must be given together")
        }
    }

    /// Rejects cross-origin requests for the dashboard's event stream, which other sites could open to put load on the node.
    private static func checkSameOrigin(_ request: ControlRequest) throws(ControlServerRouter.Rejection) {
        let site = request.headers.first(name: "Sec-Fetch-Site") ?? "none"
        guard site == "none" || site == "same-origin" else {
            throw Rejection(.forbidden, "cross-origin event streams are not allowed")
        }
    }
}

/// Limits the number of open dashboard event streams.
///
/// Each stream holds a slot, which is released when it is deinitialized.
private final class DashboardClientLimiter: Sendable {
    final class Slot: Sendable {
        let limiter: DashboardClientLimiter

        init(_ limiter: DashboardClientLimiter) { self.limiter = limiter }

        deinit { limiter.clientCount.withLock { $0 -= 1 } }
    }

    private let maxClients: Int
    private let clientCount = Mutex(0)

    init(maxClients: Int) { self.maxClients = maxClients }

    /// Reserves one of the limited dashboard client slots, or returns nil if all are in use.
    func acquire() -> Slot? {
        let isFree = clientCount.withLock { clientCount in
            guard clientCount < maxClients else { return false }
            clientCount += 1
            return true
        }
        return isFree ? Slot(self) : nil
    }
}
