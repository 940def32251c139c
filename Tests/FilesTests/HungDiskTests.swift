import Base
import Glibc
import Testing

@testable import ApusConfiguration
@testable import Files

@Suite struct HungDiskTests {
    private let site = TestSite(["a": "a"])
    private let lookup = StaticFileLookup(path: Array("/a".utf8), isHeadRequest: true) { _ in [] }

    private func runJob(on queue: BlockingQueue) async {
        await withCheckedContinuation { continuation in queue.submit { continuation.resume() } }
    }

    @Test("a hung directory has a bounded queue, delays no other directory, and recovers")
    func isolation() async throws {
        var ends: [CInt] = [0, 0]
        try #require(pipe(&ends) == 0)
        let queue = StaticFileServer(Route.Files(directory: site.path)).diskQueue
        let (finished, signal) = AsyncStream<Void>.makeStream()
        for _ in 0..<BlockingQueue.maxUnfinishedJobs {
            queue.submit { [reader = ends[0]] in
                var event = pollfd(fd: reader, events: Int16(POLLIN), revents: 0)
                poll(&event, 1, -1)
                signal.yield()
            }
        }
        let reloaded = StaticFileServer(Route.Files(directory: site.path))
        #expect(throws: StaticFileError.tooManyOpen) { try reloaded.response(lookup, cache: OpenFileCache()) }
        await runJob(on: StaticFileServer(Route.Files(directory: site.path + "-other")).diskQueue)
        #expect(write(ends[1], "x", 1) == 1)
        for await _ in finished.prefix(BlockingQueue.maxUnfinishedJobs) {}
        #expect(!queue.isFull)
        for end in ends { close(end) }
    }

    @Test("event loops open no files on an unknown or remote file system")
    func remoteFileSystem() throws {
        let server = StaticFileServer(Route.Files(directory: site.path))
        #expect(throws: StaticFileError.wouldBlock) { try server.response(lookup, cache: OpenFileCache()) }
        _ = try server.response(lookup, cache: nil)
        #expect(server.fileSystem.isKnownToBeLocal)
        let nfs: UInt32 = 0x6969
        server.fileSystem.record(fileSystemType: nfs)
        #expect(throws: StaticFileError.wouldBlock) { try server.response(lookup, cache: OpenFileCache()) }
    }
}
