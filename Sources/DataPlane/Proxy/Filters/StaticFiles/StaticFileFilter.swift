import Base
import Files
import Glibc
import HTTPWire
import NIOCore
import Routing

/// Serves a route's directory, and passes requests for missing files on to the route's target.
final class StaticFileFilter: HTTPFilter {
    private let fileServer: StaticFileServer
    private let hasFallbackTarget: Bool
    private let compression: CompressionRules?

    /// Returns nil if the route has no directory.
    init?(_ route: RouteActions) {
        guard let directory = route.staticFileServer else { return nil }
        self.fileServer = directory
        self.hasFallbackTarget = !route.servesOnlyStaticFiles
        self.compression = route.settings.responseSettings?.compression
    }

    func onRequest(_ request: RequestView, _ context: FilterContext) -> FilterResult {
        guard context.method == .get || context.method == .head else {
            return self.hasFallbackTarget ? .next : .respond(.error(405, extraHeaderLine: "Allow: GET, HEAD\r\n"))
        }
        if context.hasInvalidRewrite { return .next }
        let (lookup, worker) = (self.makeFileLookup(for: request, context), context.worker)
        let found = Result { () throws(StaticFileError) in
            try worker.filterResources.fileCache.response(lookup, of: self.fileServer, on: worker)
        }
        guard case .failure(.wouldBlock) = found else {
            return self.filterResult(of: found, for: lookup, request, context)
        }
        return .suspend { suspended in
            suspended.startIdleTimeout()
            self.fileServer.diskQueue.run(on: suspended.eventLoop) {
                Result { () throws(StaticFileError) in try self.fileServer.response(lookup, mayBlock: true) }
            } then: { found in
                suspended.resume { self.filterResult(of: found ?? .failure(.wouldBlock), for: lookup, $0, $1) }
            }
        }
    }

    private func makeFileLookup(for request: RequestView, _ context: FilterContext) -> StaticFileLookup {
        let path = context.requestChanges?.staticFilePath(forRequestPath: request.path) ?? Array(request.path)
        var lookup = StaticFileLookup(
            path: path.withUnsafeBytes { RequestPath.normalized($0) },
            isHeadRequest: context.method == .head,
            compression: self.compression
        ) { name in
            let value = request.parser.joinedValues(of: name, in: request.headBytes)
            guard self.compression != nil, !value.isEmpty else { return value }
            // Byte ranges are served from the uncompressed file. Keep the compression suffix on a range request's
            // `If-Match` ETag, so that resuming a compressed download fails the precondition.
            let hasRange = !request.parser.joinedValues(of: "range", in: request.headBytes).isEmpty
            guard "\(name)" == "if-none-match" || "\(name)" == "if-match" && !hasRange else { return value }
            return value.withUnsafeBytes { CompressedETag.strippingCodingSuffixes(of: $0) } ?? value
        }
        lookup.supportsChunkedEncoding = request.parser.request.minorVersion > 0
        return lookup
    }

    private func filterResult(
        of found: Result<FoundFile, StaticFileError>,
        for lookup: StaticFileLookup,
        _ request: RequestView,
        _ context: FilterContext
    ) -> FilterResult {
        let result: FilterResult = self.filterResult(of: found.map(\.response), request, context)
        guard context.hasProtectedRoutes, case .success(let file) = found else { return result }
        let aliases: [PathAlias] = self.fileServer.aliases(of: file, for: lookup)
        return .checking(aliases, of: request, rewrittenTo: lookup.path, then: result)
    }

    private func filterResult(
        of lookupResult: Result<FileResponse, StaticFileError>,
        _ request: RequestView,
        _ context: FilterContext
    ) -> FilterResult {
        switch lookupResult {
        case .success(.buffered(let status, let head, let body)):
            return .respond(RouteGeneratedResponse(status: status, head: head, body: body))
        case .success(.streamed(let status, let head, let file, let range)):
            let body = FileResponseBody(file, context.method == .head ? 0..<0 : range)
            return .respond(RouteGeneratedResponse(status: status, head: head), body: body)
        case .success(.directoryRedirect): return .respond(.directoryRedirect(for: request))
        case .failure(.missing): return .next
        case .failure(.directoryMissing): return self.treatFileAsMissing(cause: "the directory does not exist", context)
        case .failure(.linkNotFollowed):
            return self.treatFileAsMissing(cause: StaticFileServer.symlinkNotFollowedMessage, context)
        case .failure(.scriptSource):
            if !self.hasFallbackTarget {
                context.setErrorDetail("the source of scripts is not served; see files.types")
            }
            return .next
        case .failure(.forbidden): return self.respondToReadError(status: 403, errno: EACCES, context)
        case .failure(.tooManyOpen): return .reject(RequestRejection(.resourcesExhausted))
        case .failure(.wouldBlock): return self.respondToReadError(status: 503, errno: EAGAIN, context)
        case .failure(.failed(let code)): return self.respondToReadError(status: 500, errno: code, context)
        }
    }

    /// Treats the file as missing, and logs the cause.
    private func treatFileAsMissing(cause: String, _ context: FilterContext) -> FilterResult {
        context.worker.unloggedFailures.add(.staticFile(directory: self.fileServer.rootPath, cause: cause))
        // Record the cause only if the route has no fallback. On a request that goes on to a backend, an error detail
        // would be counted as an invalid backend response.
        if !self.hasFallbackTarget { context.setErrorDetail(cause) }
        return .next
    }

    private func respondToReadError(status: Int, errno code: CInt, _ context: FilterContext) -> FilterResult {
        let cause = "cannot read file: \(String(cString: strerror(code)))"
        context.worker.unloggedFailures.add(.staticFile(directory: self.fileServer.rootPath, cause: cause))
        context.setErrorDetail(cause)
        return .respond(.error(status))
    }
}
