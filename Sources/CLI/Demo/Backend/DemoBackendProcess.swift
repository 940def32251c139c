import NIOCore
import NIOPosix
import Terminal

package enum DemoBackendProcess {
    /// Prints the backend's port and periodic reports, and serves until EOF on stdin.
    ///
    /// Each input line selects a ``DemoBackendMode``.
    package static func run(_ kind: DemoBackendKind) async throws {
        let group = MultiThreadedEventLoopGroup(numberOfThreads: 1)
        let loop = group.next()
        let behaviour = try await loop.submit {
            NIOLoopBound(DemoBackendSimulator(kind, startTime: .now()), eventLoop: loop)
        }.get()
        let channel = try await ServerBootstrap(group: group)
            .serverChannelOption(.backlog, value: Int32(2 * LoadGeneratorEngine.maxInFlightRequests))
            .childChannelInitializer { channel in
                channel.eventLoop.makeCompletedFuture {
                    let handler = DemoBackendHandler(name: kind.rawValue, simulator: behaviour.value)
                    try channel.pipeline.syncOperations.addHandler(handler)
                }
            }
            .bind(host: "127.0.0.1", port: 0)
            .get()
        Console.print("\(channel.localAddress?.port ?? 0)")
        ParentProcessMonitor.start(
            onLine: { line in loop.execute { behaviour.value.mode = DemoBackendMode(rawValue: line) ?? .normal } },
            onEOF: { channel.close(promise: nil) }
        )
        try await loop.submit { InFlightRequestSampler(behaviour.value, loop: loop).start() }.get()
        try await channel.closeFuture.get()
        try await group.shutdownGracefully()
    }
}
