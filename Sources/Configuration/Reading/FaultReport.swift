/// Collects a configuration's errors and warnings, and the regexes and files that remain to be validated.
final class ValidationReport {
    /// The maximum number of "did you mean" hints, since each one compares all names.
    static let hintLimit = 20

    /// A file that was read.
    private struct Source {
        var name: String
        var text: String
    }

    /// The instances that share this host.
    let host: HostInfo
    /// Whether the input is a fragment, which may not reference the host's resources.
    var isOfPart: Bool { allowedKeys != nil }
    /// The keys that the container or Kubernetes object may set; nil when a file is read.
    let allowedKeys: Set<String>?
    /// The files that were read, indexed by ``SourceLocation/fileIndex``.
    private var sources: [Source]
    /// In order of discovery.
    private(set) var errors: [ConfigurationError] = []
    private(set) var warnings: [ConfigurationError] = []
    /// Warnings that are reported only if there are no errors.
    private var remarks: [ConfigurationError] = []
    /// Regexes for the caller to compile.
    ///
    /// Storing the `Field` itself would create a reference cycle.
    private var expressions: [(text: String, path: String, location: SourceLocation)] = []
    /// Referenced files for the caller to validate.
    private var files: [(file: ConfiguredFile, path: String, location: SourceLocation)] = []
    /// The map names that templates may use.
    var maps: [String] = []
    /// The dynamic sources that add routes to each listener, by listener name.
    var openListeners: [String: Set<FragmentSource>] = [:]
    /// The shared fragment, which owns all files from index `firstSource` on.
    private(set) var shared: (part: SharedFragment, firstSource: Int)?
    private var hints = 0

    /// Creates an empty report for the main file named `file`.
    init(file: String, host: HostInfo = HostInfo()) {
        self.host = host
        allowedKeys = nil
        sources = [Source(name: file, text: "")]
    }

    /// Creates an empty report for a fragment.
    init(ofPart origin: String, allowedKeys: Set<String> = AllowedKeys.tenant) {
        host = HostInfo()
        self.allowedKeys = allowedKeys
        sources = [Source(name: origin, text: "")]
    }

    /// Registers a file and returns its index.
    func addSource(named name: String) -> Int {
        sources.append(Source(name: name, text: ""))
        return sources.count - 1
    }

    /// Attributes all files added from now on to a shared fragment.
    func begin(_ part: SharedFragment) { shared = (part, sources.count) }

    /// Stores a file's text, so that lines with errors can be searched for invisible characters.
    func setText(_ text: String, of source: Int) {
        sources[source].text = text
    }

    /// `FILE:LINE`.
    func text(of place: SourceLocation) -> String { "\(sources[place.source].name):\(place.line)" }

    /// Adds an error, by default for the file as a whole.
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

    /// Returns `; did you mean "x"?`, or `; ` and `otherwise` if no name is close; empty after ``hintLimit`` hints.
    func hint(for written: String, among names: [String], otherwise: @autoclosure () -> String) -> String {
        guard hints < Self.hintLimit else { return "" }
        let near = nearest(to: written, among: names)
        return near.map { "; did you mean \(DiagnosticText.text($0))?" } ?? "; " + otherwise()
    }

    /// The closest name; nil if none is close, or after ``hintLimit`` hints.
    func nearest(to written: String, among names: [String]) -> String? {
        hints += 1
        return hints <= Self.hintLimit ? NameSuggestion.of(written, among: names) : nil
    }

    /// Queues a regex for validation.
    func expect(expression text: String, at field: ConfigurationValue) {
        expressions.append((text, field.path, field.location))
    }

    /// Queues a file for validation.
    func expect(file: ConfiguredFile, at field: ConfigurationValue) {
        if isOfPart, file.path != nil {
            field.refuseInPart()
            return
        }
        // Not every key parses its path with `absolutePath`.
        if let part = field.sharedPart, let path = file.path, !part.places.values.contains(path),
            field.hostPath(path, in: part) == nil
        {
            return
        }
        files.append((file, field.path, field.location))
    }

    /// Validates the queued regexes and files with the callbacks passed to `Configuration.load`.
    func check(regex checkRegex: (String) -> String?, file checkFile: (ConfiguredFile) -> [FileProblem]) {
        for expression in expressions {
            if let problem = checkRegex(expression.text) {
                add(
                    "must be a regular expression (PCRE2): \(DiagnosticText.line(problem))",
                    path: expression.path,
                    at: expression.location
                )
            }
        }
        for (file, path, location) in files {
            if let name = file.path, let folder = host.hiddenFolders.first(where: { name.hasPrefix($0 + "/") }) {
                add(
                    "\(name): the service cannot access \(folder); move the file, for example to /etc/apus",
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

    /// Returns all errors in file order, with notes on invisible characters in their lines.
    ///
    /// Without errors, adds the deferred warnings and returns nil.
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
