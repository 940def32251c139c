import Backends
import EventLoops
import HTTPWire
import NIOCore
import Routing

/// The compression of backends' answers.
enum Compressing {
    /// Decides whether to compress an answer whose head was just written behind `start`, and adapts that head.
    static func begin(_ exchange: Exchange, _ rules: AnswerRules, _ output: inout ByteBuffer, from start: Int) {
        guard let compression = rules.compression else { return }
        // The head is read in place: while a slice shared the buffer, the write below would copy the whole buffer.
        let verdict = output.withUnsafeReadableBytes { [offset = start - output.readerIndex] bytes in
            let head = UnsafeRawBufferPointer(rebasing: bytes[offset...])
            return self.decide(exchange, head, by: compression, level: rules.compressionLevel)
        }
        switch verdict {
        case .leave: break
        case .mark(let changed), .encode(let changed):
            output.moveWriterIndex(to: start)
            output.writeBytes(changed)
        }
    }

    /// Finds what becomes of an answer, and starts compressing its body where that is wanted.
    private static func decide(
        _ exchange: Exchange,
        _ head: UnsafeRawBufferPointer,
        by compression: CompressionRules,
        level: Int
    ) -> CompressionRules.Verdict {
        let hasBody = !exchange.answerBody.isComplete
        func verdict(_ coding: ContentCoding?) -> CompressionRules.Verdict {
            compression.verdict(on: head, coding: coding, hasBody: hasBody, known: self.knownTags(of: exchange))
        }
        let wanted = verdict(hasBody || exchange.method == .head ? exchange.coding : nil)
        guard case .encode = wanted, hasBody else { return wanted }
        return self.beginBody(of: exchange, head, level: level) ? wanted : verdict(nil)
    }

    /// Gives the backend its own ETags in the place of those that its compressed answers got.
    static func restoreTags(of exchange: Exchange, _ raw: UnsafeRawBufferPointer) {
        let parser = exchange.parser
        guard parser.hasField(named: "if-none-match", in: raw) || parser.hasField(named: "if-match", in: raw),
            let head = exchange.requestHead,
            let restored = head.withUnsafeReadableBytes({ EncodedTag.restored($0) })
        else { return }
        exchange.useExtras().knownTags = self.knownTags(of: exchange)
        exchange.requestHead = ByteBuffer(bytes: restored)
    }

    /// The tags that the client has named in If-None-Match.
    private static func knownTags(of exchange: Exchange) -> [UInt8] {
        if let known = exchange.extras?.knownTags { return known }
        return exchange.requestHead?.withUnsafeReadableBytes { FieldLines.list(of: "if-none-match", in: $0) } ?? []
    }

    /// Starts compressing the answer's body; false where there are too many encoders.
    private static func beginBody(of exchange: Exchange, _ head: UnsafeRawBufferPointer, level: Int) -> Bool {
        guard let coding = exchange.coding else { return false }
        // An event stream lasts as long as its client stays, and there may be many, so their encoders must hold little memory.
        let type = FieldLines(head).first { $0.isNamed("content-type") }
        let isSmall = type?.value.starts(with: "text/event-stream".utf8) == true
        let kind = CompressionLane.Kind(coding: coding, level: level, isSmall: isSmall)
        let pool = exchange.pool?.settings.name
        let key = isSmall ? nil : StoredBodies.key(of: head, from: pool, kind: kind)
        let body = CompressedBody(of: exchange, kind, key: key, in: exchange.worker.compression)
        if let body { exchange.useExtras().compressed = body }
        return body != nil
    }
}
