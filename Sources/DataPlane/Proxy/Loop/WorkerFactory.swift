import Balancing
import Base
import EventLoops
import NIOCore

/// Creates the data plane's workers and their event loops.
package struct WorkerFactory: Sendable {
    let makeWorkers: @Sendable (AccessLog?, ErrorResponseWriter, inout FastRandomGenerator) throws -> [Worker]

    /// Runs each event loop on a dedicated thread until ``ProxyServer/shutdown()``.
    ///
    /// - Parameter count: The number of event loops.
    /// - Returns: The factory.
    package static func dedicatedThreads(count: Int) -> Self {
        Self { log, errorResponses, random in
            try Worker.startWorkers(count: count, log: log, errorResponses: errorResponses, random: &random)
        }
    }
}

extension Worker {
    /// Starts `count` workers, each on its own event loop.
    ///
    /// Throws `SystemCallFailure` if descriptors are exhausted, after stopping those already started.
    static func startWorkers(
        count: Int,
        log: AccessLog?,
        errorResponses: ErrorResponseWriter,
        random: inout FastRandomGenerator
    ) throws -> [Worker] {
        var workers: [Worker] = []
        do {
            for index in 0..<count {
                let datagrams = try PerLoopUDPListeners()
                workers.append(
                    Worker(
                        index: index,
                        eventLoop: datagrams.loop,
                        seed: random.next(),
                        accessLog: log.map { PerLoopAccessLogBuffer($0, nodeName: errorResponses.nodeName) },
                        errorResponseWriter: errorResponses,
                        udpListeners: datagrams
                    )
                )
            }
        } catch {
            for worker in workers { worker.epollLoop.initiateShutdown() }
            throw error
        }
        return workers
    }
}
