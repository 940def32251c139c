import Base
import FoundationEssentials
import HTTPWire

/// Parses a blocklist: addresses, networks and ranges by line, CrowdSec's CSV or JSON, or Spamhaus's JSON lines.
struct BlocklistParser {
    private typealias Range = BlocklistSnapshot.Range
    private static let maxWarnings = 10

    private(set) var ranges: [BlocklistSnapshot.Range] = []
    /// Warnings about blocklist entries that were ignored or only partly applied.
    private(set) var warnings: [String] = []
    private var warningCount = 0
    /// The number of the current line, or nil in a JSON document.
    private var lineNumber: Int?

    init(_ file: TextFile) throws(IPBlocklist.LoadError) {
        if !self.addJSON(file.bytes[...]) { try self.addLines(file) }
        if self.warningCount > Self.maxWarnings {
            self.warnings.append("\(self.warningCount - Self.maxWarnings) more entries are ignored")
        }
    }

    private mutating func addLines(_ file: TextFile) throws(IPBlocklist.LoadError) {
        var invalidLines: [Int] = []
        for (index, line) in file.lines.enumerated() {
            self.lineNumber = index + 1
            if self.addJSON(line) || self.addLine(line) { continue }
            invalidLines.append(index + 1)
            self.warn("ignored; start the line with an IP address, network or range, or with # for a comment")
        }
        // Fail if most lines are invalid, so that a downloaded error page is not taken for an empty blocklist.
        if let line = invalidLines.first, invalidLines.count > self.ranges.count {
            throw IPBlocklist.LoadError(message: "line \(line) has no address; use one IP address or network per line")
        }
    }

    private mutating func warn(_ message: String) {
        self.warningCount += 1
        guard self.warningCount <= Self.maxWarnings else { return }
        self.warnings.append((self.lineNumber.map { "line \($0): " } ?? "") + message)
    }

    private mutating func add(_ range: Range) {
        if range.first <= (0, IPAddress(v4: 0).low), range.last >= (0, IPAddress(v4: .max).low) {
            self.warn("an entry that covers all IPv4 addresses is ignored; remove it")
        } else {
            self.ranges.append(range)
        }
    }

    /// Returns false if the bytes are not JSON in a known format.
    private mutating func addJSON(_ bytes: ArraySlice<UInt8>) -> Bool {
        guard let first = bytes.first(where: { $0 > 32 }), "[{n".utf8.contains(first), JSONLimits.isWithinLimits(bytes),
            let value = try? JSONDecoder().decode(
                JSONBlocklistAddresses?.self,
                from: Data(String(decoding: bytes, as: UTF8.self).utf8)
            ) ?? JSONBlocklistAddresses()
        else { return false }
        for text in value.addresses {
            if let range = Self.parseAddressRange(text.trimmed[...]) {
                self.add(range)
            } else {
                self.warn(
                    "'\(TextSanitizer.sanitize(text, maxBytes: 64))' is ignored; use an IP address, network or range"
                )
            }
        }
        return true
    }

    /// Returns false if the line is neither an entry nor a comment.
    private mutating func addLine(_ line: ArraySlice<UInt8>) -> Bool {
        let columns = line.prefix { $0 != UInt8(ascii: "#") }
            .split(separator: UInt8(ascii: ";"), maxSplits: 1, omittingEmptySubsequences: false)
        var words = Self.words(of: columns[0])[...]
        // CrowdSec's CSV has a header that starts with "id".
        guard let first = words.first, first != "id" else { return true }
        guard let range = Self.takeRange(from: &words) else { return self.addCrowdSecRow(words) }
        self.add(range)
        var (others, rest) = ([Range](), words)
        while let other = Self.takeRange(from: &rest) { others.append(other) }
        // Block the addresses after the first only if the line contains nothing else, since in free text one may be an
        // attack's victim. A word such as 0.0.0.255 is a wildcard mask, not an address.
        if rest.isEmpty, !words.contains(where: { $0.hasPrefix("0.") }) {
            for other in others { self.add(other) }
            words = []
        }
        let ignored = words + columns.dropFirst().flatMap { Self.words(of: $0).prefix(1) }
        let isShortRange = words.first?.hasPrefix("-") == true && Int(words.prefix(2).joined()) != nil
        if isShortRange || ignored.contains(where: Self.resemblesAddress) {
            self.warn("only the first entry on this line is used; write one IP address, network or range per line")
        }
        return true
    }

    private static func resemblesAddress(_ word: Substring) -> Bool {
        self.parseAddressRange(word) != nil || word.first?.isNumber == true && word.count(where: { $0 == "." }) >= 3
    }

    /// Adds a row with a column such as `Ip:192.0.2.1` or `Range:192.0.2.0/24`.
    private mutating func addCrowdSecRow(_ words: ArraySlice<Substring>) -> Bool {
        guard let column = words.first(where: { $0.hasPrefix("Ip:") || $0.hasPrefix("Range:") }),
            let range = Self.parseAddressRange(column.drop { $0 != ":" }.dropFirst())
        else { return false }
        if words.contains("ban") || !words.contains("captcha") { self.add(range) }
        return true
    }

    private static func words(of bytes: ArraySlice<UInt8>) -> [Substring] {
        String(decoding: bytes, as: UTF8.self).unicodeScalars.split(whereSeparator: self.isSeparator).map { word in
            // An en dash joins a range, as a hyphen does.
            word.contains("\u{2013}") ? Substring(word).replacing("\u{2013}", with: "-") : Substring(word)
        }
    }

    private static func isSeparator(_ scalar: Unicode.Scalar) -> Bool {
        guard scalar.isASCII else { return scalar.properties.isWhitespace || scalar == "\u{200B}" }
        return scalar <= " " || scalar == "," || scalar == "\""
    }

    /// Parses and removes the first address range in `words`.
    ///
    /// A range spans several words if it has a netmask or spaces around `-` or `/`.
    private static func takeRange(from words: inout ArraySlice<Substring>) -> Range? {
        guard let first = words.first else { return nil }
        var candidates = [(text: first, count: 1)]
        if let second = words.dropFirst().first {
            if second.hasPrefix("255.") {
                candidates.insert(("\(first)/\(second)", 2), at: 0)
            } else if ["-", "/"].contains(where: { first.hasSuffix($0) || second.hasPrefix($0) }) {
                let count = second == "-" || second == "/" ? 3 : 2
                candidates.insert((words.prefix(count).joined()[...], count), at: 0)
            }
        }
        for (text, count) in candidates {
            guard let range = self.parseAddressRange(text) else { continue }
            words = words.dropFirst(count)
            return range
        }
        return nil
    }

    /// Parses an address, a network with a prefix length or a netmask, or `FIRST-LAST`.
    private static func parseAddressRange(_ text: Substring) -> Range? {
        if let network = IPNetwork(text) { return Range(network) }
        guard let separator = text.firstIndex(where: { $0 == "-" || $0 == "/" }),
            let left = IPAddress(text[..<separator]), let right = IPAddress(text[separator...].dropFirst()),
            left.isIPv4 == right.isIPv4
        else { return nil }
        if text[separator] == "/" {
            let prefix = right.v4.nonzeroBitCount
            return right.isIPv4 && prefix + right.v4.trailingZeroBitCount == 32
                ? Range(IPNetwork(left, prefixLength: prefix)) : nil
        }
        var range = Range()
        (range.first, range.last) = ((left.high, left.low), (right.high, right.low))
        return range.first <= range.last ? range : nil
    }
}

/// The IP addresses in one JSON value of a Spamhaus or CrowdSec blocklist.
private struct JSONBlocklistAddresses: Decodable {
    var addresses: [String] = []

    private enum CodingKeys: String, CodingKey {
        case cidr, value, type, scope, simulated, decisions, new, message
    }

    init() {}

    init(from decoder: any Decoder) throws {
        if let all = try? decoder.singleValueContainer().decode([JSONBlocklistAddresses].self) {
            self.addresses = all.flatMap(\.addresses)
        } else if let text = try? decoder.singleValueContainer().decode(String.self) {
            self.addresses = [text]
        } else {
            let object = try decoder.container(keyedBy: CodingKeys.self)
            guard object.allKeys.contains(where: { $0 != .message }) else {
                throw DecodingError.dataCorrupted(.init(codingPath: [], debugDescription: "not a blocklist entry"))
            }
            for key in [CodingKeys.decisions, .new] {
                self.addresses += try object.decodeIfPresent(JSONBlocklistAddresses.self, forKey: key)?.addresses ?? []
            }
            // Skip CrowdSec entries that are not real bans, such as captcha challenges and those made in simulation mode.
            let isBan = try object.decodeIfPresent(String.self, forKey: .type).map { $0.lowercased() == "ban" } ?? true
            guard isBan, try object.decodeIfPresent(Bool.self, forKey: .simulated) != true else { return }
            if let network = try object.decodeIfPresent(String.self, forKey: .cidr) { self.addresses.append(network) }
            guard let value = try object.decodeIfPresent(String.self, forKey: .value) else { return }
            // A CrowdSec entry may target a user name that looks like an IP address. Unless its scope is `ip` or
            // `range`, prepend the scope so that the value does not parse as an address.
            let scope = (try? object.decode(String.self, forKey: .scope)) ?? "ip"
            self.addresses.append(["ip", "range"].contains(scope.lowercased()) ? value : "\(scope) \(value)")
        }
    }
}
