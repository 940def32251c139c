import Base

/// What the imports of FastCGI from nginx and HAProxy share.
enum ImportedFastCGI {
    /// A directive without a safe translation.
    struct Unsupported: Error {
        let source: ImportedRoute.SourceDirective
        let advice: String
    }

    static let pathInfoAdvice: String = "Apus splits a path only after the first .php script: set 'fastcgi' manually"

    static let headerDifferences: String =
        "Scripts get repeated headers joined, and no HTTP_CONNECTION or HTTP_TRANSFER_ENCODING."

    /// Whether a regex splits a path after `.php`, such as `^(.+?\.php)(/.*)$`.
    static func isUsualPathInfoRegex(_ regex: String) -> Bool {
        regex.contains(compiledOnce(#/^\^\(/?\.[+*]\??\\\.php\)\(\|?\\?/?\.[+*]\|?\)\??\$$/#))
    }

    /// Reports how a rule for all `.php` files behaves differently in Apus.
    static func reportCaveats(
        ofAllScriptsAt source: ImportedRoute.SourceDirective,
        to diagnostics: ImportDiagnosticCollector
    ) {
        diagnostics.add(
            .mayBreak,
            source,
            "Apus does not check that a script exists, so /upload/x.php could run the file /upload: "
                + "keep the default of php-fpm's security.limit_extensions"
        )
        diagnostics.add(
            .mayBreak,
            source,
            "scripts in a directory whose name has a dot get 404: add a pattern such as /v1.2/**.php to fastcgi.scripts"
        )
    }
}
