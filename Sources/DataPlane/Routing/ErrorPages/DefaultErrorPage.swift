package import HTTPWire

/// The built-in error pages, used when no custom page is configured.
package enum DefaultErrorPage {
    /// Renders the default error body in `format`; nil for plain text, where the body is just the status.
    package static func body(_ info: ErrorResponseInfo, as format: LocalResponseFormat) -> String? {
        switch format {
        case .text: nil
        case .json: self.problemDetails(info)
        case .html: self.htmlPage(info)
        }
    }

    /// An RFC 9457 problem details document of type `about:blank`.
    private static func problemDetails(_ info: ErrorResponseInfo) -> String {
        let request = info.requestID.isEmpty ? "" : ",\"request_id\":\"\(self.escaped(info.requestID, for: .json))\""
        return """
            {"type":"about:blank","title":"\(info.statusPhrase)","status":\(info.status),"time":"\(info.time)"\(request)}

            """
    }

    /// A self-contained HTML page.
    ///
    /// Its footer has the details that a user can quote to support.
    private static func htmlPage(_ info: ErrorResponseInfo) -> String {
        let (title, advice) = self.titleAndAdvice(for: info.status)
        return self.htmlPage(info, title: title, advice: advice, link: nil)
    }

    /// Renders the page with custom wording and an optional link to a next step.
    package static func htmlPage(
        _ info: ErrorResponseInfo,
        title: String,
        advice: String,
        link: (text: String, target: String)?
    )
        -> String
    {
        let anchor = link.map { " <a href=\"\(self.escaped($0.target, for: .markup))\">\($0.text)</a>" } ?? ""
        let request = info.requestID.isEmpty ? "" : "<br>\(self.escaped(info.requestID, for: .markup))"
        return """
            <!doctype html>
            <html lang="en">
            <meta charset="utf-8">
            <meta name="viewport" content="width=device-width, initial-scale=1">
            <title>\(info.status) \(info.statusPhrase)</title>
            <style>
            :root { color-scheme: light dark; --ground: #f5f6f8; --text: #20252c; --quiet: #667080; --line: #d9dde3 }
            @media (prefers-color-scheme: dark) {
              :root { --ground: #15181c; --text: #e7eaee; --quiet: #98a2b0; --line: #2e343c }
            }
            body { margin: 0; min-height: 100vh; display: grid; place-items: center; background: var(--ground);
              color: var(--text); font: 1.0625rem/1.55 system-ui, sans-serif }
            main { box-sizing: border-box; width: min(100%, 34rem); padding: 2rem }
            h1 { margin: 0 0 .5rem; font-size: 1.75rem; line-height: 1.25; text-wrap: balance }
            p { margin: 0 }
            .status { margin-bottom: .75rem; color: var(--quiet) }
            .facts { margin-top: 2rem; padding-top: 1rem; border-top: 1px solid var(--line); color: var(--quiet);
              font: .875rem/1.5 ui-monospace, monospace; overflow-wrap: anywhere }
            </style>
            <main>
            <p class="status">\(info.status) \(info.statusPhrase)</p>
            <h1>\(title)</h1>
            <p>\(self.escaped(advice, for: .markup))\(anchor)</p>
            <p class="facts">\(info.time)\(request)</p>
            </main>
            </html>

            """
    }

    /// The title and advice shown for a status.
    private static func titleAndAdvice(for status: Int) -> (title: String, advice: String) {
        switch status {
        case 401: ("You need to sign in", "This page requires an account.")
        case 403: ("Access denied", "If you need access, contact the site administrator.")
        case 404, 410: ("Page not found", "Check the address for typing errors, or start from the home page.")
        case 408: ("The request timed out", "Your request did not arrive in time. Please try again.")
        case 413: ("The request is too large", "The data you sent exceeds the size limit of this site.")
        case 414, 431: ("The request is too long", "Deleting the cookies of this site in your browser may help.")
        case 429: ("Too many requests", "Please wait a moment before you try again.")
        case 400..<500: ("Invalid request", "The site could not process the request.")
        case 502...504: ("The site is not available right now", "Please try again in a few minutes.")
        default: ("Something went wrong", "The site had an internal error. Please try again later.")
        }
    }

    private static func escaped(_ text: String, for context: TemplateEscapingContext) -> String {
        var output: [UInt8] = []
        output.reserveCapacity(text.utf8.count)
        context.write(text.utf8, .text, to: &output)
        return String(decoding: output, as: UTF8.self)
    }
}
