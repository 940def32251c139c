import Base
import Gossip

/// The contents of an override file: a heading, one line per override and a checksum line.
///
/// Each line has the operation, value (`-` if cleared), time, expiry (`-` for none), origin node, pool and backend.
/// Fields are separated by spaces, and names are percent-encoded:
///
///     apus overrides 1
///     drain 1 1764057600000.0 - lb-1 api 10.0.1.10:8000
///     target drain 1764057600000.0 api 10.0.1.10:8000 api first 10.0.1.10:8000 []
///     end 2 9ae16a3b2f90404f
///
/// A `target` line repeats its override's operation, time, pool and backend, since a release that only preserves the
/// line may replace the override. The fields of ``BackendOverride/Target`` follow.
struct BackendOverrideFileContents: Equatable, Sendable {
    /// The maximum file size in bytes, more than any cluster needs.
    static let maxFileBytes = 32 << 20
    private static let nilPlaceholder = "-"

    var overrides: [BackendOverride] = []
    /// Lines written by a newer release that this one cannot parse; they are preserved when the file is saved.
    var unknownLines: [[UInt8]] = []

    init(_ overrides: [BackendOverride] = [], unknownLines: [[UInt8]] = []) {
        self.overrides = overrides
        self.unknownLines = unknownLines
    }

    /// Parses the contents of a file that stores backend overrides of the given kind.
    init(_ bytes: [UInt8], _ kind: BackendOverride.Kind) throws(StateFile.FormatError) {
        var targetsByPrefix: [String: [BackendOverride.Target]] = [:]
        for line in try Self.framing(kind).decode(bytes) {
            let fields: [String] = line.split(separator: UInt8(ascii: " "), omittingEmptySubsequences: false)
                .map { String(decoding: $0, as: UTF8.self) }
            if let backendOverride = Self.parseOverride(fields, kind) {
                self.overrides.append(backendOverride)
            } else if let (prefix, target) = Self.parseTarget(fields) {
                targetsByPrefix[prefix, default: []].append(target)
            } else {
                self.unknownLines.append(Array(line))
            }
        }

        guard !targetsByPrefix.isEmpty else { return }
        for index in self.overrides.indices {
            self.overrides[index].targets = targetsByPrefix[Self.targetPrefix(of: self.overrides[index])] ?? []
        }
    }

    /// Serializes the file.
    ///
    /// All overrides must be of the given kind.
    func serialized(as kind: BackendOverride.Kind) -> [UInt8] {
        let lines: [[UInt8]] = self.overrides.map { backendOverride in
            let (subject, code) = (backendOverride.subject, backendOverride.wireValue)
            let fields = [
                kind.operationNamesByCode[Int(code.opcode)], code.number.map { String($0) } ?? Self.nilPlaceholder,
                "\(backendOverride.time.milliseconds).\(backendOverride.time.counter)",
                backendOverride.expiry.map { String($0) } ?? Self.nilPlaceholder,
                PercentEncoding.encode(backendOverride.originNodeName), PercentEncoding.encode(subject.pool),
                PercentEncoding.encode(subject.backend),
            ]
            return Array(fields.joined(separator: " ").utf8)
        }
        return Self.framing(kind).encode(lines + self.overrides.flatMap(Self.targetLines) + self.unknownLines)
    }

    private static func targetPrefix(of backendOverride: BackendOverride) -> String {
        let (subject, time): (BackendOverride.Subject, HybridTime) = (backendOverride.subject, backendOverride.time)
        let operation: String = backendOverride.kind.operationNamesByCode[Int(backendOverride.wireValue.opcode)]
        return "target \(operation) \(time.milliseconds).\(time.counter) "
            + "\(PercentEncoding.encode(subject.pool)) \(PercentEncoding.encode(subject.backend))"
    }

    private static func targetLines(of backendOverride: BackendOverride) -> [[UInt8]] {
        backendOverride.targets.map { target in
            let names: [String] = [target.pool, target.backend, target.address].map { PercentEncoding.encode($0) }
            let keys: String? = target.otherPools?.map { String($0.rawValue, radix: 16) }.joined(separator: ",")
            let otherPools: String = keys.map { "[\($0)]" } ?? Self.nilPlaceholder
            return Array("\(Self.targetPrefix(of: backendOverride)) \(names.joined(separator: " ")) \(otherPools)".utf8)
        }
    }

    private static func parseTarget(_ fields: [String]) -> (prefix: String, target: BackendOverride.Target)? {
        guard fields.count == 9, fields[0] == "target", let pool = PercentEncoding.decode(fields[5]),
            let backend = PercentEncoding.decode(fields[6]), let address = PercentEncoding.decode(fields[7])
        else { return nil }
        let keys: [PoolKey] = fields[8].dropFirst().dropLast().split(separator: ",").compactMap {
            UInt64($0, radix: 16).map { PoolKey(rawValue: $0) }
        }
        let otherPools: [PoolKey]? = fields[8] == Self.nilPlaceholder ? nil : keys
        return (
            fields.prefix(5).joined(separator: " "),
            BackendOverride.Target(pool: pool, backend: backend, address: address, otherPools: otherPools)
        )
    }

    private static func framing(_ kind: BackendOverride.Kind) -> LineFraming {
        LineFraming(header: "apus \(kind.rawValue) 1", checksum: Self.checksum)
    }

    private static func parseOverride(_ fields: [String], _ kind: BackendOverride.Kind) -> BackendOverride? {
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
