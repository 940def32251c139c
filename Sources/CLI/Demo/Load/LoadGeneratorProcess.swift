import Base
import NIOCore
import NIOPosix
import Terminal

package enum LoadGeneratorProcess {
    /// The time allowed for in-flight requests at shutdown.
    private static let shutdownTimeout = Duration.seconds(8)

    /// Executes each ``LoadGeneratorCommand`` from stdin, and prints ``LoadGeneratorResults`` after each one and every half second.
    ///
    /// EOF without an `end` command means that the demo was killed, so this process then removes the demo's files.
    ///
    /// - Parameters:
    ///   - clientSharesByNode: Each node's share of the clients.
    ///   - directory: The demo's temporary directory.
    /// - Throws: If the process cannot run.
    package static func run(clientSharesByNode: [Int], directory: String) async throws {
        let group = MultiThreadedEventLoopGroup(numberOfThreads: 1)
        let loop = group.next()
        let engine = try await loop.submit {
            NIOLoopBound(LoadGeneratorEngine(shares: clientSharesByNode, loop: loop), eventLoop: loop)
        }.get()
        ParentProcessMonitor.start(
            onLine: { line in
                guard let order = LoadGeneratorCommand(encodedLine: line) else { return }
                loop.execute { Console.print(engine.value.execute(order).encodedLine) }
            },
            onEOF: { loop.execute { engine.value.stop() } }
        )
        var steps = 0
        var endBegan: ContinuousClock.Instant?
        while true {
            try await Task.sleep(for: .milliseconds(100))
            steps += 1
            if steps.isMultiple(of: 5) {
                try await loop.submit { Console.print(engine.value.results.encodedLine) }.get()
            }
            let state = try await loop.submit {
                (isEnding: engine.value.isStopping, isIdle: engine.value.results.isIdle)
            }
            .get()
            guard state.isEnding else { continue }
            let began = endBegan ?? .now
            endBegan = began
            if state.isIdle || .now - began > shutdownTimeout { break }
        }
        try await loop.submit { Console.print(engine.value.results.encodedLine) }.get()
        let wasStoppedByCommand = try await loop.submit { engine.value.wasStoppedByCommand }.get()
        if !wasStoppedByCommand { await removeDirectory(directory) }
        try await group.shutdownGracefully()
    }

    /// Removes the demo's temporary directory with retries, because nodes may still be writing to it.
    private static func removeDirectory(_ directory: String) async {
        for _ in 0..<50 {
            if PrivateTemporaryDirectory.remove(directory) { return }
            try? await Task.sleep(for: .milliseconds(100))
        }
    }
}
