import HTTPWire
import TestSupport
import Testing

@testable import Multiplexing

/// Peer-visible HPACK behavior (RFC 7541, by section).
@Suite("Header compression")
struct CompressionTests {
    private static let response = "HTTP/1.1 204 No Content\r\nX-Key: 1\r\nX-Other: 2\r\nSet-Cookie: a=b\r\n\r\n"

    /// Encodes a never-indexed header.
    private static func secret(_ name: String, _ value: String) -> [UInt8] {
        [0x10] + TestHeaderList.text(Array(name.utf8)) + TestHeaderList.text(Array(value.utf8))
    }

    @Test("4.2: a reduced table size is signalled before the next header")
    func tableSize() {
        for size in [0, 100] {
            let client = FramePeer(settings: [(1, size)])
            client.decoder.limitTable(to: size)
            client.serve = { stream in stream.write(Self.response) }
            for stream in [1, 3, 5] {
                client.begin(stream)
                #expect(client.response(stream).sections.first?.first(name: "x-other") == "2")
            }
            #expect(!client.isGarbled)
            // Also mid-connection, and twice before the next section.
            for next in [50, 4_096] {
                client.send(Frame(type: Frame.Kind.settings, payload: Frame.number(1, 2) + Frame.number(next, 4)))
                client.decoder.limitTable(to: next)
            }
            client.begin(7)
            #expect(client.response(7).sections.first?.first(name: "x-other") == "2" && !client.isGarbled)
        }
    }

    @Test("6.2.3: never-indexed and sensitive headers are sent never-indexed")
    func secrets() {
        let client = FramePeer()
        client.send(FramePeer.section(1, TestHeaderList(FramePeer.request).block + Self.secret("x-key", "1")))
        #expect(client.streams[0].stream?.sensitiveHeaderNames == [Array("x-key".utf8)])
        client.streams[0].write(Self.response)
        client.read()
        #expect(client.decoder.neverIndexedNames == ["x-key", "set-cookie"])
        let backend = FramePeer(responseLimits: HeadLimits(headerSize: 65_536, headerCount: 200))
        backend.send(Frame(type: Frame.Kind.settings))
        _ = backend.sendRequest("GET / HTTP/1.1\r\nHost: a\r\nAuthorization: b\r\nCookie: c\r\nX-Key: d\r\n\r\n")
        #expect(backend.decoder.neverIndexedNames == ["authorization", "cookie"])
    }
}
