package import ApusConfiguration
package import Base
package import HTTPWire

/// Serves static files from a directory.
///
/// No content is cached, so the next request sees any change to a file.
package final class StaticFileServer: Sendable {
    /// One path pattern to try, like an entry of nginx's `try_files`.
    private struct CandidatePath {
        let prefix: [UInt8]
        /// The part of the pattern after `${path}`; nil if the pattern has no `${path}`.
        let suffix: [UInt8]?

        init(_ text: String) {
            let parts = text.split(separator: Route.Files.pathVariable, omittingEmptySubsequences: false)
            self.prefix = Array((parts.first ?? "").utf8)
            self.suffix = parts.count > 1 ? Array(parts[1].utf8) : nil
        }

        /// Returns the file path to try, with the request path substituted for the pattern's placeholder, if any.
        func path(for path: [UInt8]) -> [UInt8] {
            guard let suffix = self.suffix else { return self.prefix }
            // Avoid a double slash between the path and the suffix.
            let isDouble = path.last == StaticFileServer.slash && suffix.first == StaticFileServer.slash
            return self.prefix + path + (isDouble ? suffix.dropFirst() : suffix[...])
        }
    }

    /// The largest response body, in bytes, that is read into memory at once.
    ///
    /// Larger ones are streamed at the client's pace.
    private static let maxBufferedBodyBytes = 16_384
    private static let slash = UInt8(ascii: "/")
    private static let wellKnownDirectoryName = Array(".well-known".utf8)

    /// The log and warning text for a symbolic link that is absolute, leaves the served directory or forms a loop.
    package static let symlinkNotFollowedMessage =
        "symbolic link not followed: it is absolute, leaves the directory or loops"

    let fileSystem: DocumentRootFileSystem
    /// The path of the served directory.
    package let rootPath: String
    private let candidatePaths: [CandidatePath]
    private let indexFileNames: [[UInt8]]
    private let precompressedCodings: [ContentCoding]
    private let servesDotfiles: Bool
    private let sourceRule: ScriptSourceRule
    private let mediaTypes: MediaTypeTable

    package init(_ files: Route.Files) {
        self.fileSystem = DocumentRootFileSystem(directory: files.directory)
        self.rootPath = files.directory
        self.candidatePaths = files.tryPaths.map { CandidatePath($0) }
        self.indexFileNames = files.indexFileNames.map { Array($0.utf8) }
        self.precompressedCodings = files.servesPrecompressedFiles ? [.zstd, .gzip] : []
        self.servesDotfiles = files.servesDotfiles
        self.mediaTypes = MediaTypeTable(adding: files.mediaTypesByExtension)
        self.sourceRule = ScriptSourceRule(files, mediaTypes: self.mediaTypes)
    }

    /// The queue for file lookups that need blocking disk I/O.
    package var diskQueue: BlockingQueue { self.fileSystem.queue }

    /// Looks up the requested file.
    ///
    /// Unless `mayBlock` is set, this may throw ``StaticFileError/wouldBlock``.
    package func response(_ request: StaticFileLookup, mayBlock: Bool) throws(StaticFileError) -> FoundFile {
        guard self.servesDotfiles || !Self.isHidden(request.path), !request.path.contains(0) else { throw .missing }
        do throws(StaticFileError) {
            guard mayBlock || self.fileSystem.isKnownToBeLocal else { throw .wouldBlock }
            return try self.tryCandidatePaths(request, mayBlock: mayBlock)
        } catch {
            throw error == .wouldBlock && self.fileSystem.queue.isFull ? .tooManyOpen : error
        }
    }

    /// Returns the other paths under which the route serves a file that it has found for `request`.
    package func aliases(of file: FoundFile, for request: StaticFileLookup) -> [PathAlias] {
        if case .directoryRedirect = file.response { return [] }
        var aliases: [PathAlias] = []
        if file.path != request.path {
            let candidate: CandidatePath = self.candidatePaths[file.candidateIndex]
            let indexName: ArraySlice<UInt8> = file.path.dropFirst(candidate.path(for: request.path).count)
            aliases.append(PathAlias(file.path, routePart: candidate.path(for: [Self.slash]) + indexName))
        }
        func addAlias(without suffix: some Collection<UInt8>, routePart: [UInt8]?) {
            guard !suffix.isEmpty, file.path.suffix(suffix.count).elementsEqual(suffix) else { return }
            aliases.append(PathAlias(file.path.dropLast(suffix.count), routePart: routePart))
        }
        for name in self.indexFileNames where file.path.dropLast(name.count).last == Self.slash {
            addAlias(without: name, routePart: [Self.slash])
        }
        for candidate in self.candidatePaths where candidate.prefix.isEmpty {
            addAlias(without: candidate.suffix ?? [], routePart: [Self.slash])
        }
        for coding in self.precompressedCodings { addAlias(without: coding.fileSuffix.utf8, routePart: nil) }
        return aliases
    }

    private func openRoot(mayBlock: Bool) throws(StaticFileError) -> DirectoryHandle {
        do {
            return try DirectoryHandle(self.rootPath, mayBlock: mayBlock)
        } catch {
            throw error == .missing ? .directoryMissing : error
        }
    }

    private func tryCandidatePaths(_ request: StaticFileLookup, mayBlock: Bool) throws(StaticFileError) -> FoundFile {
        let directory = try self.openRoot(mayBlock: mayBlock)
        if mayBlock, !self.fileSystem.isKnownToBeLocal { self.fileSystem.detectFileSystemType(directory.descriptor) }
        var miss: StaticFileError = .missing
        var last: [UInt8]?
        for (index, candidate) in self.candidatePaths.enumerated() {
            let path = candidate.path(for: request.path)
            guard path != last else { continue }
            last = path
            if path.last != Self.slash {
                if let found = try self.findFile(path, request, below: directory, mayBlock: mayBlock, &miss) {
                    return FoundFile(response: found, path: path, candidateIndex: index)
                }
                continue
            }
            for name in self.indexFileNames {
                let file: [UInt8] = path + name
                guard let found = try self.findFile(file, request, below: directory, mayBlock: mayBlock, &miss) else {
                    continue
                }
                // Without the trailing slash, browsers would resolve relative links against the parent directory.
                let isServed: Bool = candidate.suffix == nil || request.path.last == Self.slash
                return FoundFile(response: isServed ? found : .directoryRedirect, path: file, candidateIndex: index)
            }
        }
        throw miss
    }

    /// The response for the file at `path`; nil if there is none, with any special reason in `miss`.
    private func findFile(
        _ path: [UInt8],
        _ request: StaticFileLookup,
        below directory: borrowing DirectoryHandle,
        mayBlock: Bool,
        _ miss: inout StaticFileError
    ) throws(StaticFileError) -> FileResponse? {
        guard !self.sourceRule.hides(path) else {
            miss = .scriptSource
            return nil
        }
        let path = Array(path.drop { $0 == Self.slash })
        var precompressedCodings = self.precompressedCodings
        while !precompressedCodings.isEmpty,
            let coding = request.acceptEncoding.withUnsafeBytes({
                ContentCoding.negotiate(acceptEncoding: $0, among: precompressedCodings)
            })
        {
            if let file = try self.open(
                path + coding.fileSuffix.utf8,
                below: directory,
                mayBlock: mayBlock,
                &miss
            ) {
                return try self.response(request, with: file, path, coding, mayBlock: mayBlock)
            }
            precompressedCodings.removeAll { $0 == coding }
        }
        return try self.open(path, below: directory, mayBlock: mayBlock, &miss).map {
            file throws(StaticFileError) in
            try self.response(request, with: file, path, nil, mayBlock: mayBlock)
        }
    }

    private func open(
        _ path: [UInt8],
        below directory: borrowing DirectoryHandle,
        mayBlock: Bool,
        _ miss: inout StaticFileError
    ) throws(StaticFileError) -> OpenFile? {
        do {
            return try OpenFile(path, below: directory, on: self.fileSystem, mayBlock: mayBlock)
        } catch .linkNotFollowed {
            miss = .linkNotFollowed
            return nil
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
        var metadata = try StaticFileMetadata(file, coding: coding, mayBlock: mayBlock)
        let outcome = request.preconditions?.evaluate(on: metadata) ?? .whole
        let contentType = self.mediaTypes.mediaType(of: path)
        // Compression adds Vary to a 200, and a 206 or 304 must have it too (RFC 9110 sections 15.3.7 and 15.4.5).
        let needsVary = outcome != .whole && request.compression?.applies(to: contentType, size: file.size) == true
        if outcome == .notModified, needsVary, coding == nil, let cachedCoding = request.presumedCodingInClientCache {
            metadata.etag = CompressedETag.make(from: metadata.etag, coding: cachedCoding)
        }
        let head = FileResponseHead(
            metadata,
            contentType: contentType,
            coding: coding,
            variesByAcceptEncoding: needsVary || !self.precompressedCodings.isEmpty
        )
        .serialized(for: outcome)
        let part: Range<Int> =
            switch outcome {
            case .whole: 0..<file.size
            case .partial(let part): part
            case .notModified, .preconditionFailed, .rangeNotSatisfiable: 0..<0
            }
        guard request.mustStreamBody || (!request.isHeadRequest && part.count > Self.maxBufferedBodyBytes) else {
            let body = request.isHeadRequest ? [] : try file.readBytes(in: part, mayBlock: mayBlock)
            return .buffered(status: FileResponseHead.status(of: outcome), head: head, body: body)
        }
        return .streamed(status: FileResponseHead.status(of: outcome), head: head, file, part)
    }

    static func isHidden(_ path: [UInt8]) -> Bool {
        path.split(separator: self.slash).contains {
            $0.first == UInt8(ascii: ".") && !$0.elementsEqual(self.wellKnownDirectoryName)
        }
    }
}
