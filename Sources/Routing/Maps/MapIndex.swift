import ApusConfiguration
import Base
import HTTPWire

/// The lookup structure for one table of a map.
///
/// A lookup costs one hash, or one per distinct prefix length, regardless of the entry count. Only regexes are tried
/// sequentially.
struct MapIndex: Sendable {
    private enum Storage: Sendable {
        case exact(ByteStringTable)
        case hosts(exact: ByteStringTable, wildcards: ByteStringTable)
        case networks(NetworkTable)
        /// A prefix table with its distinct key lengths, longest first.
        case prefixes(ByteStringTable, lengths: [Int])
        case regexes([(expression: RegularExpression, value: Int)])
    }

    enum LookupResult {
        case none
        /// A value and, for a regex entry, its capture ranges in the key.
        case value(MapValue, groups: [Range<Int>])
        /// The lookup exceeded the budget.
        case overBudget
    }

    private let storage: Storage
    /// The deduplicated values.
    ///
    /// Large tables usually have few distinct ones.
    private let values: [MapValue]
    private let ignoresCase: Bool

    /// Indexes the entries.
    ///
    /// For duplicate keys, the first wins.
    init(_ entries: [MapEntry], _ kind: ValueMap.Kind, ignoresCase: Bool) throws(MapError) {
        var numbers: [HashableBytes: Int] = [:]
        var values: [MapValue] = []
        func number(of value: ArraySlice<UInt8>) -> Int {
            let text = HashableBytes(bytes: value)
            if let number = numbers[text] { return number }
            numbers[text] = values.count
            values.append(MapValue(value))
            return values.count - 1
        }
        func table(_ entries: some Sequence<MapEntry>, _ key: (MapEntry) -> [UInt8]) -> ByteStringTable {
            ByteStringTable(entries.map { (key($0), number(of: $0.value)) })
        }
        let key = { (entry: MapEntry) in ignoresCase ? entry.key.map(\.lowercase) : Array(entry.key) }
        switch kind {
        case .exact: self.storage = .exact(table(entries, key))
        case .prefix:
            let lengths = Set(entries.map(\.key.count)).sorted(by: >)
            self.storage = .prefixes(table(entries, key), lengths: lengths)
        case .hosts:
            for entry in entries { try Self.checkHost(entry) }
            let dot = UInt8(ascii: ".")
            // `.example.com` matches the domain and all its subdomains.
            let names = entries.lazy.filter { $0.key.first != UInt8(ascii: "*") }
            let wildcards = entries.lazy.filter { $0.key.first == UInt8(ascii: "*") || $0.key.first == dot }
            self.storage = .hosts(
                exact: table(names) { ($0.key.first == dot ? $0.key.dropFirst() : $0.key).map(\.lowercase) },
                wildcards: table(wildcards) { $0.key.drop { $0 != dot }.dropFirst().map(\.lowercase) }
            )
        case .networks:
            var networks = NetworkTable()
            for entry in entries { try networks.add(entry, value: number(of: entry.value)) }
            networks.prepareForLookups()
            self.storage = .networks(networks)
        case .regex:
            var regexes: [(RegularExpression, Int)] = []
            for entry in entries { regexes.append((try Self.compileRegex(entry), number(of: entry.value))) }
            self.storage = .regexes(regexes)
        }
        self.values = values
        self.ignoresCase = ignoresCase
    }

    private static func compileRegex(_ entry: MapEntry) throws(MapError) -> RegularExpression {
        do {
            return try RegularExpression(String(decoding: entry.key, as: UTF8.self), isUnanchored: true)
        } catch {
            throw MapError("is not a valid regex (PCRE2): \(error); correct the pattern", in: entry)
        }
    }

    private static func checkHost(_ entry: MapEntry) throws(MapError) {
        let name = entry.key.first == UInt8(ascii: "*") ? entry.key.dropFirst() : entry.key
        let isDotted = name.startIndex == entry.key.startIndex || name.first == UInt8(ascii: ".")
        guard isDotted, !name.contains(where: { $0 == UInt8(ascii: "*") || $0 == UInt8(ascii: "/") }) else {
            throw MapError("is not a valid host; use a name such as shop.example.com or *.example.com", in: entry)
        }
    }

    func find(_ key: UnsafeRawBufferPointer, _ budget: MatchBudget) -> LookupResult {
        guard budget.allows(stepsSinceClockCheck: 1 + key.count / 16) else { return .overBudget }
        switch self.storage {
        case .exact(let table):
            return self.lookupResult(
                self.ignoresCase ? key.withLowercase { table.value(of: $0) } : table.value(of: key)
            )
        case .hosts(let exact, let wildcards):
            return self.lookupResult(key.withLowercase { Self.lookUpHost($0, exact, wildcards) })
        case .networks(let networks):
            return self.lookupResult(IPAddress(text: key).flatMap { networks.value(of: $0) })
        case .prefixes(let table, let lengths):
            let find = { (key: UnsafeRawBufferPointer) in Self.lookUpLongestPrefix(key, table, lengths, budget) }
            let value = self.ignoresCase ? key.withLowercase(find) : find(key)
            return budget.isExhausted ? .overBudget : self.lookupResult(value)
        case .regexes(let regexes):
            for (regex, value) in regexes {
                guard let isMatch = regex.matches(key, within: budget) else { return .overBudget }
                guard isMatch else { continue }
                guard case .template(let template) = self.values[value], template.usesCaptures else {
                    return self.lookupResult(value)
                }
                return .value(self.values[value], groups: regex.captureRanges(Array(key)))
            }
            return .none
        }
    }

    private func lookupResult(_ value: Int?) -> LookupResult {
        value.map { .value(self.values[$0], groups: []) } ?? .none
    }

    private static func lookUpHost(
        _ name: UnsafeRawBufferPointer,
        _ exact: ByteStringTable,
        _ wildcards: ByteStringTable
    )
        -> Int?
    {
        let dot = UInt8(ascii: ".")
        // Strip the trailing dot of a fully qualified name.
        let name = name.last == dot ? UnsafeRawBufferPointer(rebasing: name.dropLast()) : name
        if let value = exact.value(of: name) { return value }
        guard !wildcards.isEmpty else { return nil }
        // Check only the last 254 bytes, since no host name in the map is longer (RFC 1035 section 2.3.4).
        for index in name.indices.suffix(254) where name[index] == dot && index > 0 {
            if let value = wildcards.value(of: UnsafeRawBufferPointer(rebasing: name[(index + 1)...])) { return value }
        }
        return nil
    }

    private static func lookUpLongestPrefix(
        _ key: UnsafeRawBufferPointer,
        _ table: ByteStringTable,
        _ lengths: [Int],
        _ budget: MatchBudget
    ) -> Int? {
        for length in lengths where length <= key.count {
            guard budget.allows(stepsSinceClockCheck: 1 + length / 16) else { return nil }
            if let value = table.value(of: UnsafeRawBufferPointer(rebasing: key[..<length])) { return value }
        }
        return nil
    }
}

/// Bytes that are hashed in one call; an array would hash each byte separately.
private struct HashableBytes: Hashable {
    let bytes: ArraySlice<UInt8>

    func hash(into hasher: inout Hasher) { self.bytes.withUnsafeBytes { hasher.combine(bytes: $0) } }
}

/// Maps IP networks to values by longest-prefix match.
struct NetworkTable: Sendable {
    private var values: [IPNetwork: Int] = [:]
    /// The distinct prefix lengths in IPv6 form, longest first.
    private var prefixLengths: [Int] = []

    /// Adds an entry.
    ///
    /// For duplicate networks, the first wins.
    mutating func add(_ entry: MapEntry, value: Int) throws(MapError) {
        let slash = entry.key.firstIndex(of: UInt8(ascii: "/")) ?? entry.key.endIndex
        let address = entry.key[..<slash].withUnsafeBytes { IPAddress(text: $0) }
        let digits = entry.key[slash...].dropFirst()
        let bits = address?.isIPv4 == true ? 32 : 128
        let prefix = slash == entry.key.endIndex ? bits : Int(String(decoding: digits, as: UTF8.self))
        guard let address, let prefix, (0...bits).contains(prefix) else {
            throw MapError("is not a valid network; use an IP address or a CIDR such as 10.0.0.0/8", in: entry)
        }
        let network = IPNetwork(address, prefix: prefix)
        if self.values[network] == nil { self.values[network] = value }
    }

    /// Prepares for lookups.
    ///
    /// Call after adding all entries.
    mutating func prepareForLookups() { self.prefixLengths = Set(self.values.keys.map(\.prefix)).sorted(by: >) }

    /// The value of the most specific network that contains the address, if any.
    func value(of address: IPAddress) -> Int? {
        // IPv6 networks never contain an IPv4 address.
        let first = address.isIPv4 ? 96 : 0
        for prefix in self.prefixLengths where prefix >= first {
            if let value = self.values[IPNetwork(address, prefix: prefix - first)] { return value }
        }
        return nil
    }
}

extension UInt8 {
    /// The ASCII lowercase form of the byte.
    var lowercase: UInt8 { (UInt8(ascii: "A")...UInt8(ascii: "Z")).contains(self) ? self | 0x20 : self }
}

extension UnsafeRawBufferPointer {
    /// Calls `body` with a lowercased copy.
    fileprivate func withLowercase<Result>(_ body: (UnsafeRawBufferPointer) -> Result) -> Result {
        withUnsafeTemporaryAllocation(byteCount: self.count, alignment: 1) { lowered in
            for index in self.indices { lowered[index] = self[index].lowercase }
            return body(UnsafeRawBufferPointer(lowered))
        }
    }
}
