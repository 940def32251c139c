/// What a route changes in the fields of a head, prepared so that the head is still written in one pass.
///
/// Fields that frame a message or belong to one connection are written elsewhere: their names must not be given.
package final class HeadChanges: Sendable {
    /// Names of fields that are left out, in lower case.
    private let dropped: [[UInt8]]
    private let lengths: NameLengths
    /// Whether all fields are left out that do not frame the message.
    private let dropsAll: Bool
    /// Those of the names that have a ``KnownField``.
    let droppedKnown: KnownFieldSet
    /// Whether they change Strict-Transport-Security, which then only the route decides on.
    package let concernStrictTransport: Bool
    /// Whether they change Date.
    package let concernsDate: Bool
    /// Whole lines that are written behind the others.
    let lines: [UInt8]

    /// Changes of fields.
    ///
    /// - Parameters:
    ///   - dropped: Names of fields that are left out, in any case; `*` for all.
    ///   - lines: Fields that are written behind all others; neither names nor values hold CR or LF.
    package convenience init(dropped: [String], lines: [(name: String, value: String)]) {
        self.init(dropped: dropped, lines: lines.map { ($0.name, Array($0.value.utf8)) }, behind: nil)
    }

    /// `first`: Changes whose lines come before.
    private init(dropped: [String], lines: [(name: String, value: [UInt8])], behind first: HeadChanges?) {
        self.dropped = dropped.map { Array($0.lowercased().utf8) }
        var known = KnownFieldSet()
        for name in self.dropped where !name.isEmpty {
            let field = name.withUnsafeBytes { bytes in
                bytes.baseAddress.map { KnownField.named($0, at: 0, length: bytes.count, end: bytes.count) } ?? .other
            }
            if field != .other { known.insert(field) }
        }
        self.lengths = NameLengths(self.dropped)
        self.dropsAll = self.dropped.contains([UInt8(ascii: "*")])
        // The node writes this one anew where it has a cookie of its own.
        if self.dropsAll { known.insert(.cookie) }
        self.droppedKnown = known
        let names = dropped + lines.map(\.name)
        self.concernStrictTransport =
            first?.concernStrictTransport == true || names.contains { $0.lowercased() == "strict-transport-security" }
        self.concernsDate = first?.concernsDate == true || names.contains { $0.lowercased() == "date" }
        self.lines = (first?.lines ?? []) + lines.flatMap { Array("\($0.name): ".utf8) + $0.value + Array("\r\n".utf8) }
    }

    /// The same fields left out, and other lines written.
    package init(_ changes: HeadChanges, lines: [UInt8]) {
        self.dropped = changes.dropped
        self.lengths = changes.lengths
        self.dropsAll = changes.dropsAll
        self.droppedKnown = changes.droppedKnown
        self.concernStrictTransport = changes.concernStrictTransport
        self.concernsDate = changes.concernsDate
        self.lines = lines
    }

    /// Two changes, one behind the other.
    fileprivate init(_ first: HeadChanges, _ second: HeadChanges) {
        self.dropped = first.dropped + second.dropped
        self.lengths = NameLengths(self.dropped)
        self.dropsAll = first.dropsAll || second.dropsAll
        self.droppedKnown = first.droppedKnown.union(second.droppedKnown)
        self.concernStrictTransport = first.concernStrictTransport || second.concernStrictTransport
        self.concernsDate = first.concernsDate || second.concernsDate
        self.lines = first.lines + second.lines
    }

    /// Some changes with others behind them.
    ///
    /// - Parameters:
    ///   - changes: The first; nil for none.
    ///   - dropped: Names of further fields that are left out, in any case.
    ///   - lines: Fields that are written behind all others; neither names nor values hold CR or LF.
    package convenience init(
        _ changes: HeadChanges?,
        dropping dropped: [String],
        adding lines: [(name: String, value: [UInt8])]
    ) {
        let before = (changes?.dropped ?? []).map { String(decoding: $0, as: UTF8.self) }
        self.init(dropped: before + dropped, lines: lines, behind: changes)
    }

    /// Whether the field of a head is left out.
    func drops(_ field: HeaderField, of base: UnsafeRawPointer) -> Bool {
        let name = field.name
        if self.dropsAll { return ![.host, .contentLength, .expect, .cdnLoop].contains(field.known) }
        guard self.lengths.mayContain(name.count) else { return false }
        let text = UnsafeRawBufferPointer(start: base + name.offset, count: name.count)
        for wanted in self.dropped where wanted.count == text.count {
            if wanted.withUnsafeBytes({ ASCII.equals(text, lowercase: $0) }) { return true }
        }
        return false
    }

    /// Whether they leave out the fields of a name, given in any case, and write one of their own.
    func replaces(_ name: String) -> Bool {
        let name = Array(name.lowercased().utf8)
        guard self.dropped.contains(name) else { return false }
        return self.lines.split(separator: Octet.lineFeed).contains { line in
            line.prefix { $0 != Octet.colon }.elementsEqual(name) { ASCII.lowered($0) == $1 }
        }
    }
}

/// Another path in the place of a request's, or of the prefix of it that a route matched.
package struct PathRewrite: Sendable {
    private let replacement: [UInt8]
    /// How many bytes of the path, in its compared form, are replaced; nil for all of it.
    private let matched: Int?

    /// A path in the place of the whole one; it begins with `/`.
    package init(whole path: String) {
        self.replacement = Array(path.utf8)
        self.matched = nil
    }

    /// A prefix in the place of another; both begin with `/` and do not end in it, but for `/` itself.
    package init(prefix: String, replacing matched: String) {
        self.replacement = prefix == "/" ? [] : Array(prefix.utf8)
        self.matched = RequestPath.comparedPrefix(matched).count
    }

    /// The new prefix, without a final slash; nil where the whole path is replaced.
    var prefix: [UInt8]? { self.matched == nil ? nil : self.replacement }

    /// The most bytes that a path gains.
    var growth: Int { self.replacement.count + 1 }

    /// Hands the pieces of the new path to `write`, in order; an empty `path` counts as `/`.
    package func pieces(of path: UnsafeRawBufferPointer, _ write: (UnsafeRawBufferPointer) -> Void) {
        self.replacement.withUnsafeBytes { if !$0.isEmpty { write($0) } }
        guard let matched = self.matched else { return }
        // The prefix may have been written with escapes or with more slashes.
        var reader = RequestPath(path)
        for _ in 0..<matched { _ = reader.next() }
        var rest = UnsafeRawBufferPointer(rebasing: path[reader.position...])
        // Some readers take a backslash for a slash, and take what follows two slashes at the beginning for a host.
        let isBackslashed = rest.first == Octet.backslash
        if self.replacement.isEmpty || isBackslashed {
            rest = UnsafeRawBufferPointer(rebasing: rest.drop(while: RequestPath.isSlash))
        }
        let needsSlash = self.replacement.isEmpty || isBackslashed || path.isEmpty
        if needsSlash {
            write(UnsafeRawBufferPointer("/"))
        }
        if !rest.isEmpty { write(rest) }
    }
}

/// What a route changes in a request on its way to the backend.
package final class RequestChanges: Sendable {
    /// Changes of fields; nil for none.
    let fields: HeadChanges?
    /// The Host field's value; empty for the client's.
    let host: [UInt8]
    /// The path's change; nil for none.
    let path: PathRewrite?
    /// The prefix that this removes from the path, for X-Forwarded-Prefix; empty for none.
    let prefix: [UInt8]
    /// Another query, which is empty for none; nil for the client's.
    let query: [UInt8]?

    /// Changes of a request; `host` must be a valid value of Host.
    package init(
        fields: HeadChanges?,
        host: String?,
        path: PathRewrite?,
        prefix: String = "",
        query: [UInt8]? = nil
    ) {
        self.fields = fields
        self.host = host.map { Array($0.utf8) } ?? []
        self.path = path
        self.prefix = Array(prefix.utf8)
        self.query = query
    }

    /// Some changes with others of fields behind them.
    package init(_ changes: RequestChanges?, followedBy fields: HeadChanges) {
        self.fields = changes?.fields.map { HeadChanges($0, fields) } ?? fields
        self.host = changes?.host ?? []
        self.path = changes?.path
        self.prefix = changes?.prefix ?? []
        self.query = changes?.query
    }

    /// Whether they replace the fields of a name, given in any case.
    package func replaces(_ name: String) -> Bool { self.fields?.replaces(name) == true }

    /// The path of a file that they make of the client's.
    ///
    /// It is empty for a whole folder that was asked for without a slash at its end.
    package func filePath(for path: UnsafeRawBufferPointer) -> [UInt8] {
        guard let rewrite = self.path else { return Array(path) }
        var changed: [UInt8] = []
        rewrite.pieces(of: path) { changed += $0 }
        let isWhole = rewrite.prefix?.isEmpty == true && changed.count == 1
        return isWhole && path.last.map(RequestPath.isSlash) == false ? [] : changed
    }

    /// The most bytes that they add to a head.
    var growth: Int {
        (self.fields?.lines.count ?? 0) + self.host.count + (self.path?.growth ?? 0) + self.prefix.count
            + (self.query?.count ?? 0) + 16
    }
}
