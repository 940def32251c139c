import Balancing
import Base
import EventLoops
import NIOCore

/// Creates the data plane's workers and their event loops.
package struct WorkerFactory: Sendable {
    let makeWorkers: @Sendable (AccessLog?, ErrorResponseWriter, inout FastGenerator) throws -> [Worker]

    /// Runs each event loop on a dedicated thread until ``ProxyServer/shutdown()``.
    ///
    /// - Parameter count: The number of event loops.
    /// - Returns: The factory.
    package static func threads(_ count: Int) -> Self {
        Self { log, errorResponses, random in
            try Worker.start(count: count, log: log, errorResponses: errorResponses, random: &random)
        }
    }
}

extension Worker {
    /// Starts `count` workers, each on its own event loop.
    ///
    /// Throws `SystemFailure` if descriptors are exhausted, after stopping those already started.
    static func start(
        count: Int,
        log: AccessLog?,
        errorResponses: ErrorResponseWriter,
        random: inout FastGenerator
    ) throws -> [Worker] {
        var workers: [Worker] = []
        do {
            for index in 0..<count {
                let datagrams = try LoopDatagrams()
                workers.append(
                    Worker(
                        index: index,
                        eventLoop: datagrams.loop,
                        seed: random.next(),
                        accessLog: log.map { LoopAccessLog($0) },
                        errorResponses: errorResponses,
                        datagrams: datagrams
                    )
                )
            }
        } catch {
            for worker in workers { worker.socketLoop.initiateShutdown() }
            throw error
        }
        return workers
    }
}
