/// A file name and line number.
package struct FilePosition: Hashable, Sendable, CustomStringConvertible {
    /// The file's name, as it was given or included.
    package var file: String
    /// The 1-based line number.
    package var line: Int

    /// `FILE:LINE`.
    package var description: String { "\(file):\(line)" }
}

/// A diagnostic for a directive that was not imported exactly.
package struct ImportRemark: Hashable, Sendable {
    /// The severity, most severe first.
    package enum Kind: Int, Sendable, Comparable {
        /// The directive restricted access, so the requests that it protected are now denied.
        case denied
        /// Requests that depend on the directive now get a 501.
        case returns501
        /// A referenced file is missing on this host.
        case fileMissing
        /// The directive is not imported.
        case notImported
        /// The directive is imported, but behaves differently.
        case changed
        /// The behavior is built into Apus or does not apply.
        case unneeded

        /// Orders by severity, most severe first.
        package static func < (one: Self, other: Self) -> Bool { one.rawValue < other.rawValue }
    }

    /// The severity.
    package var kind: Kind
    /// The directive's source position.
    package var position: FilePosition
    /// The directive as it is written, in one line.
    package var directive: String
    /// The remedy, or a description of the difference.
    package var advice: String
}

/// Collects diagnostics about directives that could not be imported exactly.
final class RemarkCollector {
    private(set) var all: [ImportRemark] = []
    private var seenRemarks: Set<ImportRemark> = []

    /// Adds a remark, and returns the comment to write in the directive's place.
    @discardableResult
    func add(_ kind: ImportRemark.Kind, _ directive: String, at position: FilePosition, _ advice: String) -> String {
        add([ImportRemark(kind: kind, position: position, directive: directive, advice: advice)]).first ?? ""
    }

    /// Records the diagnostics of one configuration block.
    ///
    /// Returns comments for the generated file, one per distinct piece of advice.
    func add(_ remarks: [ImportRemark]) -> [String] {
        let remarks = remarks.map(\.truncated)
        for remark in remarks where seenRemarks.insert(remark).inserted { all.append(remark) }
        return RemarkGroup.groups(of: remarks.filter { $0.kind != .unneeded }).map { group in
            let file = group.firstRemark.position.file.split(separator: "/").last ?? ""
            let word = [.denied: "denied; ", .returns501: "returns 501; "][group.firstRemark.kind] ?? ""
            return
                "\(file):\(group.firstRemark.position.line): \(group.directiveList): \(word)\(group.firstRemark.advice)"
        }
    }
}

/// Remarks that give the same advice for several directives.
struct RemarkGroup {
    var firstRemark: ImportRemark
    private var otherRemarks: [ImportRemark] = []

    /// The directives as a comma-separated list.
    ///
    /// All but the first omit their arguments.
    var directiveList: String {
        var names = [firstRemark.directive]
        for other in otherRemarks {
            let name = "\(other.directiveName) (\(other.position.line))"
            if !names.contains(name) { names.append(name) }
        }
        return names.joined(separator: ", ")
    }

    /// Groups remarks that have the same advice, in order of first occurrence.
    static func groups(of remarks: [ImportRemark]) -> [Self] {
        var groups: [Self] = []
        var indices: [String: Int] = [:]
        for remark in remarks {
            let key = "\(remark.kind) \(remark.position.file) \(remark.advice)"
            if let index = indices[key] {
                groups[index].otherRemarks.append(remark)
            } else {
                indices[key] = groups.count
                groups.append(Self(firstRemark: remark))
            }
        }
        return groups
    }

    private init(firstRemark: ImportRemark) { self.firstRemark = firstRemark }
}

extension [ImportRemark] {
    /// The report for standard error: problems first, then directives that need no action.
    package var reportLines: [String] {
        let reported = RemarkGroup.groups(of: filter { $0.kind != .unneeded }).map { group in
            "\(group.firstRemark.position): \(group.firstRemark.kind.text): \(group.directiveList): \(group.firstRemark.advice)"
        }
        let unneeded = filter { $0.kind == .unneeded }
        let files = unneeded.map(\.position.file).reduce(into: [String]()) { if !$0.contains($1) { $0.append($1) } }
        return reported
            + files.map { file in
                let names = unneeded.filter { $0.position.file == file }.map {
                    "\($0.directiveName) (\($0.position.line))"
                }
                return "\(file): nothing to do for: \(names.joined(separator: ", "))"
            }
    }
}

extension ImportRemark {
    /// The directive without its values.
    fileprivate var directiveName: String {
        let words = directive.split(separator: " ")
        let count = words.first.map { HAProxyKeywordTable.compoundKeywords.contains(String($0)) } ?? false ? 2 : 1
        return words.prefix(count).joined(separator: " ")
    }

    /// A copy of the remark whose directive text is truncated if it is too long.
    fileprivate var truncated: Self {
        var remark = self
        if directive.count > 80 { remark.directive = directive.prefix(77) + "..." }
        return remark
    }
}

extension ImportRemark.Kind {
    fileprivate var text: String {
        switch self {
        case .denied: "now denied"
        case .returns501: "now returns 501"
        case .fileMissing: "file missing"
        case .notImported: "not imported"
        case .changed: "different"
        case .unneeded: "not needed"
        }
    }
}
