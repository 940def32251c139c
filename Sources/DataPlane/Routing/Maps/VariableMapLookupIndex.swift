import ApusConfiguration
import Base
import HTTPWire

/// The lookup structure for one table of a map.
///
/// A lookup costs one hash, or one per distinct prefix length, regardless of the entry count. Only regexes are tried
/// sequentially.
struct VariableMapLookupIndex: Sendable {
    private enum Storage: Sendable {
        case exact(ByteStringTable)
        case hosts(exact: ByteStringTable, wildcards: ByteStringTable)
        case networks(CIDRLookupTable)
        /// A prefix table with its distinct key lengths, longest first.
        case prefixes(ByteStringTable, lengths: [Int])
        case regexes([(expression: RegularExpression, value: Int)])
    }

    enum LookupResult {
        case none
        /// The matching entry's value and, for a regex entry, the ranges of its captures in the lookup key.
        case value(VariableMapValue, groups: [Range<Int>])
        /// The map lookup exceeded the request's CPU budget.
        case overBudget
    }

    private let storage: Storage
    private let values: InternedVariableMapValues
    private let ignoresCase: Bool

    /// Indexes the entries.
    ///
    /// For duplicate keys, the first wins.
    init(_ entries: some Collection<VariableMapEntry>, _ kind: VariableMapDefinition.Kind, ignoresCase: Bool)
        throws(VariableMapLoadError)
    {
        var values = InternedVariableMapValues()
        var table = ByteStringTable()
        switch kind {
        case .exact:
            for entry in entries {
                table.insertIfAbsent(values.intern(entry.value), forKey: entry.key, lowercasingKey: ignoresCase)
            }
            self.storage = .exact(table)
        case .prefix:
            for entry in entries {
                table.insertIfAbsent(values.intern(entry.value), forKey: entry.key, lowercasingKey: ignoresCase)
            }
            self.storage = .prefixes(table, lengths: Set(entries.map { $0.key.count }).sorted(by: >))
        case .hosts:
            var wildcards = ByteStringTable()
            for entry in entries {
                try Self.validateHostKey(entry)
                let value = values.intern(entry.value)
                switch entry.key.first {
                case UInt8(ascii: "*"):
                    wildcards.insertIfAbsent(value, forKey: entry.key.dropFirst(2), lowercasingKey: true)
                case UInt8(ascii: "."):
                    // `.example.com` matches the domain and all its subdomains.
                    table.insertIfAbsent(value, forKey: entry.key.dropFirst(), lowercasingKey: true)
                    wildcards.insertIfAbsent(value, forKey: entry.key.dropFirst(), lowercasingKey: true)
                default: table.insertIfAbsent(value, forKey: entry.key, lowercasingKey: true)
                }
            }
            self.storage = .hosts(exact: table, wildcards: wildcards)
        case .networks:
            var networks = CIDRLookupTable()
            for entry in entries { try networks.add(entry, valueIndex: values.intern(entry.value)) }
            networks.prepareForLookups()
            self.storage = .networks(networks)
        case .regex:
            var regexes: [(RegularExpression, Int)] = []
            for entry in entries { regexes.append((try Self.compileRegex(entry), values.intern(entry.value))) }
            self.storage = .regexes(regexes)
        }
        self.values = values
        self.ignoresCase = ignoresCase
    }

    private static func compileRegex(_ entry: VariableMapEntry) throws(VariableMapLoadError) -> RegularExpression {
        do {
            return try RegularExpression(String(decoding: entry.key, as: UTF8.self), isUnanchored: true)
        } catch {
            throw VariableMapLoadError("is not a valid regex (PCRE2): \(error); correct the pattern", in: entry)
        }
    }

    private static func validateHostKey(_ entry: VariableMapEntry) throws(VariableMapLoadError) {
        let name = entry.key.first == UInt8(ascii: "*") ? entry.key.dropFirst() : entry.key
        let isDotted = name.startIndex == entry.key.startIndex || name.first == UInt8(ascii: ".")
        guard isDotted, !name.contains(where: { $0 == UInt8(ascii: "*") || $0 == UInt8(ascii: "/") }) else {
            throw VariableMapLoadError(
                "is not a valid host; use a name such as shop.example.com or *.example.com",
                in: entry
            )
        }
    }

    func find(_ key: UnsafeRawBufferPointer, _ budget: RuleMatchingCPUBudget) -> LookupResult {
        guard budget.tryChargeSteps(1 + key.count / 16) else { return .overBudget }
        switch self.storage {
        case .exact(let table):
            return self.lookupResult(
                forValueAt: self.ignoresCase ? key.withLowercase { table.value(of: $0) } : table.value(of: key)
            )
        case .hosts(let exact, let wildcards):
            return self.lookupResult(
                forValueAt: key.withLowercase { Self.lookUpHost($0, exactHosts: exact, wildcardSuffixes: wildcards) }
            )
        case .networks(let networks):
            return self.lookupResult(forValueAt: IPAddress(text: key).flatMap { networks.valueIndex(for: $0) })
        case .prefixes(let table, let lengths):
            let find = { (key: UnsafeRawBufferPointer) in
                Self.lookUpLongestPrefix(of: key, in: table, prefixLengths: lengths, budget)
            }
            let value = self.ignoresCase ? key.withLowercase(find) : find(key)
            return budget.isExhausted ? .overBudget : self.lookupResult(forValueAt: value)
        case .regexes(let regexes):
            for (regex, value) in regexes {
                guard let isMatch = regex.matches(key, within: budget) else { return .overBudget }
                guard isMatch else { continue }
                guard case .template(let template) = self.values[value], template.usesCaptures else {
                    return self.lookupResult(forValueAt: value)
                }
                guard let groups = regex.captureRanges(Array(key), within: budget) else { return .overBudget }
                return .value(self.values[value], groups: groups)
            }
            return .none
        }
    }

    private func lookupResult(forValueAt valueIndex: Int?) -> LookupResult {
        valueIndex.map { .value(self.values[$0], groups: []) } ?? .none
    }

    private static func lookUpHost(
        _ name: UnsafeRawBufferPointer,
        exactHosts: ByteStringTable,
        wildcardSuffixes: ByteStringTable
    )
        -> Int?
    {
        let dot = UInt8(ascii: ".")
        // Strip the trailing dot of a fully qualified name.
        let name = name.last == dot ? UnsafeRawBufferPointer(rebasing: name.dropLast()) : name
        if let value = exactHosts.value(of: name) { return value }
        guard !wildcardSuffixes.isEmpty else { return nil }
        // Check only the last 254 bytes, since no host name in the map is longer (RFC 1035 section 2.3.4).
        for index in name.indices.suffix(254) where name[index] == dot && index > 0 {
            if let value = wildcardSuffixes.value(of: UnsafeRawBufferPointer(rebasing: name[(index + 1)...])) {
                return value
            }
        }
        return nil
    }

    private static func lookUpLongestPrefix(
        of key: UnsafeRawBufferPointer,
        in table: ByteStringTable,
        prefixLengths: [Int],
        _ budget: RuleMatchingCPUBudget
    ) -> Int? {
        for length in prefixLengths where length <= key.count {
            guard budget.tryChargeSteps(1 + length / 16) else { return nil }
            if let value = table.value(of: UnsafeRawBufferPointer(rebasing: key[..<length])) { return value }
        }
        return nil
    }
}

extension ByteStringTable {
    fileprivate mutating func insertIfAbsent(_ value: Int, forKey key: ArraySlice<UInt8>, lowercasingKey: Bool) {
        key.withUnsafeBytes { key in
            _ =
                lowercasingKey
                ? key.withLowercase { self.insertIfAbsent(value, forKey: $0) } : self.insertIfAbsent(value, forKey: key)
        }
    }
}

/// Maps IP networks to values by longest-prefix match.
struct CIDRLookupTable: Sendable {
    private var valueIndicesByNetwork: [IPNetwork: Int] = [:]
    /// The distinct network prefix lengths in bits, longest first; IPv4 networks count as IPv4-mapped IPv6 networks.
    private var prefixLengths: [Int] = []

    /// Adds an entry.
    ///
    /// For duplicate networks, the first wins.
    mutating func add(_ entry: VariableMapEntry, valueIndex: Int) throws(VariableMapLoadError) {
        let slash = entry.key.firstIndex(of: UInt8(ascii: "/")) ?? entry.key.endIndex
        let address = entry.key[..<slash].withUnsafeBytes { IPAddress(text: $0) }
        let digits = entry.key[slash...].dropFirst()
        let bits = address?.isIPv4 == true ? 32 : 128
        let prefix = slash == entry.key.endIndex ? bits : Int(String(decoding: digits, as: UTF8.self))
        guard let address, let prefix, (0...bits).contains(prefix) else {
            throw VariableMapLoadError(
                "is not a valid network; use an IP address or a CIDR such as 10.0.0.0/8",
                in: entry
            )
        }
        let network = IPNetwork(address, prefixLength: prefix)
        if self.valueIndicesByNetwork[network] == nil { self.valueIndicesByNetwork[network] = valueIndex }
    }

    /// Prepares for lookups.
    ///
    /// Call after adding all entries.
    mutating func prepareForLookups() {
        self.prefixLengths = Set(self.valueIndicesByNetwork.keys.map(\.prefixLength)).sorted(by: >)
    }

    /// The value of the most specific network that contains the address, if any.
    func valueIndex(for address: IPAddress) -> Int? {
        // For an IPv4 address, skip prefixes shorter than the IPv4-mapped /96, since those are IPv6 networks.
        let first = address.isIPv4 ? 96 : 0
        for prefix in self.prefixLengths where prefix >= first {
            if let value = self.valueIndicesByNetwork[IPNetwork(address, prefixLength: prefix - first)] { return value }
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
