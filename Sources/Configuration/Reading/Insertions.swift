/// Puts texts from the environment and from files into values: `${env:NAME}`, `${env:NAME|otherwise}` and `${file:PATH}`.
///
/// Any other `${}` is left as it is, since it may stand for a value of a request.
struct Insertions {
    /// Bytes of a file whose text is put into a value.
    static let fileLimit = 65_536

    /// Where the texts are.
    let surroundings: any Surroundings
    /// What paths of files are relative to: empty, or with a final `/`.
    let directory: String

    /// Why a text cannot be inserted.
    private struct Problem: Error {
        var message: String
    }

    /// A value of the file with its texts inserted; `.invalid`, after a report, when one of them is not available.
    func value(of text: String, isPlain: Bool, path: String, at place: SourceLocation, report: FaultReport)
        -> Tree.Value
    {
        guard text.utf8.contains(UInt8(ascii: "$")), text.contains("${env:") || text.contains("${file:") else {
            return isPlain ? .plain(text) : .quoted(text)
        }
        do throws(Problem) {
            let (text, isSecret) = try inserted(into: text)
            return isSecret ? .secret(text) : isPlain ? .plain(text) : .quoted(text)
        } catch {
            report.add(error.message, path: path, at: place)
            return .invalid
        }
    }

    private func inserted(into text: String) throws(Problem) -> (text: String, isSecret: Bool) {
        var rest = text[...]
        var whole = ""
        var isSecret = false
        while let start = rest.firstRange(of: "${"), let end = rest[start.upperBound...].firstIndex(of: "}") {
            let name = rest[start.upperBound..<end]
            whole += rest[..<start.lowerBound]
            if name.hasPrefix("env:"), let found = try variable(name.dropFirst(4)) {
                whole += found
            } else if name.hasPrefix("file:"), name.utf8.count > 5 {
                whole += try contents(of: String(name.dropFirst(5)))
                isSecret = true
            } else {
                whole += rest[start.lowerBound...end]
            }
            rest = rest[rest.index(after: end)...]
        }
        return (whole + rest, isSecret)
    }

    /// The value of `NAME` or `NAME|otherwise`; nil when that is no name of a variable.
    private func variable(_ written: Substring) throws(Problem) -> String? {
        let name = String(written.prefix { $0 != "|" })
        guard let first = name.unicodeScalars.first, !("0"..."9").contains(first),
            name.unicodeScalars.allSatisfy({ Names.isAlphanumeric($0) || $0 == "_" })
        else { return nil }
        guard let value = surroundings.variable(name) else {
            guard written.utf8.count > name.utf8.count else {
                let isHidden = surroundings is SharedSurroundings && !name.hasPrefix(SharedPart.variablePrefix)
                if isHidden {
                    throw Problem(
                        message:
                            "a shared configuration reads variables that begin with \(SharedPart.variablePrefix) alone; rename it"
                    )
                }
                let remedy = "set it, or write ${env:\(Shown.line(name))|VALUE} with a value for that case"
                throw Problem(message: "the environment has no \(Shown.line(name)); \(remedy)")
            }
            return String(written.dropFirst(name.count + 1))
        }
        try check(value, from: name)
        return value
    }

    /// A file's text without its final line break, which editors add.
    private func contents(of path: String) throws(Problem) -> String {
        let path = path.hasPrefix("/") ? path : directory + path
        let shown = Shown.line(path)
        let bytes: [UInt8]
        do throws(UnreadableFile) {
            bytes = try surroundings.bytes(of: path)
        } catch {
            switch error {
            case .directory: throw Problem(message: "\(shown) is a directory; name a file in it")
            case .failure(let reason): throw Problem(message: "\(shown) cannot be read: \(reason)")
            }
        }
        guard bytes.count <= Self.fileLimit else {
            throw Problem(message: "\(shown) must be at most \(Quantity.format(bytes: Self.fileLimit)) long")
        }
        guard var text = try? SourceText.decoded(bytes) else {
            throw Problem(message: "\(shown) is not UTF-8 text; save it as UTF-8")
        }
        // A line break of Windows is one character, too.
        if text.last?.isNewline == true { text.removeLast() }
        guard !text.isEmpty else { throw Problem(message: "\(shown) is empty; write the text into it") }
        try check(text, from: shown)
        return text
    }

    /// Refuses an inserted text that looks like a value of a request (`${name}`): inserted texts are taken literally.
    private func check(_ text: String, from name: String) throws(Problem) {
        guard Template(text).hasValues else { return }
        throw Problem(
            message: "the text of \(name) has a name in ${}, which would stand for something of a request; remove it"
        )
    }
}
