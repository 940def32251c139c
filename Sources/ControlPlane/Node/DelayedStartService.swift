import ServiceLifecycle

/// Delays the start of a service until a precondition is met.
struct DelayedStartService: Service {
    let service: any Service
    /// Returns when the service may start, or throws a startup error.
    let waitUntilReady: @Sendable () async throws -> Void

    func run() async throws {
        try await self.waitUntilReady()
        try await self.service.run()
    }
}
