import Testing

/// SwiftNIO ends the process if it cannot start a thread, so a running node must use `BlockingQueue` or `DetachedThread`.
@Suite struct ThreadTests {
    private static let types = ["NIOThreadPool", "MultiThreadedEventLoopGroup"]
    /// The files that start threads only while a node or a command starts.
    private static let startupFiles: Set<String> = [
        "EpollEventLoop.swift", "Node.swift", "Node+Explain.swift", "DashboardCommand.swift",
        "DemoBackendProcess.swift", "LoadGeneratorProcess.swift",
    ]

    /// Whether the code creates a thread pool or an event loop group, or uses a shared one.
    private static func startsThreads(_ code: String) -> Bool {
        let uses = types.flatMap { ["\($0)(", "\($0).init", "\($0).singleton", "\($0) = .init"] }
        return (uses + ["numberOfThreads:", "NIOSingletons"]).contains { Words.occurs($0, in: code) }
    }

    @Test("thread pools are created only at startup")
    func noLateThreadPool() {
        let files = SourceTree.repository.sources.filter { Self.startsThreads($0.text) }
        #expect(Set(files.map(\.name)) == Self.startupFiles)
    }

    @Test("no thread pool is a lazy or static variable")
    func noLazyThreadPool() {
        let files = SourceTree.repository.sources.filter { Self.startupFiles.contains($0.name) }
        let lines = files.flatMap { $0.text.split(separator: "\n").map(String.init) }.filter { line in
            Self.types.contains { Words.occurs($0, in: line) }
                && ["static let", "static var", "lazy var"].contains { Words.occurs($0, in: line) }
        }
        #expect(lines == [])
    }
}
