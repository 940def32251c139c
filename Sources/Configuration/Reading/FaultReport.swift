/// Collects everything that is wrong with a configuration, and the regular expressions that remain to be checked.
final class FaultReport {
    /// How many errors suggest the name that may have been meant: each suggestion compares all names.
    static let hintLimit = 20

    /// A file that was read.
    private struct Source {
        var name: String
        var text: String
    }

    /// The instances among which the configuration is to work.
    let host: SharedHost
    /// Whether it is about what an object outside of the file adds: that may name nothing of the host.
    var isOfPart: Bool { allowedKeys != nil }
    /// The keys that the container or Kubernetes object may set; nil when a file is read.
    let allowedKeys: Set<String>?
    /// The files that were read, by ``SourceLocation/source``.
    private var sources: [Source]
    /// What was found so far, in the order it was found.
    private(set) var errors: [ConfigurationError] = []
    /// What should be mended, though the file can be used.
    private(set) var warnings: [ConfigurationError] = []
    /// Warnings that are given only if there are no errors, which say more.
    private var remarks: [ConfigurationError] = []
    /// Regular expressions, to be compiled by the caller's library.
    ///
    /// Path and location are stored instead of the field, which refers to this report itself.
    private var expressions: [(text: String, path: String, location: SourceLocation)] = []
    /// Files of TLS, to be read by the caller.
    private var files: [(file: ConfiguredFile, path: String, location: SourceLocation)] = []
    /// Names of the configuration's maps, which texts may name.
    var maps: [String] = []
    /// By the name of a listener, who adds routes to it besides the file.
    var openListeners: [String: Set<PartSource>] = [:]
    /// The part that all hosts have in common, whose files are this source and all later ones.
    private(set) var shared: (part: SharedPart, firstSource: Int)?
    private var hints = 0

    /// A report without errors.
    ///
    /// `file`: Name of the first file. `host`: The instances among which the configuration is to work.
    init(file: String, host: SharedHost = SharedHost()) {
        self.host = host
        allowedKeys = nil
        sources = [Source(name: file, text: "")]
    }

    /// A report without errors, for what an object outside of the file adds.
    init(ofPart origin: String, allowedKeys: Set<String> = AllowedKeys.tenant) {
        host = SharedHost()
        self.allowedKeys = allowedKeys
        sources = [Source(name: origin, text: "")]
    }

    /// Adds a file, and returns its number.
    func addSource(named name: String) -> Int {
        sources.append(Source(name: name, text: ""))
        return sources.count - 1
    }

    /// All files that are added from now on belong to a shared part.
    func begin(_ part: SharedPart) { shared = (part, sources.count) }

    /// Stores the text of a file, which may explain its errors.
    func setText(_ text: String, of source: Int) {
        sources[source].text = text
    }

    /// `FILE:LINE`.
    func text(of place: SourceLocation) -> String { "\(sources[place.source].name):\(place.line)" }

    /// Adds an error; without a path and a location it is one of the whole file.
    func add(_ message: String, path: String = "", at location: SourceLocation = SourceLocation(line: 1, column: 1)) {
        let file = sources[location.source].name
        errors.append(ConfigurationError(file: file, location: location, path: path, message: message))
    }

    func warn(_ message: String, path: String, at location: SourceLocation) {
        warnings.append(warning(message, path: path, at: location))
    }

    /// Adds a warning that is given only if there are no errors.
    func remark(_ message: String, path: String, at location: SourceLocation) {
        remarks.append(warning(message, path: path, at: location))
    }

    private func warning(_ message: String, path: String, at location: SourceLocation) -> ConfigurationError {
        let file = sources[location.source].name
        return ConfigurationError(file: file, location: location, path: path, message: message, isWarning: true)
    }

    /// `; did you mean "x"?` with the nearest name, or else `; ` and `otherwise`; nothing after the first errors.
    func hint(for written: String, among names: [String], otherwise: @autoclosure () -> String) -> String {
        guard hints < Self.hintLimit else { return "" }
        let near = nearest(to: written, among: names)
        return near.map { "; did you mean \(Shown.text($0))?" } ?? "; " + otherwise()
    }

    /// The name that was meant; nil when none is near, and after the first errors.
    func nearest(to written: String, among names: [String]) -> String? {
        hints += 1
        return hints <= Self.hintLimit ? NearestName.of(written, among: names) : nil
    }

    /// Notes a regular expression.
    func expect(expression text: String, at field: Field) {
        expressions.append((text, field.path, field.location))
    }

    /// Notes a file that is to be checked.
    func expect(file: ConfiguredFile, at field: Field) {
        if isOfPart, file.path != nil {
            field.refuseInPart()
            return
        }
        // Not every key reads its path by `absolutePath`.
        if let part = field.sharedPart, let path = file.path, !part.places.values.contains(path),
            field.hostPath(path, in: part) == nil
        {
            return
        }
        files.append((file, field.path, field.location))
    }

    /// Adds what is wrong with the regular expressions and files that were noted.
    ///
    /// `checkRegex`, `checkFile`: As for ``Configuration/load(yaml:file:surroundings:host:checkRegex:checkFile:warn:)``.
    func check(regex checkRegex: (String) -> String?, file checkFile: (ConfiguredFile) -> [FileProblem]) {
        for expression in expressions {
            if let problem = checkRegex(expression.text) {
                add(
                    "must be a regular expression (PCRE2): \(Shown.line(problem))",
                    path: expression.path,
                    at: expression.location
                )
            }
        }
        for (file, path, location) in files {
            if let name = file.path, let folder = host.hiddenFolders.first(where: { name.hasPrefix($0 + "/") }) {
                add(
                    "\(name): the service does not see \(folder); move the file, such as to /etc/apus",
                    path: path,
                    at: location
                )
            }
            for problem in checkFile(file) {
                if problem.isWarning {
                    warn(problem.message, path: path, at: location)
                } else {
                    add(problem.message, path: path, at: location)
                }
            }
        }
    }

    /// All errors in the files' order, with the characters that explain them; nil without one.
    ///
    /// If there are none, remarks become warnings.
    func finish() -> ConfigurationErrors? {
        guard !errors.isEmpty else {
            warnings += remarks
            return nil
        }
        for (number, source) in sources.enumerated() {
            let lines = Set(errors.lazy.map(\.location).filter { $0.source == number }.map(\.line))
            for problem in HiddenCharacters.problems(in: source.text, onLines: lines).prefix(Self.hintLimit) {
                var place = problem.location
                place.source = number
                add(problem.message, at: place)
            }
        }
        let order = errors.indices.sorted { left, right in
            let (one, other) = (errors[left].location, errors[right].location)
            return (one.source, one.line, one.column, left) < (other.source, other.line, other.column, right)
        }
        return ConfigurationErrors(errors: order.map { errors[$0] })
    }
}
