/// The directory against which nginx resolves relative paths: that of its main configuration file.
struct NginxBaseDirectory {
    typealias ParsedFile = (path: String, directives: [NginxDirective])

    static let defaultPath: String = "/etc/nginx/"
    /// The paths of standard input and of the shells' process substitutions.
    private static let pipePrefixes: [String] = ["/dev/stdin", "/dev/fd/", "/proc/self/fd/"]

    /// The path with a trailing slash, or an empty string for the working directory.
    let path: String
    /// Whether the main file is missing from the inputs or was read from a pipe.
    let isGuessed: Bool

    init(inputs: [ParsedFile]) {
        let mainFile: ParsedFile? =
            inputs.first { Self.has("events", $0) } ?? inputs.first(where: Self.resemblesMainFile)
        let filePath: String = (mainFile ?? inputs.first { Self.has("http", $0) } ?? inputs.first)?.path ?? ""
        let isPipe: Bool = Self.pipePrefixes.contains(where: filePath.hasPrefix)
        path = isPipe ? Self.defaultPath : NginxImporter.baseDirectory(of: filePath)
        isGuessed = mainFile == nil || isPipe
    }

    /// Recognizes a main file whose `events` block is in an included file.
    ///
    /// The name alone is not enough, because many projects call their site file nginx.conf.
    private static func resemblesMainFile(_ file: ParsedFile) -> Bool {
        file.path.split(separator: "/").last == "nginx.conf" && !has("server", file) && !has("location", file)
    }

    private static func has(_ directiveName: String, _ file: ParsedFile) -> Bool {
        file.directives.contains { $0.name == directiveName }
    }
}
