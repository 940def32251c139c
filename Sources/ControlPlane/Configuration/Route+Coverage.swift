extension Route.Match {
    /// Whether every request that meets the other conditions also meets these, ignoring hosts and paths.
    package func coversIgnoringHostAndPath(_ other: Self) -> Bool {
        guard methods.isEmpty || !other.methods.isEmpty && other.methods.allSatisfy(methods.contains) else {
            return false
        }
        if let clientAddress, other.clientAddress.map(clientAddress.covers) != true { return false }
        if flagFile != nil, flagFile != other.flagFile { return false }
        guard downPools.allSatisfy(other.downPools.contains) else { return false }
        if body != nil, body != other.body { return false }
        return headers.covers(other.headers) && cookies.covers(other.cookies) && query.covers(other.query)
            && mapConditions.covers(other.mapConditions)
    }
}

extension Route {
    /// Whether the route passes some matching requests on to later routes.
    package var mayFallThrough: Bool { schemeIfSchemeOnlyRedirect != nil || selectsPoolFromMap }
}

extension [Route.NamedValue] {
    fileprivate func covers(_ other: Self) -> Bool {
        allSatisfy { wider in
            guard let value = other.first(where: { $0.name == wider.name })?.value else { return false }
            switch (wider.value, value) {
            case (.present(true), .exact(let text)), (.present(true), .prefix(let text)): return !text.isEmpty
            case (.prefix(let prefix), .exact(let text)), (.prefix(let prefix), .prefix(let text)):
                return text.utf8.starts(with: prefix.utf8)
            default: return wider.value == value
            }
        }
    }
}

extension Route.Client {
    /// The maximum number of address range comparisons when checking whether one client condition covers another.
    private static let maxRangeComparisons = 1_024

    fileprivate func covers(_ other: Self) -> Bool {
        guard isNegated == other.isNegated, ranges.count * other.ranges.count <= Self.maxRangeComparisons else {
            return self == other
        }
        let (wider, narrower) = isNegated ? (other.ranges, ranges) : (ranges, other.ranges)
        return narrower.allSatisfy { range in wider.contains { $0.covers(range) } }
    }
}

extension AddressRange {
    fileprivate func covers(_ other: Self) -> Bool {
        guard case .network(let bytes, let prefix) = self, case .network(let otherBytes, let otherPrefix) = other,
            bytes.count == otherBytes.count, prefix <= otherPrefix
        else { return self == other }
        return (0..<prefix).allSatisfy { (bit: Int) -> Bool in
            let difference: UInt8 = bytes[bit / 8] ^ otherBytes[bit / 8]
            let mask: UInt8 = 0x80 >> (bit % 8)
            return difference & mask == 0
        }
    }
}
