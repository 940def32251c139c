package import ApusConfiguration

/// Makes a configuration of Apus of files for another program.
///
/// It reads nothing itself: files come from ``Surroundings``.
package struct Importer {
    /// Reads the files.
    let surroundings: any Surroundings
    /// What is wrong with a PCRE2 expression; nil for a good one.
    let checkRegex: (String) -> String?

    /// The result of an import.
    package struct Outcome: Sendable {
        package var text: String
        /// Remarks on directives that were not simply carried over, the gravest first.
        package var remarks: [Remark]
        /// Errors in the configuration that was made; none unless this module has a fault.
        package var errors: [String]
        /// What to run on the host before the configuration is used there.
        package var commands: [String] = []
    }

    /// Why there is no result.
    package struct Failure: Error, Equatable {
        /// What is wrong, one thing a line.
        package var lines: [String]
    }

    /// Reads from a host's files.
    ///
    /// `checkRegex`: Gives what is wrong with a PCRE2 expression, nil when it is valid.
    package init(surroundings: any Surroundings, checkRegex: @escaping (String) -> String?) {
        self.surroundings = surroundings
        self.checkRegex = checkRegex
    }

    /// The configuration that does what the files say, all of one program.
    ///
    /// `product`: Which, where the files do not tell. `host`: Where it is to be used, if the package is there.
    package func outcome(
        of paths: [String],
        for product: Product? = nil,
        on host: PackagedHost? = nil
    ) throws(Failure) -> Outcome {
        var files: [SourceFile] = []
        for path in paths { files.append(try file(path)) }
        guard let product = product ?? files.lazy.compactMap({ Product.of($0.text) }).first else {
            throw Failure(lines: [
                "\(paths.first ?? "-"):1: error: says nothing of nginx, HAProxy or Envoy; name the program with --from"
            ])
        }
        let remarks = Remarks()
        var site: Site
        switch product {
        case .nginx: site = try NginxImport(surroundings: surroundings, remarks: remarks).site(of: files)
        case .haproxy: site = try HAProxyImport(surroundings: surroundings, remarks: remarks).site(of: files)
        case .envoy: site = try EnvoyImport(remarks: remarks).site(of: files)
        }
        site.trustFronts(remarks, of: product.name)
        site.leaveOutMissingFiles(surroundings, remarks, of: Place(file: files[0].name, line: 1))
        site.resolvePorts()
        site.finish(remarks)
        site.tellCommonDifferences()
        site.tellDefaults(of: product.name)
        site.comments.insert("Made by `apus import` of \(paths.joined(separator: ", ")).", at: 0)
        let commands = host?.join(&site, surroundings) ?? []
        let errors = Repair(surroundings: surroundings, checkRegex: checkRegex, remarks: remarks, file: files[0].name)
            .mend(&site)
        let order = remarks.all.enumerated().sorted { ($0.element.kind, $0.offset) < ($1.element.kind, $1.offset) }
        return Outcome(
            text: Writer.text(of: site),
            remarks: order.map(\.element),
            errors: errors,
            commands: commands
        )
    }

    private func file(_ path: String) throws(Failure) -> SourceFile {
        do throws(UnreadableFile) {
            return SourceFile(name: path, bytes: try surroundings.bytes(of: path))
        } catch {
            let reason = if case .failure(let reason) = error { reason } else { "is a directory; name the files in it" }
            throw Failure(lines: ["\(path):1: error: cannot be read: \(reason)"])
        }
    }
}

/// A file of another program.
struct SourceFile {
    /// Its name, as it was given or included.
    var name: String
    var bytes: [UInt8]

    var text: String { Document.text(of: bytes) }
}
