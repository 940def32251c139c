import Glibc
import Gossip
import NIOCore
import NIOPosix
import TestTraits
import Testing

@testable import Cluster

@Suite("Override persistence", .gossip, .timeLimit(.minutes(3)))
struct BackendOverridePersisterTests {
    private func persister(
        _ directory: TestStateDirectory,
        retryPause: TimeAmount = .seconds(10),
        timeout: TimeAmount = BackendOverridePersister.defaultDiskIOTimeout
    ) -> BackendOverridePersister {
        BackendOverridePersister(
            in: directory.path,
            nodeName: "one",
            eventLoop: MultiThreadedEventLoopGroup.singleton.next(),
            retryDelay: retryPause,
            timeout: timeout
        )
    }

    /// The overrides on disk.
    private func saved(_ directory: TestStateDirectory) -> [BackendOverride] {
        BackendOverrideFile(.override, in: directory.path, nodeName: "one").read().contents
            .overrides
    }

    private func overrides(_ count: Int) -> [BackendOverride] {
        (0..<count).map {
            BackendOverride(
                subject: BackendOverride.Subject(pool: "api", backend: "b\($0)", property: .weight),
                value: 1,
                time: HybridTime(milliseconds: UInt64($0)),
                originNodeName: "one"
            )
        }
    }

    @Test("the last of many rapid changes is saved")
    func keepsLast() async throws {
        let directory = try TestStateDirectory()
        let persister = self.persister(directory)
        let loop = persister.eventLoop
        let problem = try await loop.flatSubmit {
            for count in 1...500 { persister.save(self.overrides(count)) { Issue.record("\($0)") } }
            return persister.whenSaved(.override)
        }.get()
        #expect(problem == nil)
        #expect(self.saved(directory) == self.overrides(500))
        #expect(directory.names == ["overrides-one.txt"])
        // One write for the first change, and one for all that arrived during it.
        #expect(persister.completedWriteCount == 2)
    }

    @Test("waiting for a hung disk times out, and later changes are saved")
    func hangs() async throws {
        let directory = try TestStateDirectory()
        let persister = self.persister(directory, timeout: .milliseconds(10))
        let loop = persister.eventLoop
        let path = "\(directory.path)/overrides-one.txt"
        // Nobody reads from this pipe, so opening it to write does not return.
        try #require(mkfifo(path + ".new", 0o600) == 0)
        let problem = try await loop.flatSubmit {
            persister.save(self.overrides(1)) { _ in }
            return persister.whenSaved(.override)
        }.get()
        #expect(problem == "\(path): disk I/O timed out")
        try await loop.flatSubmit { persister.close() }.get()
        // The write now fails, and the queued change goes to a regular file.
        try await loop.submit { persister.save(self.overrides(2)) { _ in } }.get()
        let reader = open(path + ".new", O_RDONLY | O_NONBLOCK)
        defer { close(reader) }
        while self.saved(directory) != self.overrides(2) {
            try await Task.sleep(for: .milliseconds(5))
        }
    }

    @Test("a hung disk does not block startup, and the file is not overwritten")
    func hangsAtStart() async throws {
        let directory = try TestStateDirectory()
        let persister = self.persister(directory, timeout: .milliseconds(200))
        let loop = persister.eventLoop
        let path = "\(directory.path)/overrides-one.txt"
        // Nobody writes to this pipe, so opening it to read does not return.
        try #require(mkfifo(path, 0o600) == 0)
        defer { close(open(path, O_RDWR)) }
        let found = try await persister.load()
        #expect(found.map(\.status) == [.unreadable("disk I/O timed out"), .unreadable("disk I/O timed out")])
        let problem = try await loop.flatSubmit {
            _ = persister.restore(found, log: ClusterLogRecorder().logger)
            persister.save(self.overrides(1)) { _ in }
            return persister.whenSaved(.override)
        }.get()
        #expect(problem?.contains("not overwriting an unreadable file") == true)
        #expect(directory.names == ["overrides-one.txt"])
    }

    @Test("a failed write is retried once space is available")
    func retries() async throws {
        let directory = try TestStateDirectory()
        let persister = self.persister(directory, retryPause: .milliseconds(10))
        let failures = Watched(0)
        let draft = "\(directory.path)/overrides-one.txt.new"
        try directory.makeDirectory("overrides-one.txt.new")
        try await persister.eventLoop.submit { persister.save(self.overrides(2)) { _ in failures.change { $0 += 1 } } }
            .get()
        try await failures.until { $0 >= 2 }
        try #require(rmdir(draft) == 0)
        while self.saved(directory) != self.overrides(2) {
            try await Task.sleep(for: .milliseconds(5))
        }
    }

    @Test("each failed write is reported once")
    func reportsFailure() async throws {
        let directory = try TestStateDirectory()
        let persister = self.persister(directory)
        let failures = Watched<[String]>([])
        let path = "\(directory.path)/overrides-one.txt"
        // A directory blocks the temporary file's path.
        try directory.makeDirectory("overrides-one.txt.new")
        let problem = try await persister.eventLoop.flatSubmit {
            persister.save(self.overrides(1)) { reason in failures.change { $0.append(reason) } }
            return persister.whenSaved(.override)
        }.get()
        #expect(problem == "\(path): open: Is a directory")
        #expect(failures.value == [problem])
    }
}
