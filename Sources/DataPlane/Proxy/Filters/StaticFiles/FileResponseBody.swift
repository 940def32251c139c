import Base
import EventLoops
import Files
import NIOCore

/// Streams a file range as a response body, with back-pressure.
///
/// Confined to its event loop, which makes the unchecked conformance sound.
final class FileResponseBody: ResponseBodySource, @unchecked Sendable {
    /// The maximum number of file bytes looked up in the page cache or read from disk at a time.
    private static let maxChunkSize = 262_144
    /// The number of bytes passed to a body filter at a time.
    private static let maxChunkSizeForBodyFilter = 65_536
    /// The number of chunks sent before yielding to other connections.
    private static let maxChunksPerEventLoopIteration = 4

    private let file: OpenFile
    /// The unsent file range.
    private var remainingRange: Range<Int>
    /// The offset up to which the file has been read into the page cache.
    private var prefetchedEndOffset = 0
    private(set) var isWaitingForData = false
    /// The stream to the client, or nil until the response starts.
    private var stream: ResponseBodyStream?

    init(_ file: OpenFile, _ part: Range<Int>) {
        self.file = file
        self.remainingRange = part
    }

    var remainingLength: Int { self.remainingRange.count }

    func sendMore(to stream: ResponseBodyStream) {
        guard !self.isWaitingForData else { return }
        self.stream = stream
        stream.restartIdleTimeout()
        let filter = stream.filter
        let chunkSize: Int = filter == nil ? Self.maxChunkSize : Self.maxChunkSizeForBodyFilter
        var cachedEnd: Int?
        for _ in 0..<Self.maxChunksPerEventLoopIteration {
            // Wait for the body filter first, since it may still hold data after the whole file has been read.
            guard filter?.hasPendingWork != true else { return }
            guard !self.remainingRange.isEmpty else { return stream.finish() }
            guard stream.isWritable else { return }
            let chunk = self.remainingRange.prefix(chunkSize)
            guard !self.file.isOnNetworkFileSystem else { return self.sendFromDiskQueue(chunk, to: stream) }
            if cachedEnd == chunk.lowerBound { break }
            guard let end = cachedEnd ?? self.endOfCachedChunks(size: chunkSize) else {
                return self.prefetch(chunk, for: stream)
            }
            cachedEnd = end
            if filter != nil {
                guard self.send(Self.read(chunk, of: self.file), to: stream) else { return }
                continue
            }
            switch stream.send(self.file, chunk.lowerBound..<end) {
            case .sent(let count): self.remainingRange = self.remainingRange.dropFirst(count)
            case .full: return
            // The file is now shorter than the Content-Length already sent.
            case .failed: return stream.abort()
            }
        }
        stream.worker.eventLoop.execute { self.resumeIfOpen() }
    }

    /// Returns the offset up to which this iteration's chunks are in the page cache, or nil if the first is not.
    private func endOfCachedChunks(size: Int) -> Int? {
        var end: Int?
        for count in 1...Self.maxChunksPerEventLoopIteration where end != self.remainingRange.upperBound {
            let next: Int = self.remainingRange.prefix(count * size).upperBound
            guard next <= self.prefetchedEndOffset || self.file.isInPageCache(upTo: next) else { break }
            end = next
        }
        return end
    }

    /// Reads a chunk, or returns nil if the file was truncated or cannot be read.
    private static func read(_ chunk: Range<Int>, of file: OpenFile) -> ByteBuffer? {
        var bytes = ByteBufferAllocator().buffer(capacity: chunk.count)
        return file.read(chunk, into: &bytes) ? bytes : nil
    }

    /// Sends the result of a read, and returns false if the response has failed or its body filter continues later.
    private func send(_ bytes: ByteBuffer?, to stream: ResponseBodyStream) -> Bool {
        guard let bytes else {
            stream.abort()
            return false
        }
        self.remainingRange = self.remainingRange.dropFirst(bytes.readableBytes)
        stream.add(bytes, isLast: self.remainingRange.isEmpty)
        if let filter = stream.filter { return !filter.hasPendingWork }
        stream.flush()
        return stream.isStillSupplied(by: self)
    }

    /// Reads a chunk on a disk thread and then sends it, so that a hung file server cannot block the event loop.
    private func sendFromDiskQueue(_ chunk: Range<Int>, to stream: ResponseBodyStream) {
        self.isWaitingForData = true
        stream.flush()
        let file = self.file
        file.diskQueue.run(on: stream.worker.eventLoop) {
            Self.read(chunk, of: file)
        } then: { bytes in
            self.isWaitingForData = false
            guard let stream = self.stream, stream.isStillSupplied(by: self), self.send(bytes ?? nil, to: stream)
            else { return }
            self.sendMore(to: stream)
        }
    }

    private func prefetch(_ chunk: Range<Int>, for stream: ResponseBodyStream) {
        self.isWaitingForData = true
        stream.flush()
        let file = self.file
        file.diskQueue.run(on: stream.worker.eventLoop) {
            file.prefetch(from: chunk.lowerBound, count: chunk.count)
        } then: { result in
            self.isWaitingForData = false
            guard let stream = self.stream, stream.isStillSupplied(by: self) else { return }
            guard result != nil else { return stream.abort() }
            self.prefetchedEndOffset = chunk.upperBound
            self.sendMore(to: stream)
        }
    }

    private func resumeIfOpen() {
        guard let stream = self.stream, stream.isStillSupplied(by: self) else { return }
        self.sendMore(to: stream)
    }
}
