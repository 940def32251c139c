package import ApusConfiguration
import HTTPWire

/// Serves static files from a directory.
///
/// Nothing is cached, so the next request sees any change to a file.
package final class StaticFileServer: Sendable {
    /// One path pattern to try, like an entry of nginx's `try_files`.
    private struct CandidatePath {
        let beginning: [UInt8]
        /// The text after the request path; nil if the pattern does not include the request path.
        let ending: [UInt8]?

        init(_ text: String) {
            let parts = text.split(separator: Route.Files.path, omittingEmptySubsequences: false)
            self.beginning = Array((parts.first ?? "").utf8)
            self.ending = parts.count > 1 ? Array(parts[1].utf8) : nil
        }

        /// Expands the pattern for a request path.
        func path(for path: [UInt8]) -> [UInt8] {
            guard let ending = self.ending else { return self.beginning }
            // Avoid a double slash between the path and the suffix.
            let isDouble = path.last == StaticFileServer.slash && ending.first == StaticFileServer.slash
            return self.beginning + path + (isDouble ? ending.dropFirst() : ending[...])
        }
    }

    /// The largest body that is read at once.
    ///
    /// Larger ones are streamed at the client's pace.
    private static let smallMax = 16_384
    private static let slash = UInt8(ascii: "/")
    private static let wellKnown = Array(".well-known".utf8)

    private let path: String
    private let places: [CandidatePath]
    private let index: [[UInt8]]
    private let codings: [ContentCoding]
    private let showsHidden: Bool
    private let types: MediaTypes

    package init(_ files: Route.Files) {
        self.path = files.folder
        self.places = files.places.map { CandidatePath($0) }
        self.index = files.index.map { Array($0.utf8) }
        self.codings = files.isPrecompressed ? [.zstd, .gzip] : []
        self.showsHidden = files.showsHidden
        self.types = MediaTypes(and: files.types)
    }

    /// Looks up the requested file.
    ///
    /// Unless `mayBlock` is set, this may throw ``FileFault/wouldBlock``.
    package func answer(_ question: StaticFileLookup, mayWait: Bool) throws(StaticFileError) -> FileResponse {
        guard self.showsHidden || !Self.isHidden(question.path), !question.path.contains(0) else { throw .missing }
        let folder = try DirectoryHandle(self.path, mayWait: mayWait)
        var last: [UInt8]?
        for place in self.places {
            let path = place.path(for: question.path)
            guard path != last else { continue }
            last = path
            if path.last != Self.slash {
                if let found = try self.find(path, question, below: folder, mayWait: mayWait) { return found }
                continue
            }
            for name in self.index {
                guard let found = try self.find(path + name, question, below: folder, mayWait: mayWait) else {
                    continue
                }
                // Without the trailing slash, browsers would resolve relative links against the parent directory.
                return place.ending == nil || question.path.last == Self.slash ? found : .folder
            }
        }
        throw .missing
    }

    /// The response for the file at `path`; nil if there is none.
    private func find(
        _ path: [UInt8],
        _ question: StaticFileLookup,
        below folder: borrowing DirectoryHandle,
        mayWait: Bool
    ) throws(StaticFileError) -> FileResponse? {
        let path = Array(path.drop { $0 == Self.slash })
        var codings = self.codings
        while !codings.isEmpty,
            let coding = question.codings.withUnsafeBytes({ ContentCoding.preferred(by: $0, among: codings) })
        {
            let ending: String = coding == .gzip ? ".gz" : ".zst"
            if let file = try Self.open(path + ending.utf8, below: folder, mayWait: mayWait) {
                return try self.answer(question, with: file, path, coding, mayWait: mayWait)
            }
            codings.removeAll { $0 == coding }
        }
        return try Self.open(path, below: folder, mayWait: mayWait).map { file throws(StaticFileError) in
            try self.answer(question, with: file, path, nil, mayWait: mayWait)
        }
    }

    private static func open(
        _ path: [UInt8],
        below folder: borrowing DirectoryHandle,
        mayWait: Bool
    ) throws(StaticFileError) -> OpenFile? {
        do {
            return try OpenFile(path, below: folder, mayWait: mayWait)
        } catch .missing {
            return nil
        }
    }

    private func answer(
        _ question: StaticFileLookup,
        with file: OpenFile,
        _ path: [UInt8],
        _ coding: ContentCoding?,
        mayWait: Bool
    ) throws(StaticFileError) -> FileResponse {
        let facts = StaticFileMetadata(size: file.size, modified: file.modified)
        let verdict = question.conditions?.verdict(on: facts) ?? .whole
        let head = FileResponseHead(facts, type: self.types.type(of: path), coding: coding, isChosen: !self.codings.isEmpty)
            .text(for: verdict)
        let part: Range<Int> =
            switch verdict {
            case .whole: 0..<file.size
            case .part(let part): part
            case .notModified, .failed, .outside: 0..<0
            }
        guard question.isStreamed || (!question.isHead && part.count > Self.smallMax) else {
            let body = question.isHead ? [] : try Self.read(part, of: file, mayWait: mayWait)
            return .small(status: FileResponseHead.status(of: verdict), head: head, body: body)
        }
        return .large(status: FileResponseHead.status(of: verdict), head: head, file, part)
    }

    private static func read(_ part: Range<Int>, of file: OpenFile, mayWait: Bool) throws(StaticFileError) -> [UInt8] {
        guard !part.isEmpty else { return [] }
        var reading = OpenFile.ReadResult.failed
        let bytes = [UInt8](unsafeUninitializedCapacity: part.count) { memory, count in
            reading = file.read(from: part.lowerBound, into: UnsafeMutableRawBufferPointer(memory), mayWait: mayWait)
            count = reading == .bytes(part.count) ? part.count : 0
        }
        switch reading {
        case .bytes: return bytes
        case .wouldWait: throw .wouldWait
        // The file is being overwritten concurrently.
        case .failed: throw .failed(0)
        }
    }

    private static func isHidden(_ path: [UInt8]) -> Bool {
        path.split(separator: self.slash).contains {
            $0.first == UInt8(ascii: ".") && !$0.elementsEqual(self.wellKnown)
        }
    }
}
