import EventLoops
import Files

/// Caches small files for one event loop iteration.
///
/// Requests for the same file in one iteration share a lookup. A client's next request still sees a changed file,
/// because it is read in a later iteration.
final class LoopFileCache: SocketEventSource {
    private struct Key: Hashable {
        let fileServer: ObjectIdentifier
        let path: [UInt8]
        let codings: [UInt8]
    }

    private static let maxCachedFiles = 64
    private var cachedResponses: [Key: FoundFile] = [:]

    /// Looks up a file without blocking on the disk.
    func response(_ query: StaticFileLookup, of fileServer: StaticFileServer, on worker: Worker) throws(StaticFileError)
        -> FoundFile
    {
        guard query.isUnconditionalFullGet else { return try fileServer.response(query, mayBlock: false) }
        let key = Key(fileServer: ObjectIdentifier(fileServer), path: query.path, codings: query.acceptEncoding)
        if let known = self.cachedResponses[key] { return known }
        let file = try fileServer.response(query, mayBlock: false)
        if case .buffered = file.response, self.cachedResponses.count < Self.maxCachedFiles {
            self.cachedResponses[key] = file
            if self.cachedResponses.count == 1 { worker.notifyAtIterationEnd(self) }
        }
        return file
    }

    override func iterationEnded() { self.cachedResponses.removeAll(keepingCapacity: true) }
}
