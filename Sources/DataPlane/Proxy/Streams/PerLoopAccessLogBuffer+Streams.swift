import EventLoops
import HTTPWire
import NIOCore

extension PerLoopAccessLogBuffer {
    private func subject(of stream: TCPProxyStream, now: UInt64) -> AccessLogSelector.Subject {
        var serverName: String = stream.clientHello?.serverName ?? ""
        return AccessLogSelector.Subject(
            hostPattern: serverName.withUTF8 { self.hostPattern(of: UnsafeRawBufferPointer($0)) },
            listener: stream.listener.name,
            status: 0,
            isFailed: stream.stats.failureReason != nil,
            duration: now &- stream.stats.startedAt
        )
    }

    /// Logs a finished TCP stream.
    func write(_ stream: TCPProxyStream, now: UInt64) {
        let record = stream.stats
        let isConnected = record.connectedAt >= record.startedAt && record.connectedAt > 0
        let connected = isConnected ? record.connectedAt - record.startedAt : nil
        let serverName = stream.clientHello?.serverName
        let outputs: Outputs = self.outputs(for: self.subject(of: stream, now: now))
        guard !outputs.isEmpty else { return }
        var line = stream.worker.buffers.take()
        defer { stream.worker.buffers.recycle(line) }
        self.beginLine(
            &line,
            client: stream.clientInfo.addressString,
            listener: stream.listener.name,
            tls: stream.clientTLS
        )
        let isWritten = self.finishL4TemplateLine(
            &line,
            to: outputs,
            protocolName: "tcp",
            serverName: serverName,
            outcome: AccessLogResultFields(
                routeNumber: record.routeNumber,
                pool: stream.pool,
                backend: stream.backend?.shared,
                failureReason: record.failureReason,
                cause: stream.quorumCause,
                failedAttemptsLogValue: record.failedAttemptsLogValue,
                retries: record.retries,
                byteCounts: (record.bytesIn, record.bytesOut),
                timeToConnect: connected,
                totalDuration: now &- record.startedAt
            )
        )
        guard !isWritten else { return }
        line.writeStaticString(",\"protocol\":\"tcp\"")
        if let serverName {
            line.writeStaticString(",\"server_name\":\"")
            line.writeJSONEscaped(serverName)
            line.writeStaticString("\"")
        }
        self.writeUpstreamFields(
            pool: stream.pool,
            backend: stream.backend?.shared,
            reason: record.failureReason,
            cause: stream.quorumCause,
            to: &line
        )
        self.write(failedAttempts: record.failedAttemptsLogValue, to: &line)
        line.write(maxLength: 232) { writer in
            if record.routeNumber > 0 {
                writer.write(",\"route\":")
                writer.write(UInt64(record.routeNumber))
            }
            writer.write(",\"retries\":")
            writer.write(UInt64(record.retries))
            writer.write(",\"bytes_in\":")
            writer.write(record.bytesIn)
            writer.write(",\"bytes_out\":")
            writer.write(record.bytesOut)
            if let connected {
                writer.write(",\"connected_ms\":")
                writer.writeAsMilliseconds(nanoseconds: connected)
            }
            writer.write(",\"total_ms\":")
            writer.writeAsMilliseconds(nanoseconds: now &- record.startedAt)
            writer.write("}\n")
        }
        self.append(line, to: outputs)
    }
}
