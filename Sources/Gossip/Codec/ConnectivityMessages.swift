/// Requests a member's connectivity to other members.
struct ConnectivityRequest: Sendable, Equatable {
    /// The survey ID.
    ///
    /// The first request with this ID starts the check, and later ones poll for results.
    var survey: UInt64
    /// The name hashes of the members to probe.
    var names: [UInt64]
}

/// Whether a member is reachable over UDP and TCP.
///
/// Nil means not yet known.
struct ConnectivityResult: Sendable, Equatable {
    var udp: Bool?
    var tcp: Bool?
}

/// A member's connectivity results so far.
struct ConnectivityResponse: Sendable, Equatable {
    /// The result for one member.
    struct Entry: Sendable, Equatable {
        /// The name hash of the probed member.
        var name: UInt64
        var result: ConnectivityResult
    }

    /// Whether the check has ended, so that the results are final.
    var isFinished: Bool
    /// The UDP and TCP reachability of each probed member, omitting members that the responder does not know.
    var entries: [Entry]
}

extension PayloadWriter {
    /// Appends a connectivity request.
    @discardableResult
    mutating func connectivityRequest(_ request: ConnectivityRequest) -> Bool {
        let mark = beginMessage(.pathRequest)
        writeFixed64(request.survey)
        writeVarint(UInt64(request.names.count))
        for name in request.names { writeFixed64(name) }
        return end(mark)
    }

    @discardableResult
    mutating func connectivityResponse(_ response: ConnectivityResponse) -> Bool {
        let mark = beginMessage(.pathResponse)
        writeByte(response.isFinished ? 1 : 0)
        writeVarint(UInt64(response.entries.count))
        for entry in response.entries {
            writeFixed64(entry.name)
            writeByte(Self.encodeReachability(entry.result.udp) | Self.encodeReachability(entry.result.tcp) << 2)
        }
        return end(mark)
    }

    /// Two bits: 0 for unknown, 1 for reachable, 2 for unreachable.
    private static func encodeReachability(_ passes: Bool?) -> UInt8 { passes.map { $0 ? 1 : 2 } ?? 0 }
}

extension PayloadReader {
    /// Reads a connectivity request.
    mutating func connectivityRequest() -> ConnectivityRequest? {
        guard let survey = readFixed64(), let count = readEntryCount(ofAtLeast: 8) else { return nil }
        var names: [UInt64] = []
        names.reserveCapacity(count)
        for _ in 0..<count {
            guard let name = readFixed64() else { return nil }
            names.append(name)
        }
        return ConnectivityRequest(survey: survey, names: names)
    }

    mutating func connectivityResponse() -> ConnectivityResponse? {
        guard let flags = readByte(), let count = readEntryCount(ofAtLeast: 9) else { return nil }
        var entries: [ConnectivityResponse.Entry] = []
        entries.reserveCapacity(count)
        for _ in 0..<count {
            guard let name = readFixed64(), let bits = readByte() else { return nil }
            let result = ConnectivityResult(
                udp: Self.decodeReachability(bits),
                tcp: Self.decodeReachability(bits &>> 2)
            )
            entries.append(ConnectivityResponse.Entry(name: name, result: result))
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
