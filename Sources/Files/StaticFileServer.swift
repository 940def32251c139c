package import ApusConfiguration
import HTTPWire

/// Serves static files from a directory.
///
/// Nothing is cached, so the next request sees any change to a file.
package final class StaticFileServer: Sendable {
    /// One path pattern to try, like an entry of nginx's `try_files`.
    private struct CandidatePath {
        let prefix: [UInt8]
        /// The text after the request path; nil if the pattern does not include the request path.
        let suffix: [UInt8]?

        init(_ text: String) {
            let parts = text.split(separator: Route.Files.pathVariable, omittingEmptySubsequences: false)
            self.prefix = Array((parts.first ?? "").utf8)
            self.suffix = parts.count > 1 ? Array(parts[1].utf8) : nil
        }

        /// Expands the pattern for a request path.
        func path(for path: [UInt8]) -> [UInt8] {
            guard let suffix = self.suffix else { return self.prefix }
            // Avoid a double slash between the path and the suffix.
            let isDouble = path.last == StaticFileServer.slash && suffix.first == StaticFileServer.slash
            return self.prefix + path + (isDouble ? suffix.dropFirst() : suffix[...])
        }
    }

    /// The largest body that is read at once.
    ///
    /// Larger ones are streamed at the client's pace.
    private static let maxBufferedSize = 16_384
    private static let slash = UInt8(ascii: "/")
    private static let wellKnownDirectoryName = Array(".well-known".utf8)

    private let rootPath: String
    private let candidatePaths: [CandidatePath]
    private let indexFileNames: [[UInt8]]
    private let precompressedCodings: [ContentCoding]
    private let servesDotfiles: Bool
    private let mediaTypes: MediaTypes

    package init(_ files: Route.Files) {
        self.rootPath = files.directory
        self.candidatePaths = files.tryPaths.map { CandidatePath($0) }
        self.indexFileNames = files.index.map { Array($0.utf8) }
        self.precompressedCodings = files.isPrecompressed ? [.zstd, .gzip] : []
        self.servesDotfiles = files.servesDotfiles
        self.mediaTypes = MediaTypes(and: files.types)
    }

    /// Looks up the requested file.
    ///
    /// Unless `mayBlock` is set, this may throw ``StaticFileError/wouldBlock``.
    package func response(_ request: StaticFileLookup, mayBlock: Bool) throws(StaticFileError) -> FileResponse {
        guard self.servesDotfiles || !Self.isHidden(request.path), !request.path.contains(0) else { throw .missing }
        let directory = try DirectoryHandle(self.rootPath, mayBlock: mayBlock)
        var last: [UInt8]?
        for candidate in self.candidatePaths {
            let path = candidate.path(for: request.path)
            guard path != last else { continue }
            last = path
            if path.last != Self.slash {
                if let found = try self.find(path, request, below: directory, mayBlock: mayBlock) { return found }
                continue
            }
            for name in self.indexFileNames {
                guard let found = try self.find(path + name, request, below: directory, mayBlock: mayBlock) else {
                    continue
                }
                // Without the trailing slash, browsers would resolve relative links against the parent directory.
                return candidate.suffix == nil || request.path.last == Self.slash ? found : .directoryRedirect
            }
        }
        throw .missing
    }

    /// The response for the file at `path`; nil if there is none.
    private func find(
        _ path: [UInt8],
        _ request: StaticFileLookup,
        below directory: borrowing DirectoryHandle,
        mayBlock: Bool
    ) throws(StaticFileError) -> FileResponse? {
        let path = Array(path.drop { $0 == Self.slash })
        var precompressedCodings = self.precompressedCodings
        while !precompressedCodings.isEmpty,
            let coding = request.acceptEncoding.withUnsafeBytes({
                ContentCoding.preferred(by: $0, among: precompressedCodings)
            })
        {
            let suffix: String = coding == .gzip ? ".gz" : ".zst"
            if let file = try Self.open(path + suffix.utf8, below: directory, mayBlock: mayBlock) {
                return try self.response(request, with: file, path, coding, mayBlock: mayBlock)
            }
            precompressedCodings.removeAll { $0 == coding }
        }
        return try Self.open(path, below: directory, mayBlock: mayBlock).map { file throws(StaticFileError) in
            try self.response(request, with: file, path, nil, mayBlock: mayBlock)
        }
    }

    private static func open(
        _ path: [UInt8],
        below directory: borrowing DirectoryHandle,
        mayBlock: Bool
    ) throws(StaticFileError) -> OpenFile? {
        do {
            return try OpenFile(path, below: directory, mayBlock: mayBlock)
        } catch .missing {
            return nil
        }
    }

    private func response(
        _ request: StaticFileLookup,
        with file: OpenFile,
        _ path: [UInt8],
        _ coding: ContentCoding?,
        mayBlock: Bool
    ) throws(StaticFileError) -> FileResponse {
        let metadata = StaticFileMetadata(size: file.size, modificationTime: file.modificationTime)
        let verdict = request.conditions?.evaluate(on: metadata) ?? .whole
        let head = FileResponseHead(
            metadata,
            contentType: self.mediaTypes.type(of: path),
            coding: coding,
            variesByAcceptEncoding: !self.precompressedCodings.isEmpty
        )
        .serialized(for: verdict)
        let part: Range<Int> =
            switch verdict {
            case .whole: 0..<file.size
            case .partial(let part): part
            case .notModified, .preconditionFailed, .rangeNotSatisfiable: 0..<0
            }
        guard request.isStreamed || (!request.isHead && part.count > Self.maxBufferedSize) else {
            let body = request.isHead ? [] : try Self.read(part, of: file, mayBlock: mayBlock)
            return .buffered(status: FileResponseHead.status(of: verdict), head: head, body: body)
        }
        return .streamed(status: FileResponseHead.status(of: verdict), head: head, file, part)
    }

    private static func read(_ part: Range<Int>, of file: OpenFile, mayBlock: Bool) throws(StaticFileError) -> [UInt8] {
        guard !part.isEmpty else { return [] }
        var result = OpenFile.ReadResult.failed
        let bytes = [UInt8](unsafeUninitializedCapacity: part.count) { memory, count in
            result = file.read(from: part.lowerBound, into: UnsafeMutableRawBufferPointer(memory), mayBlock: mayBlock)
            count = result == .bytes(part.count) ? part.count : 0
        }
        switch result {
        case .bytes: return bytes
        case .wouldBlock: throw .wouldBlock
        // The file is being overwritten concurrently.
        case .failed: throw .failed(0)
        }
    }

    private static func isHidden(_ path: [UInt8]) -> Bool {
        path.split(separator: self.slash).contains {
            $0.first == UInt8(ascii: ".") && !$0.elementsEqual(self.wellKnownDirectoryName)
        }
    }
}
