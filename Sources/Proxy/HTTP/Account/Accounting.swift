import Backends
import Base
import EventLoops
import HTTPWire
import NIOCore
import Routing
import Tracing

/// The phase "account": counts exchanges in metrics, and writes them to the access log.
enum Accounting {
    static func beginLine(of exchange: Exchange, in log: LoopAccessLog) -> ByteBuffer {
        let connection = exchange.connection
        var line = exchange.worker.buffers.take()
        log.begin(
            &line,
            client: connection.clientAddress,
            listener: connection.listener.name,
            tls: connection.clientTLS
        )
        return line
    }

    /// The same with the values from the request's head, while its bytes are there.
    static func beginLine(of exchange: Exchange, _ raw: UnsafeRawBufferPointer, in log: LoopAccessLog) -> ByteBuffer {
        var line = self.beginLine(of: exchange, in: log)
        let version = exchange.connection.stream?.peer.version
        let requestID = exchange.extras?.written?.requestID
        exchange.withShownHead(raw) {
            log.describe(&line, exchange.view($0), version: version, requestID: requestID)
        }
        return line
    }

    /// Writes anew what a line may have of the client's proven identity, which was not known when the line began.
    static func describeAgain(_ exchange: Exchange, _ raw: UnsafeRawBufferPointer) {
        guard let log = exchange.extras?.accessLog ?? exchange.worker.accessLog, var line = exchange.logLine.take()
        else { return }
        log.describeAgain(&line, exchange.view(raw))
        exchange.logLine = line
    }

    /// The user's name, or the subject of the client's certificate; empty for a client that has proven neither.
    private static func user(of exchange: Exchange) -> String {
        if !exchange.identity.user.isEmpty { return exchange.identity.user }
        return exchange.connection.clientTLS?.subject ?? ""
    }

    /// Writes the rest of an exchange's line, which is over.
    ///
    /// `extras`: What the exchange had. `trace`: The trace that it belongs to.
    static func end(
        _ line: consuming ByteBuffer,
        of exchange: Exchange,
        _ extras: ExchangeExtras?,
        _ reason: AnswerReason?,
        trace: TraceContext?,
        now: UInt64
    ) {
        let worker = exchange.worker
        guard let log = extras?.accessLog ?? worker.accessLog else { return }
        var line = line
        var record = exchange.record
        record.callStatus = exchange.connection.stream?.callStatus
        log.end(
            &line,
            record: record,
            user: self.user(of: exchange),
            reason: reason,
            fault: extras?.fault,
            failedAttempts: extras?.failedAttempts ?? "",
            trace: trace,
            pool: exchange.pool,
            backend: exchange.backend?.shared,
            requestBytes: exchange.requestBody.payloadBytes,
            now: now
        )
        worker.buffers.giveBack(line)
    }

    /// Counts an exchange against its client, where a rule of `ban` says so.
    static func judgeSuspects(of exchange: Exchange, _ extras: ExchangeExtras) {
        guard !extras.suspects.isEmpty else { return }
        let outcome = Suspect.Outcome(
            status: exchange.record.status,
            isOwn: exchange.backend == nil,
            hasFailedToSignIn: extras.hasFailedToSignIn
        )
        for suspect in extras.suspects { suspect.judge(outcome, now: WallClock.milliseconds) }
    }

    static func count(_ exchange: Exchange, _ reason: AnswerReason?, _ fault: AnswerFault?, now: UInt64) {
        let listener = exchange.connection.listener
        guard let own = exchange.pool else {
            if let reason { listener.metrics.reasons[Int(reason.rawValue)] &+= 1 }
            return
        }
        // An exchange that began before a reload counts in the pool that has replaced its own, since that is the one in reports.
        let pool = own.latest
        if let reason { pool.metrics.reasons.add(Int(reason.rawValue)) }
        if let fault { pool.metrics.faults[fault.rule, default: 0] &+= 1 }
        if exchange.machine.isTunnel {
            listener.metrics.tunnels -= 1
        } else {
            if exchange.record.status != 0 { pool.metrics.countResponse(status: exchange.record.status) }
            pool.metrics.duration.record(nanoseconds: now &- exchange.record.started)
            exchange.backend?.recordDuration(nanoseconds: now &- exchange.record.started)
            if reason == nil, 100..<500 ~= exchange.record.status { exchange.backend?.counts.lastSuccess = now }
        }
        pool.metrics.requestBytes &+= exchange.requestBody.payloadBytes
        pool.metrics.responseBytes &+= exchange.record.bytesOut
    }
}
