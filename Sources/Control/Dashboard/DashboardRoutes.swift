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
    private static let watchersMax = 32

    static func all(_ sources: AdminHandlers) -> [RouteTable.Entry] {
        let watchers = WatcherSlots(max: watchersMax)
        let files = DashboardAsset.all.map { file in
            RouteTable.Entry(method: .GET, path: .exactly(file.path), use: .dashboardAsset) { _ in .asset(file) }
        }
        return files + [
            .init(method: .GET, path: .exactly("/v1/cluster"), use: .report) { try await overview($0, sources) },
            .init(method: .GET, path: .exactly("/v1/cluster/history"), use: .report) { request in
                let query = try Query(request.query, keys: ["member", "pool", "backend", "after"])
                let parameters = TimeSeriesQuery(
                    member: query["member"],
                    backend: try backend(query),
                    after: query["after"].flatMap { UInt64($0) } ?? 0
                )
                return try .json(TimeSeriesDocument(await sources.timeSeries(parameters)))
            },
            .init(method: .GET, path: .exactly("/v1/cluster/events"), use: .report) { request in
                try checkSameOrigin(request)
                guard let slot = watchers.take() else {
                    throw Rejection(.serviceUnavailable, "\(watchersMax) dashboards are open on this node; close one")
                }
                let first = try await overview(request, sources)
                return .events(first) {
                    // Hold the slot for as long as the stream is open.
                    withExtendedLifetime(slot) {}
                    return (try? await overview(request, sources))?.body
                }
            },
        ]
    }

    private static func overview(_ request: ControlRequest, _ sources: AdminHandlers) async throws -> ControlResponse {
        let query = try Query(request.query, keys: ["member", "pool"])
        let pools = query.all("pool")
        // No pool has an empty name, so `pool=` selects no backends.
        let parameters = OverviewQuery(member: query["member"], pools: pools.isEmpty ? nil : Set(pools))
        guard var overview = await sources.overview(parameters) else {
            throw Rejection(.notFound, "no member is named \"\(parameters.member?.prefix(64) ?? "")\"")
        }
        overview.commandRejectionReason = request.commandRejectionReason
        if request.allowsClientData, sources.requests != nil { overview.allowsClientData = true }
        return try .json(overview)
    }

    private static func backend(_ query: Query) throws(RouteTable.Rejection) -> TrafficSubject? {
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
private final class WatcherSlots: Sendable {
    final class Slot: Sendable {
        let slots: WatcherSlots

        init(_ slots: WatcherSlots) { self.slots = slots }

        deinit { slots.taken.withLock { $0 -= 1 } }
    }

    private let max: Int
    private let taken = Mutex(0)

    init(max: Int) { self.max = max }

    /// Acquires a slot, or returns nil if none is free.
    func take() -> Slot? {
        let isFree = taken.withLock { taken in
            guard taken < max else { return false }
            taken += 1
            return true
        }
        return isFree ? Slot(self) : nil
    }
}
