import Base
import EventLoops
import Files
import NIOCore

/// Looks up static files on one event loop, and tells the loop's cache when to close them.
final class LoopFileFinder: SocketEventSource {
    /// A file is closed after one to two intervals without a request.
    private static let sweepInterval: TimeAmount = .seconds(1)

    private let cache: OpenFileCache = OpenFileCache()
    private var awaitsIterationEnd: Bool = false
    private var isSweepScheduled: Bool = false
    private var watchesDescriptors: Bool = false

    /// Looks up a file; nil if that takes ``StaticFileServer/findOnDisk(_:for:then:)``.
    func find(_ lookup: StaticFileLookup, in server: StaticFileServer, on worker: Worker) -> Result<
        FoundFile, StaticFileError
    >? {
        if !exchange(&self.awaitsIterationEnd, with: true) { worker.notifyAtIterationEnd(self) }
        defer {
            if !self.isSweepScheduled { self.scheduleSweep(on: worker.eventLoop) }
            if !self.watchesDescriptors, self.cache.hasFiles { self.watchDescriptors(on: worker) }
        }
        do {
            return .success(try server.response(lookup, cache: self.cache))
        } catch {
            return error == .wouldBlock ? nil : .failure(error)
        }
    }

    func closeAll() { self.cache.removeAll() }

    override func iterationEnded() {
        self.awaitsIterationEnd = false
        self.cache.endIteration()
    }

    /// Closes the files early enough that no connection is denied a descriptor because of them.
    private func watchDescriptors(on worker: Worker) {
        self.watchesDescriptors = true
        DescriptorBudget.whenNoneIsSpare { [weak worker] in
            guard let worker else { return }
            worker.eventLoop.execute {
                worker.filterResources.files.watchesDescriptors = false
                worker.filterResources.files.closeAll()
            }
        }
    }

    private func scheduleSweep(on eventLoop: any EventLoop) {
        self.isSweepScheduled = self.cache.hasFiles
        guard self.isSweepScheduled else { return }
        _ = eventLoop.assumeIsolated().scheduleTask(in: Self.sweepInterval) {
            self.cache.sweep()
            self.scheduleSweep(on: eventLoop)
        }
    }
}
