import Backends
import Balancing
import EventLoops
import HTTPWire
import NIOCore
import Routing
import Tracing

/// Records requests in metrics and the access log.
enum ExchangeRecorder {
    static func beginLogLine(of exchange: Exchange, in log: PerLoopAccessLogBuffer) -> ByteBuffer {
        let connection = exchange.connection
        var line = exchange.worker.buffers.take()
        log.beginLine(
            &line,
            client: connection.clientAddressString,
            listener: connection.listener.name,
            tls: connection.clientTLS
        )
        // All bytes belong to heads until a final one is written.
        (exchange.stats.logsResponseHead, exchange.stats.headBytes) = (log.needsResponseHead, .max)
        if log.isSelective { exchange.stats.loggedHostPattern = log.hostPattern() }
        return line
    }

    /// Starts an access log line with values from the request head, while its bytes are still available.
    static func beginLogLine(of exchange: Exchange, _ rawHead: UnsafeRawBufferPointer, in log: PerLoopAccessLogBuffer)
        -> ByteBuffer
    {
        var line = self.beginLogLine(of: exchange, in: log)
        let version = exchange.streamVersion
        let requestID = exchange.extras?.renderedTemplates?.requestID
        RequestHeadEdit.withRedactedHead(rawHead, of: exchange) {
            if log.isSelective {
                exchange.stats.loggedHostPattern = log.hostPattern(of: exchange.parser.request.host.slice(of: $0))
            }
            log.writeRequestFields(&line, exchange.requestView($0), version: version, requestID: requestID)
        }
        return line
    }

    /// Rewrites the log fields that depend on the authenticated identity, which was unknown when the line began.
    static func updateIdentityInAccessLog(_ exchange: Exchange, _ rawHead: UnsafeRawBufferPointer) {
        guard let log = exchange.extras?.accessLog ?? exchange.worker.accessLog,
            var line = exchange.accessLogLine.take()
        else { return }
        log.updateIdentityFields(&line, exchange.requestView(rawHead))
        exchange.accessLogLine = line
    }

    /// Keeps what the access log needs from a backend's final response head.
    @inline(__always)
    static func recordBackendHead(of exchange: Exchange, _ rawHead: UnsafeRawBufferPointer) {
        if exchange.stats.logsResponseHead { self.writeResponseFields(of: exchange, rawHead, isBackend: true) }
    }

    /// Keeps what the access log needs from the client's final response head, which begins at the index `start`.
    ///
    /// No part of `output` has been queued yet. If `mayHaveBody` is false, it ends with the head.
    @inline(__always)
    static func recordResponseHead(of exchange: Exchange, in output: ByteBuffer, from start: Int, mayHaveBody: Bool) {
        guard exchange.stats.logsResponseHead else { return }
        output.withUnsafeReadableBytes { bytes in
            let response = UnsafeRawBufferPointer(rebasing: bytes[(start - output.readerIndex)...])
            let bodyLength: Int = mayHaveBody ? ResponseHeadWriter.bodyLength(of: response[...]) : 0
            exchange.stats.headBytes = exchange.stats.bytesOut + UInt64(bytes.count - bodyLength)
            self.writeResponseFields(of: exchange, response, isBackend: false)
        }
    }

    private static func writeResponseFields(of exchange: Exchange, _ head: UnsafeRawBufferPointer, isBackend: Bool) {
        guard let log = exchange.extras?.accessLog ?? exchange.worker.accessLog,
            var line = exchange.accessLogLine.take()
        else { return }
        log.writeResponseFields(&line, head, isBackend: isBackend)
        exchange.accessLogLine = line
    }

    /// Returns the user name, or else the client certificate's subject, or an empty string.
    private static func userNameForAccessLog(of exchange: Exchange) -> String {
        if !exchange.identity.userName.isEmpty { return exchange.identity.userName }
        return exchange.connection.clientTLS?.subject ?? ""
    }

    /// Completes and writes the access log line of a finished exchange.
    static func finishLogLine(
        _ line: consuming ByteBuffer,
        of exchange: Exchange,
        _ lazyState: ExchangeExtras?,
        _ reason: LocalResponseReason?,
        trace: TraceContext?,
        now: UInt64
    ) {
        let worker = exchange.worker
        guard let log = lazyState?.accessLog ?? worker.accessLog else { return }
        var line = line
        var record = exchange.stats
        let outputs: AccessLogSelector.Outputs = log.outputs(
            for: AccessLogSelector.Subject(
                hostPattern: record.loggedHostPattern,
                listener: exchange.connection.listener.name,
                status: record.status,
                isFailed: reason != nil,
                duration: now &- record.startedAt
            )
        )
        guard !outputs.isEmpty else { return worker.buffers.recycle(line) }
        record.grpcStatus = exchange.connection.stream?.grpcStatus
        log.finishLine(
            &line,
            to: outputs,
            record: record,
            user: self.userNameForAccessLog(of: exchange),
            reason: reason,
            errorDetail: lazyState?.errorDetail,
            failedAttempts: lazyState?.failedAttemptsLogValue ?? "",
            trace: trace,
            pool: exchange.pool,
            backend: exchange.backend?.shared,
            requestBytes: exchange.requestBodyReader.payloadBytes,
            now: now
        )
        worker.buffers.recycle(line)
    }

    /// Calls `onComplete` on the request's active filter states, and deactivates them.
    static func notifyFiltersOfCompletion(of exchange: Exchange, _ reason: LocalResponseReason?) {
        let completed = CompletedRequest(
            status: exchange.stats.status,
            error: reason,
            isLocal: exchange.backend == nil && !exchange.stats.isSupplied
        )
        // Iterate by index: one filter state's `onComplete` may activate another state, which must be completed too.
        var index = 0
        while index < exchange.filterStates.activeStates.count {
            exchange.filterStates.activeStates[index].onComplete(completed, FilterContext(exchange))
            index += 1
        }
        exchange.filterStates.deactivateAll()
    }

    @inline(__always)
    static func recordBackendResult(of exchange: Exchange, _ reason: LocalResponseReason?, now: UInt64) {
        guard let backend = exchange.backend else { return }
        backend.recordDuration(nanoseconds: now &- exchange.stats.startedAt)
        let status: Int = exchange.stats.isSupplied ? exchange.stats.backendStatus : exchange.stats.status
        if reason == nil, 100..<500 ~= status { backend.counts.lastSuccessTime = now }
    }

    @inline(__always)
    private static func recordHeadTime(
        of exchange: Exchange,
        _ reason: LocalResponseReason?,
        in pool: PerLoopPoolState,
        now: UInt64
    ) {
        let time: UInt64 = exchange.stats.headTime(now: now)
        if let reason {
            if reason == .responseTimeout || reason == .connectTimeout {
                return pool.metrics.headTimes.regular.recordTimeout(nanoseconds: time)
            }
            // The time since the last byte of an unfinished upload is the client's.
            if reason.status < 500, !exchange.requestBodyReader.isComplete, exchange.stats.responseStartedAt == 0 {
                return
            }
        }
        if exchange.stats.isLongPoll {
            pool.metrics.headTimes.longPolls.record(nanoseconds: time)
        } else {
            pool.metrics.headTimes.regular.record(nanoseconds: time)
        }
    }

    static func recordMetrics(
        _ exchange: Exchange,
        _ reason: LocalResponseReason?,
        _ errorDetail: InvalidResponseError?,
        now: UInt64
    ) {
        let listener = exchange.connection.listener
        if let reason { exchange.worker.unloggedFailures.add(reason, errorDetail, of: exchange) }
        guard let own = exchange.pool else {
            if let reason { listener.metrics.errorsByReason[Int(reason.rawValue)] &+= 1 }
            return
        }
        // If a reload replaced the pool, count the request in the new one, since only current pools appear in metrics.
        let pool = own.current
        if let reason {
            pool.metrics.errorsByReason.increment(Int(reason.rawValue))
            if reason == .queueFull || reason == .queueTimeout {
                pool.metrics.queueFailures.increment(Int(exchange.pickContext.priority.rawValue))
            }
        }
        if let errorDetail, reason?.timeoutCause == nil, reason != .uploadStorage {
            pool.metrics.invalidResponsesByViolation[errorDetail.violatedRule, default: 0] &+= 1
        }
        if exchange.stateMachine.isTunnel {
            listener.metrics.openTunnels -= 1
        } else {
            if exchange.stats.status != 0 {
                pool.metrics.countResponse(status: exchange.stats.status)
            }
            if exchange.stats.isSupplied, exchange.backend == nil {
                pool.metrics.hitDurations.record(nanoseconds: now &- exchange.stats.startedAt)
                pool.metrics.headTimes.hits.record(nanoseconds: exchange.stats.headTime(now: now))
            } else {
                pool.metrics.requestDurations.record(nanoseconds: now &- exchange.stats.startedAt)
                self.recordHeadTime(of: exchange, reason, in: pool, now: now)
            }
            self.recordBackendResult(of: exchange, reason, now: now)
        }
        pool.metrics.requestBytes &+= exchange.requestBodyReader.payloadBytes
        pool.metrics.responseBytes &+= exchange.stats.bytesOut
    }
}
