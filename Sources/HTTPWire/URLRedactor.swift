/// Redacts secret parameter values from URLs in logs and traces.
///
/// Otherwise anyone with log access could reuse tokens, OAuth codes and URL signatures.
package enum URLRedactor {
    /// The replacement for secret values, following OpenTelemetry's conventions.
    private static let placeholder: StaticString = "REDACTED"
    /// A `code` is treated as an OAuth code (RFC 6749 section 4.1.2) if it has this length or comes with `state`.
    ///
    /// This spares values like `404` or a product code.
    private static let minOAuthCodeLength = 16

    /// Calls `write` with each slice of the redacted URL or request target.
    package static func forEachSlice(of url: UnsafeRawBufferPointer, _ write: (UnsafeRawBufferPointer) -> Void) {
        let start = url.firstIndex { $0 == Octet.question || $0 == UInt8(ascii: "#") } ?? url.count
        self.forEachSlice(of: url, from: start, write)
    }

    /// Calls `write` with each slice of the redacted query.
    package static func forEachSlice(ofQuery query: UnsafeRawBufferPointer, _ write: (UnsafeRawBufferPointer) -> Void) {
        self.forEachSlice(of: query, from: 0, write)
    }

    /// Returns the redacted URL as a string.
    package static func redacted(_ url: String) -> String {
        var output: [UInt8] = []
        Array(url.utf8).withUnsafeBytes { url in self.forEachSlice(of: url) { output += $0 } }
        return String(decoding: output, as: UTF8.self)
    }

    private static func forEachSlice(
        of text: UnsafeRawBufferPointer,
        from start: Int,
        _ write: (UnsafeRawBufferPointer) -> Void
    ) {
        var reader = QueryParameterReader(text, from: start)
        var written = 0
        // Search the query for an OAuth `state` parameter at most once, to keep redaction linear.
        lazy var hasState = QueryParameterReader.contains(.state, in: text, from: start)
        while let (name, depth) = reader.nextName() {
            guard name.isSecret || name == .code else { continue }
            let value = reader.valueRange(depth: depth)
            guard !value.isEmpty, name != .code || value.count >= self.minOAuthCodeLength || hasState else { continue }
            write(UnsafeRawBufferPointer(rebasing: text[written..<value.lowerBound]))
            write(UnsafeRawBufferPointer(self.placeholder))
            written = value.upperBound
            reader.position = written
        }
        if written < text.count { write(UnsafeRawBufferPointer(rebasing: text[written...])) }
    }
}

/// Reads query parameters, including those of URLs nested in parameter values.
///
/// In `next=%2Fa%3Ftoken%3Dx`, the parameter `token` is percent-encoded once, so its depth is 1.
private struct QueryParameterReader {
    private let text: UnsafeRawBufferPointer
    var position: Int
    /// The parameter name being parsed; nil while the reader is inside a value.
    private var name: QueryParameterName? = QueryParameterName()

    init(_ text: UnsafeRawBufferPointer, from start: Int) {
        self.text = text
        self.position = start
    }

    static func contains(_ wanted: QueryParameterName, in text: UnsafeRawBufferPointer, from start: Int) -> Bool {
        var reader = Self(text, from: start)
        while let (name, _) = reader.nextName() { if name == wanted { return true } }
        return false
    }

    /// Advances to the next value.
    ///
    /// Returns its name and the encoding depth of its `=`.
    mutating func nextName() -> (name: QueryParameterName, depth: Int)? {
        while let (byte, depth) = self.next() {
            switch byte {
            case UInt8(ascii: "&"), UInt8(ascii: "#"), Octet.question, Octet.semicolon: self.name = QueryParameterName()
            case Octet.equals: if let name = self.name.take() { return (name, depth) }
            default: self.name?.add(byte)
            }
        }
        return nil
    }

    /// The range of the current value, given the encoding depth of its `=`.
    func valueRange(depth: Int) -> Range<Int> {
        var reader = self
        var end = self.position
        while let (byte, byteDepth) = reader.next() {
            if byteDepth <= depth, byte == UInt8(ascii: "&") || byte == UInt8(ascii: "#") { break }
            end = reader.position
        }
        return self.position..<end
    }

    /// Returns the next decoded byte and the number of times it was percent-encoded.
    private mutating func next() -> (byte: UInt8, depth: Int)? {
        guard self.position < self.text.count else { return nil }
        let byte = self.text[self.position]
        self.position += 1
        guard byte == Octet.percent else { return (byte, 0) }
        var (digits, depth) = (self.position, 1)
        // Each extra level of percent-encoding turns the escape's `%` into `%25`.
        while digits + 4 <= self.text.count, self.text[digits] == 0x32, self.text[digits + 1] == 0x35 {
            digits += 2
            depth += 1
        }
        guard digits + 2 <= self.text.count, let high = RequestPath.hexValue(self.text[digits]),
            let low = RequestPath.hexValue(self.text[digits + 1])
        else { return (byte, 0) }
        self.position = digits + 2
        return (high << 4 | low, depth)
    }
}

/// A parameter name reduced to its last 25 letters, so `Access-Token`, `access_token` and `accessToken` are equal.
private struct QueryParameterName: Equatable {
    /// The letters of the parameter name, packed at five bits each.
    private var packedLetters: UInt128 = 0
    private var count = 0

    init() {}

    private init(_ text: String) { for byte in text.utf8 { self.add(byte) } }

    mutating func add(_ byte: UInt8) {
        let letter = byte | 0x20
        guard letter >= UInt8(ascii: "a"), letter <= UInt8(ascii: "z") else { return }
        self.packedLetters = self.packedLetters << 5 | UInt128(letter & 0x1F)
        self.count += 1
    }

    private func ends(with other: Self) -> Bool {
        other.count <= self.count && self.packedLetters & (1 << UInt128(5 * other.count) - 1) == other.packedLetters
    }

    static let code = Self("code")
    static let state = Self("state")
    private static let secretNames = [
        "auth", "authorization", "hmac", "jwt", "key", "otp", "pass", "pwd", "samlart", "samlresponse", "sig", "ticket",
    ].map { Self($0) }
    /// Suffixes of secret names such as `user[password]`, `X-Amz-Security-Token` and `client_secret`.
    private static let secretSuffixes = [
        "accesskey", "accesskeyid", "apikey", "assertion", "authcode", "authkey", "authorizationcode", "credential",
        "credentials", "devicecode", "passphrase", "passwd", "password", "passwordconfirmation", "privatekey", "secret",
        "secretkey", "sessid", "sessionid", "signature", "subscriptionkey", "token", "tokenhint", "verifier",
    ].map { Self($0) }
    /// Pagination tokens, which are not secret.
    private static let paginationTokens = ["continuationtoken", "nexttoken", "pagetoken", "skiptoken"].map { Self($0) }

    /// Whether the parameter's value must be redacted.
    var isSecret: Bool {
        (Self.secretNames.contains(self) || Self.secretSuffixes.contains { self.ends(with: $0) })
            && !Self.paginationTokens.contains { self.ends(with: $0) }
    }
}
