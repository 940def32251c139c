/// A parser to fuzz, with valid inputs to start from.
///
/// Any input may be rejected. A trap, a memory error, or exceeding the time or memory limit is a finding.
struct FuzzTarget: Sendable, CustomStringConvertible {
    let name: String
    let seeds: @Sendable () throws -> [[UInt8]]
    /// Parses one input, and returns whether the parser accepted it.
    let parse: @Sendable ([UInt8]) -> Bool

    var description: String { name }

    static let all: [FuzzTarget] = [
        http, proxyProtocol, clientHello, gossip, storedFiles, json, der, regex, labels, annotations, importers,
        fastCGI,
    ]

    static func utf8(_ strings: [String]) -> [[UInt8]] { strings.map { Array($0.utf8) } }

    static func hex(_ digits: some StringProtocol) -> [UInt8] {
        let values = digits.compactMap(\.hexDigitValue)
        return stride(from: 0, to: values.count, by: 2).map { UInt8(values[$0] << 4 | values[$0 + 1]) }
    }

}
