/// This node's whole state, for transfers over TCP.
extension GossipStateMachine {
    /// The maximum number of health reports in one state transfer message.
    private static let healthReportsPerMessage = 512

    /// Encodes this node's state, truncated to the size limit with priority for member records.
    ///
    /// - Parameters:
    ///   - kind: The request or response kind.
    ///   - sections: The sections to include and, in a request, to ask for.
    /// - Returns: The payload.
    mutating func encodeState(_ kind: MessageKind, sections: StateTransferContentFlags) -> [UInt8] {
        var writer = PayloadWriter(maxBytes: settings.maxTCPPayloadBytes)
        writer.writeStateTransferHeader(kind, flags: sections.rawValue)
        if lifecycle == .running { writeCertificateDigest(&writer) }
        var isWhole = true
        if sections.contains(.members) {
            for slot in [0] + memberTable.slotsSortedByMemberName.filter({ $0 > 0 }) where isWhole {
                isWhole = writer.writeMember(memberTable.entries[slot].memberRecord(now: time))
            }
        } else {
            // Always include this node's own member record, regardless of the requested sections.
            writer.writeMember(localRecord)
        }
        if sections.contains(.overrides), isWhole {
            for kind in BackendOverride.Kind.allCases {
                for backendOverride in overrides.all where isWhole && backendOverride.kind == kind {
                    isWhole = writer.writeBackendOverride(backendOverride, wallMilliseconds: wallMilliseconds)
                }
            }
        }
        if sections.contains(.healthReports), isWhole {
            if nameConflict == nil {
                isWhole = write(loadMessageBuilder.healthReports(now: time), reportedBy: localIdentity, to: &writer)
            }
            for slot in memberTable.liveMemberSlots where isWhole {
                let healthReports = memberTable.entries[slot].healthReports.recentReports(
                    now: time,
                    within: healthReportTTL
                )
                isWhole = write(healthReports, reportedBy: memberTable.entries[slot].identity, to: &writer)
            }
        }
        if !isWhole { log(.limitReached(.transferSize)) }
        return writer.bytes
    }

    private func write(
        _ healthReports: [HealthReport],
        reportedBy reporter: MemberIdentity,
        to writer: inout PayloadWriter
    ) -> Bool {
        var rest = healthReports[...]
        while !rest.isEmpty {
            let chunk = rest.prefix(Self.healthReportsPerMessage)
            guard writer.writeHealthReports(Array(chunk), of: reporter) else { return false }
            rest = rest.dropFirst(chunk.count)
        }
        return true
    }
}
