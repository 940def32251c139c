import Base
import ConfigurationReader

/// The `fastcgi` settings for a location with `fastcgi_pass`, which run no script that nginx would not.
struct NginxFastCGILocation {
    typealias Unsupported = ImportedFastCGI.Unsupported

    /// The scripts that an internal redirect leads to.
    struct Redirect {
        /// The scripts' request paths.
        var scripts: [String]
        /// Whether the original path follows the script's.
        var appendsPath: Bool = false
    }

    /// What SCRIPT_FILENAME says.
    private struct ScriptFiles {
        var mapping: NginxDirectoryMapping
        /// The script's path below the directory, if it is the same for all requests.
        var fixedScript: String?
        var resolvesLinks: Bool = false
    }

    private let scope: NginxScope
    private let pass: NginxDirective
    private let diagnostics: ImportDiagnosticCollector
    private let variables: NginxFastCGIVariables

    init(_ pass: NginxDirective, in scope: NginxScope, diagnostics: ImportDiagnosticCollector) {
        (self.scope, self.pass, self.diagnostics) = (scope, pass, diagnostics)
        self.variables = NginxFastCGIVariables(in: scope, diagnostics: diagnostics)
    }

    /// Returns the settings for an internal redirect, or for the location's own requests.
    func settings(for redirect: Redirect?) throws(Unsupported) -> Settings {
        for name in ["fastcgi_pass_request_headers", "fastcgi_pass_request_body"] {
            guard let directive = scope.lastDirective(name), directive.firstArgument == "off" else { continue }
            throw Unsupported(source: directive.origin, advice: "Apus passes the whole request to the script")
        }
        let files: ScriptFiles = try readScriptFileName()
        let (root, prefix): (String, String) = (files.mapping.directory, files.mapping.prefix)
        let checksWholePath: Bool = try readExistenceTests(root: root)
        let split: NginxDirective? = scope.lastDirective("fastcgi_split_path_info")
        if let split, !ImportedFastCGI.isUsualPathInfoRegex(split.firstArgument) {
            throw Unsupported(source: split.origin, advice: ImportedFastCGI.pathInfoAdvice)
        }
        if redirect?.appendsPath == true, checksWholePath || split == nil && files.fixedScript == nil {
            throw Unsupported(
                source: pass.origin,
                advice: "a path after the script needs fastcgi_split_path_info and no test of $uri"
            )
        }
        // With a fixed script, a test for the requested file is a restriction that Apus cannot apply.
        if files.fixedScript != nil, redirect == nil, let test = existenceTests.first {
            throw Unsupported(
                source: test.origin,
                advice: "Apus cannot require that a file exists before it runs a script"
            )
        }
        var scripts: [String] = files.fixedScript.map { [$0] } ?? []
        if scripts.isEmpty {
            if let redirect { scripts = redirect.scripts } else { scripts = [try scriptPattern()] }
            scripts = scripts.map { $0.hasPrefix(prefix + "/") ? String($0.dropFirst(prefix.count)) : $0 }
        }
        var settings: Settings = Settings()
        settings["root"] = .text(root)
        if files.resolvesLinks { settings["resolve_root"] = "true" }
        if !prefix.isEmpty { settings["prefix"] = .text(prefix) }
        settings["scripts"] = .list(scripts.map { .text($0) })
        let passesPathInfo: Bool = split != nil && variables.passesPathInfo
        if redirect == nil, matchesPathInfo, !checksWholePath {
            if files.fixedScript == nil ? split != nil : passesPathInfo {
                settings["path_info"] = "true"
                variables.reportPathInfo(at: pass, isFixed: files.fixedScript != nil)
            } else if files.fixedScript == nil {
                diagnostics.add(
                    .changed,
                    pass.origin,
                    "a path after the script gets 404: set fastcgi.path_info to allow it"
                )
            }
        }
        let fallback: String? = files.fixedScript ?? (redirect != nil && scripts.count == 1 ? scripts[0] : nil)
        let appendsPath: Bool = redirect?.appendsPath == true && passesPathInfo
        settings["fallback"] = .text(fallback.map { $0 + (appendsPath ? "${path}" : "") } ?? "off")
        if appendsPath { variables.reportPathInfo(at: pass, isFixed: false) }
        let ignoresRest: Bool = (redirect?.appendsPath ?? matchesPathInfo) && !passesPathInfo
        if let script = files.fixedScript, ignoresRest || redirect?.scripts ?? [onlyScript ?? ""] != [prefix + script] {
            variables.reportScriptName(prefix + script, at: pass)
        }
        let params: Settings = try variables.params(root: root, resolvesLinks: files.resolvesLinks)
        if !params.isEmpty { settings["params"] = .mapping(params) }
        return settings
    }

    private func readScriptFileName() throws(Unsupported) -> ScriptFiles {
        let directive: NginxDirective? = variables.directive(for: "SCRIPT_FILENAME")
        guard let text = directive.flatMap(variables.value), var files = scriptFiles(named: text) else {
            throw Unsupported(
                source: (directive ?? pass).origin,
                advice:
                    "SCRIPT_FILENAME must be a fixed directory and $fastcgi_script_name or a fixed name: set 'fastcgi' manually"
            )
        }
        files.resolvesLinks = text.contains("$realpath_root")
        return files
    }

    private func scriptFiles(named name: String) -> ScriptFiles? {
        if name == "$request_filename" { return scope.directoryMapping.map { ScriptFiles(mapping: $0) } }
        let text: String = variables.withDocumentRoot(name)
        if let mapping = location?.directoryMapping(of: text) { return ScriptFiles(mapping: mapping) }
        let variable: String = "$fastcgi_script_name"
        let path: String = text.hasSuffix(variable) ? String(text.dropLast(variable.count)) : text
        guard path.hasPrefix("/"), !path.contains("$"), !path.contains("*") else { return nil }
        if path != text {
            return ScriptFiles(mapping: .init(prefix: "", directory: RouteMatchBuilder.withoutTrailingSlash(path)))
        }
        let mapping: NginxDirectoryMapping =
            scope.directoryMapping.flatMap { path.hasPrefix($0.directory + "/") ? $0 : nil }
            ?? .init(prefix: "", directory: String(NginxImporter.baseDirectory(of: path).dropLast()))
        return ScriptFiles(mapping: mapping, fixedScript: String(path.dropFirst(mapping.directory.count)))
    }

    private var location: NginxLocation? { scope.enclosingLocations.last.map(NginxLocation.init) }

    /// The path of the only script that the location matches, if it names one.
    private var onlyScript: String? {
        guard let location else { return nil }
        let pattern: String = location.pathPattern
        if location.kind == .exact { return pattern.contains("*") || pattern.hasSuffix("/") ? nil : pattern }
        let name: Substring = pattern.dropFirst().prefix(while: \.isLiteralInPathRegex)
        let endings: [Substring] = ["$", "(/|$)", "($|/)", "(?:/|$)", "(?:$|/)"].map { #"\.php"# + $0 }
        return pattern.hasPrefix("^/") && !name.hasSuffix("/") && endings.contains(pattern[name.endIndex...])
            ? name + ".php" : nil
    }

    /// The pattern for the scripts that the location's own requests may run.
    private func scriptPattern() throws(Unsupported) -> String {
        if let onlyScript { return onlyScript }
        // Apus runs index.php for a directory, which only these locations do too or never get.
        let index: String? = scope.lastDirective("fastcgi_index")?.firstArgument
        guard location?.kind == .regex ? namesPHPFiles(location) : index == "index.php" || namesPHPFiles(location)
        else {
            throw Unsupported(
                source: pass.origin,
                advice: "only locations for .php files are imported: set 'fastcgi' manually"
            )
        }
        ImportedFastCGI.reportCaveats(ofAllScriptsAt: pass.origin, to: diagnostics)
        return "/**.php"
    }

    private func namesPHPFiles(_ location: NginxLocation?) -> Bool {
        location?.pathPattern.contains(compiledOnce(#/\.\]?(\((\?:)?(\w+\|)*)?php/#)) == true
    }

    /// Whether requests with a path after the script reach the location.
    private var matchesPathInfo: Bool {
        location.map { $0.kind != .exact && !["php$", "php)$"].contains(where: $0.pathPattern.hasSuffix) } ?? true
    }

    private var existenceTests: [NginxDirective] {
        (scope.enclosingLocations.last?.block ?? []).filter { $0.name == "try_files" || $0.testsScriptExistence }
    }

    /// Accepts the tests that php-fpm repeats, and returns whether one needs a file for the whole path.
    private func readExistenceTests(root: String) throws(Unsupported) -> Bool {
        for test in existenceTests {
            let paths: [String] = test.name == "if" ? [] : test.arguments.dropLast()
            guard root == scope.directoryMapping?.directory,
                paths.allSatisfy(["$uri", "$uri/", "$fastcgi_script_name"].contains)
            else {
                throw Unsupported(
                    source: test.origin,
                    advice: "Apus cannot test for these files: set 'fastcgi' manually"
                )
            }
            if test.name == "try_files", test.arguments.last != "=404" {
                diagnostics.add(.changed, test.origin, "a script that does not exist gets 404 from php-fpm")
            } else if !scope.isOn("proxy_intercept_errors"),
                scope.peek("error_page").contains(where: { $0.errorStatuses.contains(404) })
            {
                diagnostics.add(
                    .changed,
                    test.origin,
                    "a script that does not exist gets the 404 of php-fpm, not the error page"
                )
            }
        }
        return existenceTests.contains { !$0.text.contains("fastcgi_script_name") }
    }

}

extension NginxDirective {
    /// Whether this is an `if` that responds with 404 for a script that does not exist.
    var testsScriptExistence: Bool {
        guard name == "if", block?.map(\.text) == ["return 404"],
            let words = NginxConditionTranslator.conditionTokens(of: self), words.count == 2
        else { return false }
        return ["!-f", "!-e"].contains(words[0])
            && ["$document_root$fastcgi_script_name", "$request_filename"].contains(words[1])
    }
}

extension NginxLocation {
    var fastCGIPass: NginxDirective? { directive.block?.last { $0.name == "fastcgi_pass" } }
    var hasBackend: Bool { isProxied || fastCGIPass != nil }
}
