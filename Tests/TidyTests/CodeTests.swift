import Testing

@Suite("Code rules")
struct CodeTests {
    private let tree = SourceTree.repository

    @Test("pure modules use no clock, no random source and no output of their own", arguments: CodeRules.impure)
    func pureModulesStayPure(call: String) {
        let pure = tree.sources.filter { Words.occurs(call, in: $0.text) && PureModules.names.contains($0.target) }
        #expect(offences(in: pure) { Words.contains(call, in: $0) } == [])
    }

    @Test("randomness in pure modules is a parameter")
    func randomnessIsInjected() {
        let pure = tree.sources.filter { PureModules.names.contains($0.target) }
        #expect(offences(in: pure, where: CodeRules.drawsUnseeded) == [])
    }

    @Test("nothing is unwrapped, tried or cast by force")
    func nothingIsForced() {
        #expect(offences(in: tree.sources, where: CodeRules.forces) == [])
    }

    @Test("fatalError is not used", arguments: ["fatalError("])
    func nothingIsFatal(call: String) {
        #expect(offences(in: tree.sources) { Words.contains(call, in: $0) } == [])
    }

    @Test("code that handles a request reads the request's snapshot, never the listener's current one")
    func requestsSeeOneConfiguration() {
        let connectionCode = ["/ClientConnection", "/SlowClientGuard.swift", "/Exchange.swift"]
        let requestCode = tree.sources.filter { file in
            ["Proxy/HTTP/", "Proxy/Filters/", "Proxy/Traces/"].contains { file.path.contains($0) }
                && !connectionCode.contains { file.path.contains($0) }
        }
        #expect(!requestCode.isEmpty)
        #expect(offences(in: requestCode) { $0.contains("listener.current") || $0.contains("worker.pools") } == [])
    }

    @Test("only the admission type acquires from a selection table or creates a lease")
    func oneWayIntoAPool() {
        let calls = [
            "electionTable.acquire(", "acquire(stickyBackend:", "acquire(key:", "acquire(hashKey:", "BackendLease(",
        ]
        let users = tree.sources.filter { file in
            !file.path.contains("/Balancing/") && calls.contains { Words.occurs($0, in: file.text) }
                && file.swift.code.contains { line in calls.contains { Words.occurs($0, in: line) } }
        }
        #expect(!users.isEmpty && users.allSatisfy { $0.path.hasPrefix("Sources/DataPlane/Proxy/Pools/PoolAdmission") })
    }

    @Test("blocking work uses the queue of its resource", arguments: ["NIOThreadPool.singleton", "global().async {"])
    func noSharedThreadPool(call: String) {
        #expect(offences(in: tree.sources) { Words.occurs(call, in: $0) } == [])
    }

    private func offences(in files: [SourceTree.File], where isWrong: (String) -> Bool) -> [String] {
        files.flatMap { file in
            file.swift.code.enumerated().filter { isWrong($0.element) }.map { index, _ in
                "\(file.path):\(index + 1): \(file.swift.lines[index].drop(while: \.isWhitespace))"
            }
        }
    }
}

/// Rules on single lines of code.
enum CodeRules {
    /// Calls and types that bring in a clock, a random source or I/O.
    static let impure = [
        "Date()", "Date.now", "print(", "debugPrint(", "dump(", "readLine(", "ContinuousClock", "SuspendingClock",
        "Task.sleep", "SystemRandomNumberGenerator", "clock_gettime(", "getenv(", "CommandLine", "UUID()",
        "WallClock", "NamedFile", "FileChangeStamp", "DetachedThread", "BlockingQueue", "Ticker",
    ]

    /// Whether a line draws from the system's random source: a random function without `using:`.
    static func drawsUnseeded(_ line: String) -> Bool {
        [".random(", ".randomElement(", ".shuffled(", ".shuffle("].contains { Words.contains($0, in: line) }
            && !Words.contains("using:", in: line) && !Words.contains("case", in: line)
    }

    /// Whether a line has a postfix `!`: forced unwrapping, `try!`, `as!` or an implicitly unwrapped type.
    static func forces(_ line: String) -> Bool {
        guard Words.occurs("!", in: line) else { return false }
        let bytes = Array(line.utf8)
        return bytes.indices.dropFirst().contains { index in
            guard bytes[index] == UInt8(ascii: "!") else { return false }
            let isComparison = index + 1 < bytes.count && bytes[index + 1] == UInt8(ascii: "=")
            let before = Character(UnicodeScalar(bytes[index - 1]))
            return !isComparison && (before.isLetter || before.isNumber || "_)]}>?`".contains(before))
        }
    }
}
