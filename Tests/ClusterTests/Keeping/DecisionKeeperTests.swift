import Glibc
import Gossip
import NIOCore
import NIOPosix
import Testing

@testable import Cluster

@Suite("Override persistence", .timeLimit(.minutes(3)))
struct OverridePersisterTests {
    private func keeper(
        _ folder: TestStateDirectory,
        retryPause: TimeAmount = .seconds(10),
        patience: TimeAmount = OverridePersister.patience
    ) -> OverridePersister {
        OverridePersister(
            in: folder.path,
            nodeName: "one",
            heritage: .nobody,
            eventLoop: MultiThreadedEventLoopGroup.singleton.next(),
            retryPause: retryPause,
            patience: patience
        )
    }

    /// The overrides on disk.
    private func saved(_ folder: TestStateDirectory) -> [BackendOverride] {
        OverrideFile(.override, in: folder.path, nodeName: "one").read(isHeir: false).text.decisions
    }

    private func decisions(_ count: Int) -> [BackendOverride] {
        (0..<count).map {
            BackendOverride(
                subject: BackendOverride.Subject(pool: "api", backend: "b\($0)", property: .weight),
                value: 1,
                time: HybridTime(milliseconds: UInt64($0)),
                origin: "one"
            )
        }
    }

    @Test("the last of many rapid changes is saved")
    func keepsLast() async throws {
        let folder = try TestStateDirectory()
        let keeper = self.keeper(folder)
        let loop = keeper.eventLoop
        let trouble = try await loop.flatSubmit {
            for count in 1...500 { keeper.keep(self.decisions(count)) { Issue.record("\($0)") } }
            return keeper.whenKept(.override)
        }.get()
        #expect(trouble == nil)
        #expect(self.saved(folder) == self.decisions(500))
        #expect(folder.names == ["overrides-one.txt"])
        // One write for the first change, and one for all that arrived during it.
        #expect(keeper.writes == 2)
    }

    @Test("waiting for a hung disk times out, and later changes are saved")
    func hangs() async throws {
        let folder = try TestStateDirectory()
        let keeper = self.keeper(folder, patience: .milliseconds(10))
        let loop = keeper.eventLoop
        let path = "\(folder.path)/overrides-one.txt"
        // Nobody reads from this pipe, so opening it to write does not return.
        try #require(mkfifo(path + ".new", 0o600) == 0)
        let trouble = try await loop.flatSubmit {
            keeper.keep(self.decisions(1)) { _ in }
            return keeper.whenKept(.override)
        }.get()
        #expect(trouble == "\(path): disk I/O timed out")
        try await loop.flatSubmit { keeper.close() }.get()
        // The write now fails, and the queued change goes to a regular file.
        try await loop.submit { keeper.keep(self.decisions(2)) { _ in } }.get()
        let reader = open(path + ".new", O_RDONLY | O_NONBLOCK)
        defer { close(reader) }
        while self.saved(folder) != self.decisions(2) {
            try await Task.sleep(for: .milliseconds(5))
        }
    }

    @Test("a hung disk does not block startup, and the file is not overwritten")
    func hangsAtStart() async throws {
        let folder = try TestStateDirectory()
        let keeper = self.keeper(folder, patience: .milliseconds(200))
        let loop = keeper.eventLoop
        let path = "\(folder.path)/overrides-one.txt"
        // Nobody writes to this pipe, so opening it to read does not return.
        try #require(mkfifo(path, 0o600) == 0)
        defer { close(open(path, O_RDWR)) }
        let found = try await keeper.find()
        #expect(found.map(\.own) == [.unreadable("disk I/O timed out"), .unreadable("disk I/O timed out")])
        let trouble = try await loop.flatSubmit {
            _ = keeper.restore(found, log: ClusterLogRecorder().logger)
            keeper.keep(self.decisions(1)) { _ in }
            return keeper.whenKept(.override)
        }.get()
        #expect(trouble?.contains("not overwriting an unreadable file") == true)
        #expect(folder.names == ["overrides-one.txt"])
    }

    @Test("a failed write is retried once space is available")
    func retries() async throws {
        let folder = try TestStateDirectory()
        let keeper = self.keeper(folder, retryPause: .milliseconds(10))
        let failures = Watched(0)
        let draft = "\(folder.path)/overrides-one.txt.new"
        try folder.makeFolder("overrides-one.txt.new")
        try await keeper.eventLoop.submit { keeper.keep(self.decisions(2)) { _ in failures.change { $0 += 1 } } }.get()
        try await failures.until { $0 >= 2 }
        try #require(rmdir(draft) == 0)
        while self.saved(folder) != self.decisions(2) {
            try await Task.sleep(for: .milliseconds(5))
        }
    }

    @Test("each failed write is reported once")
    func tellsFailure() async throws {
        let folder = try TestStateDirectory()
        let keeper = self.keeper(folder)
        let failures = Watched<[String]>([])
        let path = "\(folder.path)/overrides-one.txt"
        // A directory blocks the temporary file's path.
        try folder.makeFolder("overrides-one.txt.new")
        let trouble = try await keeper.eventLoop.flatSubmit {
            keeper.keep(self.decisions(1)) { reason in failures.change { $0.append(reason) } }
            return keeper.whenKept(.override)
        }.get()
        #expect(trouble == "\(path): open: Is a directory")
        #expect(failures.value == [trouble])
    }
}
