import Base
import ConfigurationReader

// Finds certificates and other files as HAProxy does.
extension HAProxyImporter {
    func fileExists(_ path: String) -> Bool { !environment.paths(matching: path).isEmpty }

    /// Expands the environment variables in a path, and makes it absolute.
    ///
    /// Without a base directory in the `global` section, HAProxy uses its working directory, which is unknown here.
    func resolvePath(_ path: String, baseDirectoryKeyword: String = "") -> String {
        let path: String = path.replacing(compiledOnce(#/\$\{env:(\w+)\}(?:-([^}$]*)\})?/#)) { match -> String in
            let name: String = String(match.output.1)
            let defined: [String?] = ["setenv", "presetenv"].map {
                globalSection.allLines(withKeyword: $0).compactMap { $0.word(after: name) }.last
            }
            return defined[0] ?? environment.environmentVariable(name) ?? defined[1]
                ?? String(match.output.2 ?? match.output.0)
        }
        if path.hasPrefix("/") { return path }
        if !baseDirectoryKeyword.isEmpty,
            let base = globalSection.lastLine(withKeyword: baseDirectoryKeyword)?.arguments.first
        {
            return resolvePath(base).withTrailingSlash + path
        }
        let directories: [String] = ["", NginxImporter.baseDirectory(of: globalSection.position.file)]
        return directories.map { environment.absoluteDirectory($0) + path }.first(where: fileExists) ?? "/etc/haproxy/"
            + path
    }

    /// The certificates for a `crt` option, which names a file, a directory, or a bundle with one file per key type.
    func certificates(named name: String) -> [Setting] {
        let path: String = resolvePath(name, baseDirectoryKeyword: "crt-base")
        var files: [String] = environment.paths(matching: path.withTrailingSlash + "*").filter {
            ![".key", ".issuer", ".ocsp", ".sctl"].contains(where: $0.hasSuffix) && !fileExists($0 + "/.")
        }
        if files.isEmpty, !fileExists(path) { files = [path + ".ecdsa", path + ".rsa"].filter(fileExists) }
        let dropsExtension: Bool = globalSection.lastLine(withKeyword: "ssl-load-extra-del-ext") != nil
        return (files.isEmpty ? [path] : files).map { file in
            let key: String = file.dropLast(dropsExtension && file.hasSuffix(".crt") ? 4 : 0) + ".key"
            let text: String = String(decoding: (try? environment.readFile(at: file)) ?? [], as: UTF8.self)
            return text.contains("PRIVATE KEY") || !fileExists(key)
                ? .text(file) : ["certificate": .text(file), "key": .text(key)]
        }
    }
}
