package import ApusConfiguration
package import Base
import FoundationEssentials
import HTTPWire
import Synchronization

/// The addresses of a list that others keep, as it was read last.
package final class AddressList: Sendable {
    /// Why a text is no list.
    package struct Fault: Error, Equatable {
        package var text: String
    }

    private typealias Number = (UInt64, UInt64)

    /// Ranges that do not overlap, in their order, and how many entries they were made of.
    private let contents = Mutex<(ranges: [(first: Number, last: Number)], count: Int)>(([], 0))

    package init() {}

    package var count: Int { self.contents.withLock { $0.count } }

    package func contains(_ address: IPAddress) -> Bool {
        let number: Number = (address.high, address.low)
        return self.contents.withLock { contents in
            let index = contents.ranges.partitionPoint { $0.last >= number }
            return index < contents.ranges.count && contents.ranges[index].first <= number
        }
    }

    /// Takes the entries of a text in the place of the present ones, which stay when it throws.
    package func read(_ bytes: [UInt8]) throws(Fault) {
        // A network that has all of IPv4, or all addresses, is a mistake in any list.
        let networks = try Self.networks(in: bytes).filter {
            !($0.address.high == 0 && $0.prefix <= 96 && $0.last.low >= IPAddress(v4: .max).low)
        }
        let all: [(first: Number, last: Number)] = networks.map {
            (($0.address.high, $0.address.low), ($0.last.high, $0.last.low))
        }
        var ranges: [(first: Number, last: Number)] = []
        for range in all.sorted(by: { $0.first < $1.first }) {
            if let last = ranges.last?.last, range.first <= last {
                if last < range.last { ranges[ranges.count - 1].last = range.last }
            } else {
                ranges.append(range)
            }
        }
        self.contents.withLock { [ranges] in $0 = (ranges, networks.count) }
    }

    /// Reads a file; blocks.
    package func read(file path: String) throws(Fault) {
        let bytes: [UInt8]
        do throws(FileFailure) {
            bytes = try NamedFile(path: path, sizeMax: BanList.sizeMax, isRegular: true).bytes
        } catch {
            throw Fault(text: "cannot be read: \(error.text)")
        }
        guard bytes.count <= BanList.sizeMax else {
            throw Fault(text: "is larger than \(BanList.sizeMax >> 20) MiB; split it")
        }
        try self.read(bytes)
    }

    package static func problems(ofFile path: String) -> [FileProblem] {
        do throws(Fault) {
            try AddressList().read(file: path)
            return []
        } catch {
            return [FileProblem("\(path): \(error.text)")]
        }
    }

    // MARK: Formats

    /// Reads lines that begin with an address, CrowdSec's CSV and JSON, and Spamhaus's lines of JSON.
    private static func networks(in bytes: [UInt8]) throws(Fault) -> [IPNetwork] {
        let text = Document.text(of: bytes).trimmingPrefix("\u{FEFF}")
        if let first = text.first(where: { !$0.isWhitespace }), "[{n".contains(first), JSONLimits.allow(text.utf8),
            let whole = try? JSONDecoder().decode(ListedValue?.self, from: Data(text.utf8)) ?? ListedValue()
        {
            return whole.texts.compactMap { IPNetwork($0) }
        }
        var (networks, strange) = ([IPNetwork](), [Int]())
        for (index, line) in text.utf8.split(separator: 10, omittingEmptySubsequences: false).enumerated() {
            let words = line.prefix { $0 != UInt8(ascii: "#") && $0 != UInt8(ascii: ";") }
                .split { $0 <= 32 || $0 == UInt8(ascii: ",") }.map { Substring($0) }
            guard let first = words.first, first != "id" else { continue }
            if first.hasPrefix("{"), JSONLimits.allow(line),
                let value = try? JSONDecoder().decode(ListedValue.self, from: Data(line))
            {
                networks += value.texts.compactMap { IPNetwork($0) }
            } else if let network = IPNetwork(first) ?? words.lazy.compactMap(self.scoped).first {
                networks.append(network)
            } else {
                strange.append(index + 1)
            }
        }
        // A page that tells of an error must not pass for an empty list.
        if let line = strange.first, strange.count > networks.count {
            throw Fault(text: "line \(line) has no address; write one address or network in each line")
        }
        return networks
    }

    /// Reads `Ip:192.0.2.1` and `Range:192.0.2.0/24`.
    private static func scoped(_ word: Substring) -> IPNetwork? {
        ["Ip:", "Range:"].first { word.hasPrefix($0) }.flatMap { IPNetwork(word.dropFirst($0.count)) }
    }
}

/// The addresses in a value of JSON: an entry of Spamhaus, or CrowdSec's decisions, alerts and streams.
private struct ListedValue: Decodable {
    var texts: [String] = []

    private enum CodingKeys: String, CodingKey { case cidr, value, type, simulated, decisions, new, message }

    init() {}

    init(from decoder: any Decoder) throws {
        if let all = try? decoder.singleValueContainer().decode([ListedValue].self) {
            self.texts = all.flatMap(\.texts)
        } else if let text = try? decoder.singleValueContainer().decode(String.self) {
            self.texts = [text]
        } else {
            let object = try decoder.container(keyedBy: CodingKeys.self)
            guard object.allKeys.contains(where: { $0 != .message }) else {
                throw DecodingError.dataCorrupted(.init(codingPath: [], debugDescription: "no entry of a list"))
            }
            for key in [CodingKeys.decisions, .new] {
                self.texts += try object.decodeIfPresent(ListedValue.self, forKey: key)?.texts ?? []
            }
            // CrowdSec also has decisions for a captcha, and some that are only tried out.
            let isBan = try object.decodeIfPresent(String.self, forKey: .type).map { $0.lowercased() == "ban" } ?? true
            guard isBan, try object.decodeIfPresent(Bool.self, forKey: .simulated) != true else { return }
            self.texts += try [CodingKeys.cidr, .value].compactMap {
                try object.decodeIfPresent(String.self, forKey: $0)
            }
        }
    }
}
