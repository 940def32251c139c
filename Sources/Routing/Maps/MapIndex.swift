import ApusConfiguration
import Base
import HTTPWire

/// The entries of one table of a map, in the form that keys are looked up in.
///
/// However many entries there are, a look-up costs one hash, or one for each length of prefixes or networks; only expressions are
/// tried one by one.
struct MapIndex: Sendable {
    private enum Form: Sendable {
        case exact(ByteTable)
        case hosts(exact: ByteTable, wildcards: ByteTable)
        case networks(NetworkTable)
        /// The lengths that prefixes have, the longest first.
        case prefixes(ByteTable, lengths: [Int])
        case expressions([(expression: RegularExpression, value: Int)])
    }

    /// What a table has for a key.
    enum Finding {
        case none
        /// A value, and what the expression's groups matched of the key where there is one.
        case value(MapValue, groups: [Range<Int>])
        /// It would cost too much to tell.
        case unclear
    }

    private let form: Form
    /// Each different value once, since a long table mostly has few.
    private let values: [MapValue]
    private let ignoresCase: Bool

    /// The entries in their order; of two with one key the first counts.
    init(_ entries: [MapEntry], _ kind: ValueMap.Kind, ignoresCase: Bool) throws(MapFault) {
        var numbers: [ValueText: Int] = [:]
        var values: [MapValue] = []
        func number(of value: ArraySlice<UInt8>) -> Int {
            let text = ValueText(bytes: value)
            if let number = numbers[text] { return number }
            numbers[text] = values.count
            values.append(MapValue(value))
            return values.count - 1
        }
        func table(_ entries: some Sequence<MapEntry>, _ key: (MapEntry) -> [UInt8]) -> ByteTable {
            ByteTable(entries.map { (key($0), number(of: $0.value)) })
        }
        let key = { (entry: MapEntry) in ignoresCase ? entry.key.map(\.lowercase) : Array(entry.key) }
        switch kind {
        case .exact: self.form = .exact(table(entries, key))
        case .prefix:
            let lengths = Set(entries.map(\.key.count)).sorted(by: >)
            self.form = .prefixes(table(entries, key), lengths: lengths)
        case .hosts:
            for entry in entries { try Self.checkHost(entry) }
            let dot = UInt8(ascii: ".")
            // `.example.com` stands for the name and all below it.
            let names = entries.lazy.filter { $0.key.first != UInt8(ascii: "*") }
            let wildcards = entries.lazy.filter { $0.key.first == UInt8(ascii: "*") || $0.key.first == dot }
            self.form = .hosts(
                exact: table(names) { ($0.key.first == dot ? $0.key.dropFirst() : $0.key).map(\.lowercase) },
                wildcards: table(wildcards) { $0.key.drop { $0 != dot }.dropFirst().map(\.lowercase) }
            )
        case .networks:
            var networks = NetworkTable()
            for entry in entries { try networks.add(entry, value: number(of: entry.value)) }
            networks.finish()
            self.form = .networks(networks)
        case .regex:
            var expressions: [(RegularExpression, Int)] = []
            for entry in entries { expressions.append((try Self.expression(entry), number(of: entry.value))) }
            self.form = .expressions(expressions)
        }
        self.values = values
        self.ignoresCase = ignoresCase
    }

    private static func expression(_ entry: MapEntry) throws(MapFault) -> RegularExpression {
        do {
            return try RegularExpression(String(decoding: entry.key, as: UTF8.self), searches: true)
        } catch {
            throw MapFault("is no regular expression (PCRE2): \(error); correct it", in: entry)
        }
    }

    private static func checkHost(_ entry: MapEntry) throws(MapFault) {
        let name = entry.key.first == UInt8(ascii: "*") ? entry.key.dropFirst() : entry.key
        let isDotted = name.startIndex == entry.key.startIndex || name.first == UInt8(ascii: ".")
        guard isDotted, !name.contains(where: { $0 == UInt8(ascii: "*") || $0 == UInt8(ascii: "/") }) else {
            throw MapFault("is no host; write a name such as shop.example.com or *.example.com", in: entry)
        }
    }

    func find(_ key: UnsafeRawBufferPointer, _ budget: ScanBudget) -> Finding {
        guard budget.allows(steps: 1 + key.count / 16) else { return .unclear }
        switch self.form {
        case .exact(let table):
            return self.finding(self.ignoresCase ? key.withLowercase { table.value(of: $0) } : table.value(of: key))
        case .hosts(let exact, let wildcards):
            return self.finding(key.withLowercase { Self.host($0, exact, wildcards) })
        case .networks(let networks):
            return self.finding(IPAddress(text: key).flatMap { networks.value(of: $0) })
        case .prefixes(let table, let lengths):
            let find = { (key: UnsafeRawBufferPointer) in Self.prefix(key, table, lengths, budget) }
            let value = self.ignoresCase ? key.withLowercase(find) : find(key)
            return budget.isSpent ? .unclear : self.finding(value)
        case .expressions(let expressions):
            for (expression, value) in expressions {
                guard let isMatch = expression.matches(key, within: budget) else { return .unclear }
                guard isMatch else { continue }
                guard case .template(let template) = self.values[value], template.hasGroups else {
                    return self.finding(value)
                }
                return .value(self.values[value], groups: expression.groups(Array(key)))
            }
            return .none
        }
    }

    private func finding(_ value: Int?) -> Finding {
        value.map { .value(self.values[$0], groups: []) } ?? .none
    }

    private static func host(_ name: UnsafeRawBufferPointer, _ exact: ByteTable, _ wildcards: ByteTable) -> Int? {
        let dot = UInt8(ascii: ".")
        // `example.com.` is the same name, absolute.
        let name = name.last == dot ? UnsafeRawBufferPointer(rebasing: name.dropLast()) : name
        if let value = exact.value(of: name) { return value }
        guard !wildcards.isEmpty else { return nil }
        // No name in a table is longer (RFC 1035 section 2.3.4).
        for index in name.indices.suffix(254) where name[index] == dot && index > 0 {
            if let value = wildcards.value(of: UnsafeRawBufferPointer(rebasing: name[(index + 1)...])) { return value }
        }
        return nil
    }

    private static func prefix(
        _ key: UnsafeRawBufferPointer,
        _ table: ByteTable,
        _ lengths: [Int],
        _ budget: ScanBudget
    ) -> Int? {
        for length in lengths where length <= key.count {
            guard budget.allows(steps: 1 + length / 16) else { return nil }
            if let value = table.value(of: UnsafeRawBufferPointer(rebasing: key[..<length])) { return value }
        }
        return nil
    }
}

/// The text of a value, which is hashed as a whole; an array hashes each byte by itself.
private struct ValueText: Hashable {
    let bytes: ArraySlice<UInt8>

    func hash(into hasher: inout Hasher) { self.bytes.withUnsafeBytes { hasher.combine(bytes: $0) } }
}

/// Values by network; of those that have an address, the smallest counts.
struct NetworkTable: Sendable {
    private var values: [IPNetwork: Int] = [:]
    /// How many bits the networks compare, counted in the IPv6 form, the most first.
    private var prefixes: [Int] = []

    /// Adds an entry; of two with one network the first counts.
    mutating func add(_ entry: MapEntry, value: Int) throws(MapFault) {
        let slash = entry.key.firstIndex(of: UInt8(ascii: "/")) ?? entry.key.endIndex
        let address = entry.key[..<slash].withUnsafeBytes { IPAddress(text: $0) }
        let digits = entry.key[slash...].dropFirst()
        let bits = address?.isIPv4 == true ? 32 : 128
        let prefix = slash == entry.key.endIndex ? bits : Int(String(decoding: digits, as: UTF8.self))
        guard let address, let prefix, (0...bits).contains(prefix) else {
            throw MapFault("is no network; write one such as 10.0.0.0/8 or 2001:db8::/32, or an address", in: entry)
        }
        let network = IPNetwork(address, prefix: prefix)
        if self.values[network] == nil { self.values[network] = value }
    }

    /// Called when all are there.
    mutating func finish() { self.prefixes = Set(self.values.keys.map(\.prefix)).sorted(by: >) }

    /// The value of an address; nil where no network has it.
    func value(of address: IPAddress) -> Int? {
        // An IPv4 address lies in no network of IPv6.
        let first = address.isIPv4 ? 96 : 0
        for prefix in self.prefixes where prefix >= first {
            if let value = self.values[IPNetwork(address, prefix: prefix - first)] { return value }
        }
        return nil
    }
}

extension UInt8 {
    /// The small letter of an ASCII capital; anything else as it is.
    var lowercase: UInt8 { (UInt8(ascii: "A")...UInt8(ascii: "Z")).contains(self) ? self | 0x20 : self }
}

extension UnsafeRawBufferPointer {
    /// Calls a closure with the text in small letters.
    fileprivate func withLowercase<Result>(_ body: (UnsafeRawBufferPointer) -> Result) -> Result {
        withUnsafeTemporaryAllocation(byteCount: self.count, alignment: 1) { small in
            for index in self.indices { small[index] = self[index].lowercase }
            return body(UnsafeRawBufferPointer(small))
        }
    }
}
