import Base
import Gossip

/// The contents of an override file: a heading, one line per override and a checksum line.
///
/// Each line has the operation, value (`-` if cleared), time, expiry (`-` for none), origin node, pool and backend.
/// Fields are separated by spaces, and names are percent-encoded:
///
///     apus overrides 1
///     drain 1 1764057600000.0 - lb-1 api 10.0.1.10:8000
///     end 1 9ae16a3b2f90404f
struct BackendOverrideFileContents: Equatable, Sendable {
    /// The maximum file size in bytes, more than any cluster needs.
    static let maxFileBytes = 32 << 20
    private static let nilPlaceholder = "-"

    enum ParseError: Error, Equatable {
        /// The checksum does not match.
        case damaged
        /// The file is intact but uses a newer release's format.
        case newerFormat
    }

    var overrides: [BackendOverride] = []
    /// Lines written by a newer release that this one cannot parse; they are preserved when the file is saved.
    var unknownLines: [[UInt8]] = []

    init(_ overrides: [BackendOverride] = [], unknownLines: [[UInt8]] = []) {
        self.overrides = overrides
        self.unknownLines = unknownLines
    }

    /// Parses the contents of a file that stores backend overrides of the given kind.
    init(_ bytes: [UInt8], _ kind: BackendOverride.Kind) throws(ParseError) {
        let lines = bytes.split(separator: UInt8(ascii: "\n"), omittingEmptySubsequences: false)
        // The last line ends with a line feed too, so the last element is empty.
        guard lines.count >= 3, lines[lines.count - 1].isEmpty else { throw .damaged }
        let last = lines.count - 2
        let body = Array(bytes[..<lines[last].startIndex])
        guard Array(lines[last]) == Array("end \(last - 1) \(Self.checksum(body))".utf8) else { throw .damaged }
        guard Array(lines[0]) == Array(Self.headerLine(kind).utf8) else { throw .newerFormat }
        for line in lines[1..<last] {
            if let backendOverride = Self.parseOverride(line, kind) {
                self.overrides.append(backendOverride)
            } else {
                self.unknownLines.append(Array(line))
            }
        }
    }

    /// Serializes the file.
    ///
    /// All overrides must be of the given kind.
    func serialized(as kind: BackendOverride.Kind) -> [UInt8] {
        var text = Array("\(Self.headerLine(kind))\n".utf8)
        for backendOverride in self.overrides {
            let (subject, code) = (backendOverride.subject, backendOverride.wireValue)
            let fields = [
                kind.operationNamesByCode[Int(code.opcode)], code.number.map { String($0) } ?? Self.nilPlaceholder,
                "\(backendOverride.time.milliseconds).\(backendOverride.time.counter)",
                backendOverride.expiry.map { String($0) } ?? Self.nilPlaceholder,
                PercentEncoding.encode(backendOverride.originNodeName), PercentEncoding.encode(subject.pool),
                PercentEncoding.encode(subject.backend),
            ]
            text += Array(fields.joined(separator: " ").utf8) + [UInt8(ascii: "\n")]
        }
        for line in self.unknownLines { text += line + [UInt8(ascii: "\n")] }
        let count = self.overrides.count + self.unknownLines.count
        return text + Array("end \(count) \(Self.checksum(text))\n".utf8)
    }

    private static func headerLine(_ kind: BackendOverride.Kind) -> String { "apus \(kind.rawValue) 1" }

    private static func parseOverride(_ line: ArraySlice<UInt8>, _ kind: BackendOverride.Kind) -> BackendOverride? {
        let fields = line.split(separator: UInt8(ascii: " "), omittingEmptySubsequences: false)
            .map { String(decoding: $0, as: UTF8.self) }
        guard fields.count == 7, let choice = kind.operationNamesByCode.firstIndex(of: fields[0]),
            let number = Self.parseOptionalNumber(fields[1], UInt32.self), let time = Self.parseTime(fields[2]),
            let expiry = Self.parseOptionalNumber(fields[3], UInt64.self),
            let origin = PercentEncoding.decode(fields[4]),
            let pool = PercentEncoding.decode(fields[5]), let backend = PercentEncoding.decode(fields[6])
        else { return nil }
        let code = BackendOverride.WireValue(opcode: UInt8(choice), number: number)
        return BackendOverride(
            kind,
            code,
            pool: pool,
            backend: backend,
            time: time,
            originNodeName: origin,
            expiry: expiry
        )
    }

    /// Parses a number, or `-` as nil.
    ///
    /// The outer optional is nil if the text is invalid.
    private static func parseOptionalNumber<Value: FixedWidthInteger>(_ text: String, _: Value.Type) -> Value?? {
        if text == Self.nilPlaceholder { return .some(nil) }
        guard let value = Value(text) else { return nil }
        return .some(value)
    }

    private static func parseTime(_ text: String) -> HybridTime? {
        let parts = text.split(separator: ".", omittingEmptySubsequences: false)
        guard parts.count == 2, let milliseconds = UInt64(parts[0]), let counter = UInt32(parts[1]) else { return nil }
        return HybridTime(milliseconds: milliseconds, counter: counter)
    }

    /// FNV-1a with 64 bits: detects accidental damage, not manipulation.
    private static func checksum(_ bytes: [UInt8]) -> String {
        var hash: UInt64 = 0xCBF2_9CE4_8422_2325
        for byte in bytes { hash = (hash ^ UInt64(byte)) &* 0x0000_0100_0000_01B3 }
        return String(hash, radix: 16)
    }
}

extension BackendOverride.Kind {
    /// The operation names written to the override file, such as `weight` and `drain`, indexed by operation code.
    fileprivate var operationNamesByCode: [String] { self == .override ? ["weight", "drain"] : ["add", "remove"] }
}
