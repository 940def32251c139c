/// This node's whole state, for transfers over TCP.
extension GossipMachine {
    /// The maximum number of health reports in one state transfer message.
    private static let opinionsPerMessage = 512

    /// Encodes this node's state, truncated to the size limit with priority for member records.
    ///
    /// - Parameters:
    ///   - kind: The request or response kind.
    ///   - sections: The sections to include and, in a request, to ask for.
    ///   - number: The receiver's ``GossipProtocol`` number.
    /// - Returns: The payload.
    mutating func state(_ kind: MessageKind, sections: TransferSections, for number: UInt8) -> [UInt8] {
        var writer = PayloadWriter(limit: settings.transferMax)
        writer.flags(kind, sections.rawValue)
        writeCertificateDigest(&writer, for: number)
        var isWhole = true
        if sections.contains(.members) {
            for slot in [0] + table.sorted.filter({ $0 > 0 }) where isWhole {
                isWhole = writer.member(table.entries[slot].record(now: time))
            }
        } else {
            // The receiver needs the sender's record in any case.
            writer.member(ownRecord)
        }
        if sections.contains(.decisions), isWhole {
            for kind in BackendOverride.Kind.allCases where kind.protocolNumber <= number {
                for decision in decisions.all where isWhole && decision.kind == kind {
                    isWhole = writer.decision(decision, wall: wall)
                }
            }
        }
        if sections.contains(.opinions), isWhole {
            if taken == nil { isWhole = write(ownLoad.opinions(now: time), of: own, &writer) }
            for slot in table.living where isWhole {
                let opinions = table.entries[slot].opinions.fresh(now: time, within: opinionLife)
                isWhole = write(opinions, of: table.entries[slot].identity, &writer)
            }
        }
        if !isWhole { note(.limitReached("size of a transfer")) }
        return writer.bytes
    }

    private func write(_ opinions: [HealthReport], of owner: MemberIdentity, _ writer: inout PayloadWriter) -> Bool {
        var rest = opinions[...]
        while !rest.isEmpty {
            let chunk = rest.prefix(Self.opinionsPerMessage)
            guard writer.opinions(Array(chunk), of: owner) else { return false }
            rest = rest.dropFirst(chunk.count)
        }
        return true
    }
}
