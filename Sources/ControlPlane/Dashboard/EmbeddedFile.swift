/// A dashboard file embedded in the executable, so that nothing else needs to be installed.
///
/// The dashboard is plain HTML, CSS and JavaScript in `Files`.
package struct EmbeddedFile: Sendable {
    /// The file name, which is empty for the index page.
    package var name: String
    package var bytes: [UInt8]

    package static var all: [EmbeddedFile] {
        [
            EmbeddedFile(name: "", bytes: PackageResources.page_html),
            EmbeddedFile(name: "page.css", bytes: PackageResources.page_css),
            EmbeddedFile(name: "page.svg", bytes: PackageResources.page_svg),
            EmbeddedFile(name: "page.js", bytes: PackageResources.page_js),
            EmbeddedFile(name: "parts.js", bytes: PackageResources.parts_js),
            EmbeddedFile(name: "charts.js", bytes: PackageResources.charts_js),
            EmbeddedFile(name: "pools.js", bytes: PackageResources.pools_js),
            EmbeddedFile(name: "notices.js", bytes: PackageResources.notices_js),
            EmbeddedFile(name: "side.js", bytes: PackageResources.side_js),
            EmbeddedFile(name: "dialog.js", bytes: PackageResources.dialog_js),
            EmbeddedFile(name: "clients.js", bytes: PackageResources.clients_js),
            EmbeddedFile(name: "rollout.js", bytes: PackageResources.rollout_js),
        ]
    }
}
