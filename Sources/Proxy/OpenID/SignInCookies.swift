import HTTPWire
import Routing

/// The cookies of `openid` that a request had; they are taken out of its head before anything else looks at that.
struct SignInCookies: Sendable {
    /// Browsers take a cookie with such a name only over TLS, and only for the very host that sets it.
    private static let prefix: StaticString = "__Host-apus-id-"
    /// Bounds the work for a head; browsers keep up to 180 cookies for a site.
    private static let countMax = 200

    /// Names are without the prefix.
    private var all: [(name: String, value: [UInt8])] = []

    subscript(name: String) -> [UInt8]? { self.all.first { $0.name == name }?.value }

    /// The rest of the names that begin so.
    func names(after beginning: String) -> [String] {
        self.all.filter { $0.name.hasPrefix(beginning) }.map { String($0.name.dropFirst(beginning.count)) }
    }

    /// The field that sets one for so many seconds; 0 removes it.
    static func field(_ name: String, _ value: [UInt8], seconds: UInt64) -> FieldLine {
        (
            "Set-Cookie",
            "\(self.prefix)\(name)=".utf8 + value + "; Path=/; Max-Age=\(seconds); Secure; HttpOnly; SameSite=Lax".utf8
        )
    }

    private static func isOwn(_ pair: CookiePairs.Pair) -> Bool {
        pair.text.starts(
            with: UnsafeRawBufferPointer(start: self.prefix.utf8Start, count: self.prefix.utf8CodeUnitCount)
        )
    }

    /// Calls a closure with the head that was just parsed, without these cookies, which the exchange keeps apart.
    static func takeOut(
        of exchange: Exchange,
        _ raw: UnsafeRawBufferPointer,
        _ goOn: (UnsafeRawBufferPointer) -> Destination
    ) -> Destination {
        let parser = exchange.parser
        var (cookies, others, lines) = (Self(), [UnsafeRawBufferPointer](), ByteRange?.none)
        for index in 0..<parser.fieldCount where parser.field(index).known == .cookie {
            let field = parser.field(index)
            lines = ByteRange(from: lines?.offset ?? field.line.offset, to: field.line.end)
            var pairs = CookiePairs(field.value.slice(of: raw))
            while let pair = pairs.next() {
                if !self.isOwn(pair) {
                    others.append(pair.text)
                } else if cookies.all.count < self.countMax {
                    let name = String(decoding: pair.name.dropFirst(self.prefix.utf8CodeUnitCount), as: UTF8.self)
                    cookies.all.append((name, Array(pair.value)))
                }
            }
        }
        guard let lines, !cookies.all.isEmpty else { return goOn(raw) }
        exchange.useExtras().signInCookies = cookies
        let changed = ChangedHead.use(
            for: exchange,
            raw,
            in: lines,
            write: { self.write(others, for: lines, of: parser, raw, to: $0) },
            goOn
        )
        return changed ?? .refusal(Refusal(.malformedRequest))
    }

    /// Writes the lines without their Cookie fields, then one with the other cookies; nil where that is longer than before.
    private static func write(
        _ others: [UnsafeRawBufferPointer],
        for lines: ByteRange,
        of parser: HeadParser,
        _ raw: UnsafeRawBufferPointer,
        to memory: UnsafeMutableRawBufferPointer
    ) -> Int? {
        var length = 0
        func add(_ bytes: UnsafeRawBufferPointer) {
            if length + bytes.count <= lines.count {
                UnsafeMutableRawBufferPointer(rebasing: memory[length...]).copyMemory(from: bytes)
            }
            length += bytes.count
        }
        func add(_ text: StaticString) {
            add(UnsafeRawBufferPointer(start: text.utf8Start, count: text.utf8CodeUnitCount))
        }
        for index in 0..<parser.fieldCount {
            let field = parser.field(index)
            if field.known != .cookie, field.line.offset >= lines.offset, field.line.end <= lines.end {
                add(field.line.slice(of: raw))
            }
        }
        for (place, pair) in others.enumerated() {
            if place == 0 { add("Cookie: ") } else { add("; ") }
            add(pair)
        }
        if !others.isEmpty { add("\r\n") }
        return length <= lines.count ? length : nil
    }
}
