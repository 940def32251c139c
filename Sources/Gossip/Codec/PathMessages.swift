/// Asks a member which others it reaches.
struct PathRequest: Sendable, Equatable {
    /// Identifies one operator's question: the first request with it begins the check, later ones fetch the results.
    var survey: UInt64
    /// Hashes of the names of the members to reach.
    var names: [UInt64]
}

/// Whether UDP packets and TCP connections get through to a member; nil while that is not known.
struct PathResult: Sendable, Equatable {
    /// Whether UDP packets do.
    var udp: Bool?
    /// Whether TCP connections do.
    var tcp: Bool?
}

/// Which other members a member reaches, as far as it has found out.
struct PathAnswer: Sendable, Equatable {
    /// The result for one member.
    struct Entry: Sendable, Equatable {
        /// The hash of the name of the member that was to be reached.
        var name: UInt64
        var result: PathResult
    }

    /// Whether the check has ended, so that the results are final.
    var isOver: Bool
    /// The results; members that the answering member does not know are missing.
    var entries: [Entry]
}

extension PayloadWriter {
    /// Appends a question about which members are reached.
    @discardableResult
    mutating func pathRequest(_ request: PathRequest) -> Bool {
        let mark = begin(.pathRequest)
        fixed64(request.survey)
        varint(UInt64(request.names.count))
        for name in request.names { fixed64(name) }
        return end(mark)
    }

    @discardableResult
    mutating func pathAnswer(_ answer: PathAnswer) -> Bool {
        let mark = begin(.pathAnswer)
        byte(answer.isOver ? 1 : 0)
        varint(UInt64(answer.entries.count))
        for entry in answer.entries {
            fixed64(entry.name)
            byte(Self.code(entry.result.udp) | Self.code(entry.result.tcp) << 2)
        }
        return end(mark)
    }

    /// Two bits: 0 for unknown, 1 for reachable, 2 for unreachable.
    private static func code(_ passes: Bool?) -> UInt8 { passes.map { $0 ? 1 : 2 } ?? 0 }
}

extension PayloadReader {
    /// Reads a question about which members are reached.
    mutating func pathRequest() -> PathRequest? {
        guard let survey = fixed64(), let count = count(ofAtLeast: 8) else { return nil }
        var names: [UInt64] = []
        names.reserveCapacity(count)
        for _ in 0..<count {
            guard let name = fixed64() else { return nil }
            names.append(name)
        }
        return PathRequest(survey: survey, names: names)
    }

    mutating func pathAnswer() -> PathAnswer? {
        guard let flags = byte(), let count = count(ofAtLeast: 9) else { return nil }
        var entries: [PathAnswer.Entry] = []
        entries.reserveCapacity(count)
        for _ in 0..<count {
            guard let name = fixed64(), let bits = byte() else { return nil }
            let result = PathResult(udp: Self.passes(bits), tcp: Self.passes(bits &>> 2))
            entries.append(PathAnswer.Entry(name: name, result: result))
        }
        return PathAnswer(isOver: flags & 1 != 0, entries: entries)
    }

    private static func passes(_ bits: UInt8) -> Bool? {
        switch bits & 3 {
        case 1: true
        case 2: false
        default: nil
        }
    }
}
