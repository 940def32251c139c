import ApusConfiguration
import EventLoops
import HTTPWire
import NIOCore
import Routing

/// Derives the load balancing hash key from the start of a request body, which ``RequestBuffering`` has buffered.
enum BodyHashKeyExtractor {
    /// Sets the load balancing hash key from the request head, and records which body fields may override it later.
    static func setHashKeyFromHead(
        _ exchange: Exchange,
        _ rawHead: UnsafeRawBufferPointer,
        sources: HashKeyFallbackChain
    ) {
        let (key, bodyKeys) = sources.firstAvailableHashKey(in: exchange.requestView(rawHead))
        exchange.pickContext.hashKey = key
        if !bodyKeys.isEmpty, exchange.hasUnsentBody {
            exchange.ensureExtras().bodyHashKeySources = bodyKeys
        }
    }

    /// The number of body bytes to search for the hash key, or 0 if the key does not depend on the body.
    static func maxBodyBytesToSearch(_ exchangeState: ExchangeExtras) -> Int {
        exchangeState.bodyHashKeySources.reduce(0) { max($0, $1.maxScannedBodyBytes) }
    }

    /// Sets the hash key from the buffered body, if the body contains a key.
    static func setHashKeyFromBody(_ exchange: Exchange, _ exchangeState: ExchangeExtras) {
        let length = self.maxBodyBytesToSearch(exchangeState)
        guard length > 0, var input = exchange.connection.input.unprocessedBytes else { return }
        var (reader, payload) = (exchange.requestBodyReader, ByteBuffer())
        _ = reader.read(&input, as: .plain) { chunk in
            payload.writeBytes(chunk.readableBytesView.prefix(length - payload.readableBytes))
        }
        self.setHashKey(of: exchange, from: payload)
    }

    /// Sets the hash key from the start of a body's payload, if that contains a key.
    static func setHashKey(of exchange: Exchange, from payload: ByteBuffer) {
        for source in exchange.extras?.bodyHashKeySources ?? [] {
            guard let key = payload.withUnsafeReadableBytes({ JSONBodyHashKeyReader.hash(source, in: $0) }) else {
                continue
            }
            exchange.pickContext.hashKey = key
            break
        }
    }
}
