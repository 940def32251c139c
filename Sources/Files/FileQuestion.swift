import HTTPWire

/// A static file request, copied so that it can outlive the request buffer.
package struct StaticFileLookup: Sendable {
    /// The normalized path, after the route's rewrite.
    package let path: [UInt8]
    /// Whether the method is HEAD.
    package let isHead: Bool
    /// Whether the body may be transformed later, so that even small files must be streamed.
    package let isStreamed: Bool
    /// The Accept-Encoding value; empty if absent.
    package let codings: [UInt8]
    /// The conditional and range headers, if any.
    let conditions: FilePreconditions?
    /// Whether this is an unconditional request for the whole, untransformed file.
    package var isPlain: Bool { !self.isHead && !self.isStreamed && self.conditions == nil }

    /// Creates a request.
    ///
    /// `header` returns the value for a lowercase header name, or an empty array.
    package init(path: [UInt8], isHead: Bool, isStreamed: Bool = false, field: (StaticString) -> [UInt8]) {
        self.path = path
        self.isHead = isHead
        self.isStreamed = isStreamed
        self.codings = field("accept-encoding")
        self.conditions = FilePreconditions(field)
    }
}

/// A request's preconditions (RFC 9110 section 13) and byte range (section 14).
struct FilePreconditions {
    private let match: [UInt8]
    private let noneMatch: [UInt8]
    private let modifiedSince: [UInt8]
    private let unmodifiedSince: [UInt8]
    private let range: [UInt8]
    private let rangeCondition: [UInt8]

    init?(_ field: (StaticString) -> [UInt8]) {
        self.match = field("if-match")
        self.noneMatch = field("if-none-match")
        self.modifiedSince = field("if-modified-since")
        self.unmodifiedSince = field("if-unmodified-since")
        self.range = field("range")
        self.rangeCondition = self.range.isEmpty ? [] : field("if-range")
        let all = [self.match, self.noneMatch, self.modifiedSince, self.unmodifiedSince, self.range]
        if all.allSatisfy(\.isEmpty) { return nil }
    }

    enum Outcome: Equatable {
        case whole
        case part(Range<Int>)
        /// The client's copy is current.
        case notModified
        /// If-Match or If-Unmodified-Since does not hold.
        case failed
        /// The requested range lies outside the file.
        case outside
    }

    /// Evaluates the preconditions in the order of RFC 9110 section 13.2.2.
    func verdict(on file: StaticFileMetadata) -> Outcome {
        if !self.match.isEmpty {
            guard Self.names(self.match, file.tag, isWeak: false) else { return .failed }
        } else if let date = HTTPDate.seconds(self.unmodifiedSince), file.modified > date {
            return .failed
        }
        if !self.noneMatch.isEmpty {
            if Self.names(self.noneMatch, file.tag, isWeak: true) { return .notModified }
        } else if let date = HTTPDate.seconds(self.modifiedSince), file.modified <= date {
            return .notModified
        }
        return self.isForRange(file) ? Self.part(self.range, of: file.size) : .whole
    }

    /// Whether Range is present and If-Range, if any, matches the file.
    private func isForRange(_ file: StaticFileMetadata) -> Bool {
        guard !self.range.isEmpty else { return false }
        guard !self.rangeCondition.isEmpty else { return true }
        return self.rangeCondition == file.tag || HTTPDate.seconds(self.rangeCondition) == file.modified
    }

    /// Whether a list of ETags matches `etag`.
    private static func names(_ list: [UInt8], _ tag: [UInt8], isWeak: Bool) -> Bool {
        list.split(separator: UInt8(ascii: ",")).contains { member in
            var member = member.drop(while: self.isSpace)
            while member.last.map(self.isSpace) == true { member.removeLast() }
            if isWeak, member.starts(with: "W/".utf8) { member = member.dropFirst(2) }
            return member.elementsEqual("*".utf8) || member.elementsEqual(tag)
        }
    }

    private static func isSpace(_ byte: UInt8) -> Bool { byte == UInt8(ascii: " ") || byte == UInt8(ascii: "\t") }

    /// Parses Range.
    ///
    /// Invalid and multipart ranges select the whole file, as the RFC allows.
    private static func part(_ range: [UInt8], of size: Int) -> Outcome {
        let text = String(decoding: range, as: UTF8.self).lowercased()
        guard text.hasPrefix("bytes=") else { return .whole }
        let ends = text.dropFirst("bytes=".count).split(separator: "-", omittingEmptySubsequences: false)
        guard ends.count == 2, ends.contains(where: { !$0.isEmpty }) else { return .whole }
        let numbers = ends.map { end -> Int? in
            guard end.utf8.allSatisfy({ (UInt8(ascii: "0")...UInt8(ascii: "9")).contains($0) }) else { return nil }
            return end.isEmpty ? nil : Int(end) ?? .max
        }
        guard zip(ends, numbers).allSatisfy({ $0.isEmpty || $1 != nil }) else { return .whole }
        switch (numbers[0], numbers[1]) {
        case (let first?, let last):
            guard last.map({ $0 >= first }) ?? true else { return .whole }
            guard first < size else { return .outside }
            return .part(first..<min(size, (last ?? size - 1).addingSaturating(1)))
        case (nil, let count?):
            guard count > 0, size > 0 else { return .outside }
            return .part(max(0, size - count)..<size)
        case (nil, nil): return .whole
        }
    }
}

extension Int {
    fileprivate func addingSaturating(_ other: Int) -> Int {
        let (sum, isTooLarge) = self.addingReportingOverflow(other)
        return isTooLarge ? .max : sum
    }
}

/// The file metadata used in response headers.
struct StaticFileMetadata {
    let size: Int
    /// The modification time in Unix seconds.
    let modified: Int
    /// The ETag in nginx's format, so that it is the same on all nodes and after a migration from nginx.
    let tag: [UInt8]

    init(size: Int, modified: Int) {
        self.size = size
        self.modified = modified
        self.tag = Array("\"\(String(modified, radix: 16))-\(String(size, radix: 16))\"".utf8)
    }
}
