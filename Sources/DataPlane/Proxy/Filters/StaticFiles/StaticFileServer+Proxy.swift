import Files
import Glibc
import HTTPWire
import NIOCore
import Routing

extension StaticFileServer {
    /// Looks up a file on a disk thread, and passes the result to `then` on the event loop.
    func findOnDisk(
        _ lookup: StaticFileLookup,
        for eventLoop: any EventLoop,
        then: @escaping @Sendable (Result<FoundFile, StaticFileError>) -> Void
    ) {
        self.diskQueue.run(on: eventLoop) {
            Result { () throws(StaticFileError) in try self.response(lookup, cache: nil) }
        } then: {
            then($0 ?? .failure(.wouldBlock))
        }
    }

    /// Returns an error's cause for the access log, and adds it to the node's log if the operator must act.
    func logCause(of error: StaticFileError, on worker: Worker) -> String? {
        func readError(_ code: CInt) -> String { "cannot read file: \(String(cString: strerror(code)))" }
        let cause: String
        switch error {
        case .missing, .tooManyOpen: return nil
        case .scriptSource: return "the source of scripts is not served; see files.types"
        case .directoryMissing: cause = "the directory does not exist"
        case .linkNotFollowed: cause = Self.symlinkNotFollowedMessage
        case .forbidden: cause = readError(EACCES)
        case .wouldBlock: cause = readError(EAGAIN)
        case .failed(let code): cause = readError(code)
        }
        worker.unloggedFailures.add(.staticFile(directory: self.rootPath, cause: cause))
        return cause
    }
}

extension StaticFileError {
    var status: Int {
        switch self {
        case .missing, .directoryMissing, .linkNotFollowed, .scriptSource: 404
        case .forbidden: 403
        case .failed: 500
        case .wouldBlock, .tooManyOpen: 503
        }
    }
}

extension StaticFileLookup {
    /// Creates the lookup for a request's rewritten path; only GET and HEAD are conditional.
    init(_ request: RequestView, _ context: FilterContext, compression: CompressionRules?) {
        let rewritten: [UInt8]? = context.requestChanges?.staticFilePath(forRequestPath: request.path)
        let (parser, head, method) = (request.parser, request.headBytes, context.method)
        self.init(
            path: rewritten?.withUnsafeBytes { RequestPath.normalized($0) } ?? RequestPath.normalized(request.path),
            isHeadRequest: method == .head,
            compression: compression
        ) { name in
            guard method == .get || method == .head, parser.hasHeader(named: name, in: head) else { return [] }
            let value: [UInt8] = parser.joinedValues(of: name, in: head)
            // Byte ranges are served from the uncompressed file. Keep the compression suffix on a range request's
            // `If-Match` ETag, so that resuming a compressed download fails the precondition.
            guard compression != nil,
                "\(name)" == "if-none-match"
                    || "\(name)" == "if-match" && parser.joinedValues(of: "range", in: head).isEmpty
            else { return value }
            return value.withUnsafeBytes { CompressedETag.strippingCodingSuffixes(of: $0) } ?? value
        }
        self.supportsChunkedEncoding = parser.request.minorVersion > 0
    }
}
