import NIOCore
import NIOHTTP1
import Statistics
import Synchronization

/// The routes of the dashboard and its data: `/`, `/v1/cluster`, `/v1/cluster/history` and `/v1/cluster/events`.
enum DashboardRoutes {
    private typealias Rejection = RouteTable.Rejection

    /// The maximum number of event stream clients.
    ///
    /// Each one makes the node query the cluster once per second.
    private static let maxEventStreamClients = 32

    static func routes(_ sources: AdminHandlers) -> [RouteTable.Entry] {
        let watchers = DashboardClientLimiter(max: maxEventStreamClients)
        let files = DashboardAsset.all.map { file in
            RouteTable.Entry(method: .GET, path: .exactly(file.path), accessLevel: .dashboardAsset) { _ in .asset(file)
            }
        }
        return files + [
            .init(method: .GET, path: .exactly("/v1/cluster"), accessLevel: .report) {
                try await overview($0, sources)
            },
            .init(method: .GET, path: .exactly("/v1/cluster/history"), accessLevel: .report) { request in
                let query = try Query(request.query, keys: ["member", "pool", "backend", "after"])
                let parameters = TimeSeriesQuery(
                    member: query["member"],
                    backend: try parseBackendSubject(query),
                    after: query["after"].flatMap { UInt64($0) } ?? 0
                )
                return try .json(TimeSeriesDocument(await sources.timeSeries(parameters)))
            },
            .init(method: .GET, path: .exactly("/v1/cluster/events"), accessLevel: .report) { request in
                try checkSameOrigin(request)
                guard let slot = watchers.acquire() else {
                    throw Rejection(
                        .serviceUnavailable,
                        "\(maxEventStreamClients) dashboards are open on this node; close one"
                    )
                }
                let first = try await overview(request, sources)
                return .eventStream(first) {
                    // Hold the slot for as long as the stream is open.
                    withExtendedLifetime(slot) {}
                    return (try? await overview(request, sources))?.body
                }
            },
        ]
    }

    private static func overview(_ request: ControlRequest, _ sources: AdminHandlers) async throws -> ControlResponse {
        let query = try Query(request.query, keys: ["member", "pool"])
        let pools = query.allValues("pool")
        // No pool has an empty name, so `pool=` selects no backends.
        let parameters = OverviewQuery(member: query["member"], pools: pools.isEmpty ? nil : Set(pools))
        guard var overview = await sources.overview(parameters) else {
            throw Rejection(.notFound, "no member is named \"\(parameters.member?.prefix(64) ?? "")\"")
        }
        overview.commandRejectionReason = request.commandRejectionReason
        if request.allowsClientData, sources.requests != nil { overview.allowsClientData = true }
        return try .json(overview)
    }

    private static func parseBackendSubject(_ query: Query) throws(RouteTable.Rejection) -> TrafficSubject? {
        switch (query["pool"], query["backend"]) {
        case (nil, nil): return nil
        case (let pool?, let backend?): return TrafficSubject(.backend, pool, backend)
        default: throw Rejection(.badRequest, "pool and backend must be given together")
        }
    }

    /// Rejects cross-origin requests, which cannot read the events but could make the node generate them.
    private static func checkSameOrigin(_ request: ControlRequest) throws(RouteTable.Rejection) {
        let site = request.headers.first(name: "Sec-Fetch-Site") ?? "none"
        guard site == "none" || site == "same-origin" else {
            throw Rejection(.forbidden, "cross-origin event streams are not allowed")
        }
    }
}

/// Limits concurrent clients.
///
/// A slot is released when it is deinitialized.
private final class DashboardClientLimiter: Sendable {
    final class Slot: Sendable {
        let limiter: DashboardClientLimiter

        init(_ limiter: DashboardClientLimiter) { self.limiter = limiter }

        deinit { limiter.clientCount.withLock { $0 -= 1 } }
    }

    private let max: Int
    private let clientCount = Mutex(0)

    init(max: Int) { self.max = max }

    /// Acquires a slot, or returns nil if none is free.
    func acquire() -> Slot? {
        let isFree = clientCount.withLock { clientCount in
            guard clientCount < max else { return false }
            clientCount += 1
            return true
        }
        return isFree ? Slot(self) : nil
    }
}
