import Base
import NIOCore
import NIOPosix
import Terminal

package enum LoadProcess {
    /// How long what is on its way may take at the end.
    private static let endMax = Duration.seconds(8)

    /// Follows each ``LoadOrder`` on standard input, and prints a ``LoadResults`` after each and every half second.
    ///
    /// When standard input ends without an order to end, the demo was killed: then it removes the demo's files too.
    ///
    /// - Parameters:
    ///   - shares: Each node's share of the clients.
    ///   - directory: The demo's files.
    /// - Throws: Why it could not run.
    package static func run(shares: [Int], directory: String) async throws {
        let group = MultiThreadedEventLoopGroup(numberOfThreads: 1)
        let loop = group.next()
        let engine = try await loop.submit {
            NIOLoopBound(LoadEngine(shares: shares, loop: loop), eventLoop: loop)
        }.get()
        ParentWatch.start(
            line: { line in
                guard let order = LoadOrder(line: line) else { return }
                loop.execute { Console.print(engine.value.follow(order).line) }
            },
            end: { loop.execute { engine.value.end() } }
        )
        var steps = 0
        var endBegan: ContinuousClock.Instant?
        while true {
            try await Task.sleep(for: .milliseconds(100))
            steps += 1
            if steps.isMultiple(of: 5) {
                try await loop.submit { Console.print(engine.value.statistics.current.line) }.get()
            }
            let state = try await loop.submit { (isEnding: engine.value.isEnding, isIdle: engine.value.isIdle) }.get()
            guard state.isEnding else { continue }
            let began = endBegan ?? .now
            endBegan = began
            if state.isIdle || .now - began > endMax { break }
        }
        try await loop.submit { Console.print(engine.value.statistics.current.line) }.get()
        let wasTold = try await loop.submit { engine.value.wasToldToEnd }.get()
        if !wasTold { await remove(directory) }
        try await group.shutdownGracefully()
    }

    /// Nodes may still be writing: tries until nothing is left.
    private static func remove(_ directory: String) async {
        for _ in 0..<50 {
            if PrivateDirectory.remove(directory) { return }
            try? await Task.sleep(for: .milliseconds(100))
        }
    }
}
