/// Requests a member's connectivity to other members.
struct ConnectivityRequest: Sendable, Equatable {
    /// The ID of the cluster-wide connectivity survey.
    ///
    /// The first request with this ID makes the receiver probe the other members, and later ones poll for the results.
    var surveyID: UInt64
    /// The name hashes of the members to probe.
    var memberNameHashes: [UInt64]
}

/// Whether a member is reachable over UDP and TCP.
///
/// Nil means not yet known.
struct ConnectivityResult: Sendable, Equatable {
    var isUDPReachable: Bool?
    var isTCPReachable: Bool?
}

/// A member's connectivity results so far.
struct ConnectivityResponse: Sendable, Equatable {
    /// The UDP and TCP reachability of one probed member.
    struct Entry: Sendable, Equatable {
        /// The name hash of the probed member.
        var nameHash: UInt64
        var result: ConnectivityResult
    }

    /// Whether the responder has finished probing the other members, so that the results are final.
    var isFinished: Bool
    /// The UDP and TCP reachability of each probed member, omitting members that the responder does not know.
    var entries: [Entry]
}

extension PayloadWriter {
    /// Appends a connectivity request.
    @discardableResult
    mutating func writeConnectivityRequest(_ request: ConnectivityRequest) -> Bool {
        let mark = beginMessage(.pathRequest)
        writeFixed64(request.surveyID)
        writeVarint(UInt64(request.memberNameHashes.count))
        for name in request.memberNameHashes { writeFixed64(name) }
        return endMessage(startingAt: mark)
    }

    @discardableResult
    mutating func writeConnectivityResponse(_ response: ConnectivityResponse) -> Bool {
        let mark = beginMessage(.pathResponse)
        writeByte(response.isFinished ? 1 : 0)
        writeVarint(UInt64(response.entries.count))
        for entry in response.entries {
            writeFixed64(entry.nameHash)
            writeByte(
                Self.encodeReachability(entry.result.isUDPReachable) | Self.encodeReachability(
                    entry.result.isTCPReachable
                ) << 2
            )
        }
        return endMessage(startingAt: mark)
    }

    /// Two bits: 0 for unknown, 1 for reachable, 2 for unreachable.
    private static func encodeReachability(_ isReachable: Bool?) -> UInt8 { isReachable.map { $0 ? 1 : 2 } ?? 0 }
}

extension PayloadReader {
    /// Reads a connectivity request.
    mutating func readConnectivityRequest() -> ConnectivityRequest? {
        guard let survey = readFixed64(), let count = readEntryCount(minEntrySize: 8) else { return nil }
        var names: [UInt64] = []
        names.reserveCapacity(count)
        for _ in 0..<count {
            guard let name = readFixed64() else { return nil }
            names.append(name)
        }
        return ConnectivityRequest(surveyID: survey, memberNameHashes: names)
    }

    mutating func readConnectivityResponse() -> ConnectivityResponse? {
        guard let flags = readByte(), let count = readEntryCount(minEntrySize: 9) else { return nil }
        var entries: [ConnectivityResponse.Entry] = []
        entries.reserveCapacity(count)
        for _ in 0..<count {
            guard let name = readFixed64(), let bits = readByte() else { return nil }
            let result = ConnectivityResult(
                isUDPReachable: Self.decodeReachability(bits),
                isTCPReachable: Self.decodeReachability(bits &>> 2)
            )
            entries.append(ConnectivityResponse.Entry(nameHash: name, result: result))
        }
        return ConnectivityResponse(isFinished: flags & 1 != 0, entries: entries)
    }

    private static func decodeReachability(_ bits: UInt8) -> Bool? {
        switch bits & 3 {
        case 1: true
        case 2: false
        default: nil
        }
    }
}
