import EventLoops
import HTTPWire
import NIOCore

extension LoopAccessLog {
    /// Logs a finished TCP stream.
    func write(_ stream: TCPProxyStream, now: UInt64) {
        let record = stream.record
        let isConnected = record.connected >= record.started && record.connected > 0
        let connected = isConnected ? record.connected - record.started : nil
        let serverName = stream.hello?.serverName
        var line = stream.worker.buffers.take()
        defer { stream.worker.buffers.giveBack(line) }
        self.begin(&line, client: stream.source.text, listener: stream.listener.name)
        let isWritten = self.write(
            &line,
            version: "tcp",
            serverName: serverName,
            outcome: AccessLogOutcome(
                pool: stream.pool,
                backend: stream.backend?.shared,
                reason: record.reason,
                failedAttempts: record.failedAttempts,
                retries: record.retries,
                bytes: (record.bytesIn, record.bytesOut),
                connected: connected,
                total: now &- record.started
            )
        )
        guard !isWritten else { return }
        line.writeStaticString(",\"protocol\":\"tcp\"")
        if let serverName {
            line.writeStaticString(",\"server_name\":\"")
            line.writeEscaped(serverName)
            line.writeStaticString("\"")
        }
        self.writePlace(pool: stream.pool, backend: stream.backend?.shared, reason: record.reason, to: &line)
        self.write(failedAttempts: record.failedAttempts, to: &line)
        line.write(room: 200) { pen in
            pen.write(",\"retries\":")
            pen.write(UInt64(record.retries))
            pen.write(",\"bytes_in\":")
            pen.write(record.bytesIn)
            pen.write(",\"bytes_out\":")
            pen.write(record.bytesOut)
            if let connected {
                pen.write(",\"connected_ms\":")
                pen.write(milliseconds: connected)
            }
            pen.write(",\"total_ms\":")
            pen.write(milliseconds: now &- record.started)
            pen.write("}\n")
        }
        self.append(line)
    }
}
