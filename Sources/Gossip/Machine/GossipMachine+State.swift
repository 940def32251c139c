/// This node's whole state, for transfers over TCP.
extension GossipMachine {
    /// The maximum number of health reports in one state transfer message.
    private static let healthReportsPerMessage = 512

    /// Encodes this node's state, truncated to the size limit with priority for member records.
    ///
    /// - Parameters:
    ///   - kind: The request or response kind.
    ///   - sections: The sections to include and, in a request, to ask for.
    ///   - number: The receiver's ``GossipProtocol`` number.
    /// - Returns: The payload.
    mutating func encodeState(_ kind: MessageKind, sections: TransferSections, for number: UInt8) -> [UInt8] {
        var writer = PayloadWriter(limit: settings.maxTransferBytes)
        writer.writeTransferHeader(kind, sections.rawValue)
        writeCertificateDigest(&writer, for: number)
        var isWhole = true
        if sections.contains(.members) {
            for slot in [0] + table.sortedSlots.filter({ $0 > 0 }) where isWhole {
                isWhole = writer.member(table.entries[slot].record(now: time))
            }
        } else {
            // Always include this node's own member record, regardless of the requested sections.
            writer.member(localRecord)
        }
        if sections.contains(.overrides), isWhole {
            for kind in BackendOverride.Kind.allCases where kind.protocolNumber <= number {
                for backendOverride in overrides.all where isWhole && backendOverride.kind == kind {
                    isWhole = writer.backendOverride(backendOverride, wall: wallMilliseconds)
                }
            }
        }
        if sections.contains(.healthReports), isWhole {
            if nameConflict == nil { isWhole = write(localLoad.healthReports(now: time), of: localIdentity, &writer) }
            for slot in table.live where isWhole {
                let healthReports = table.entries[slot].healthReports.recentReports(now: time, within: healthReportTTL)
                isWhole = write(healthReports, of: table.entries[slot].identity, &writer)
            }
        }
        if !isWhole { log(.limitReached("state transfer size")) }
        return writer.bytes
    }

    private func write(_ healthReports: [HealthReport], of owner: MemberIdentity, _ writer: inout PayloadWriter) -> Bool
    {
        var rest = healthReports[...]
        while !rest.isEmpty {
            let chunk = rest.prefix(Self.healthReportsPerMessage)
            guard writer.healthReports(Array(chunk), of: owner) else { return false }
            rest = rest.dropFirst(chunk.count)
        }
        return true
    }
}
