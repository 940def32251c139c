import Glibc
import TestSupport
import Testing

@testable import HTTPWire

/// Compares host parsing with a regex for RFC 3986, section 3.2.2, and addresses with the system parser.
@Suite("Hosts, against a reference")
struct HostAndPortFuzzTests {
    private static let samples = [
        "a.example", "a.example:8080", "192.0.2.1:80", "[2001:db8::1]:443", "[::ffff:192.0.2.1]", "[v1.a:b]", "a%20b",
        "a:", "long.example:65535", "long.example:65536",
    ]
    private static let pieces = [
        ":", "[", "]", "%", "%41", "::", "@", "/", "?", " ", "65535", "65536", "00080", "-", "_", "!", "v1.", ".",
        "\r\n", "é",
    ]

    /// The offset at which the host ends; nil for an invalid authority.
    private static func hostEnd(_ text: String) -> Int? {
        let form = #/(\[(?<literal>[^\]]*)\]|([A-Za-z0-9._~!$&'()*+,;=\-]|%[0-9A-Fa-f]{2})*)(?<port>:[0-9]{0,5})?/#
        guard let match = text.wholeMatch(of: form) else { return nil }
        if let port = match.port?.dropFirst(), !port.isEmpty, Int(port) ?? .max > 65_535 { return nil }
        if let literal = match.literal, !isAddress(String(literal)) { return nil }
        return match.output.1.utf8.count
    }

    private static func isAddress(_ text: String) -> Bool {
        var bytes = [UInt8](repeating: 0, count: 16)
        return inet_pton(AF_INET6, text, &bytes) == 1
            || text.wholeMatch(of: #/[vV][0-9A-Fa-f]+\.[A-Za-z0-9._~!$&'()*+,;=:\-]+/#) != nil
    }

    @Test("host validity and length match the reference")
    func hosts() async throws {
        try await checkProperty(1_500) { generator in
            let text = generator.mutated(generator.element(Self.samples), changes: 3, pieces: Self.pieces)
            guard !text.utf8.contains(0) else { return }
            let end = withGuardedBytes(text.utf8) { bytes in
                bytes.baseAddress.map { HostAndPortValidator.hostEnd($0, from: 0, to: bytes.count) } ?? 0
            }
            try #require((end < 0 ? nil : end) == Self.hostEnd(text), "\(text.debugDescription)")
        }
    }
}
