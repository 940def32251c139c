package import ApusConfiguration
import Base
import HTTPWire
import Synchronization

/// Reads the files of error pages, and keeps each for all routes that use it.
///
/// Blocks, so never on an event loop.
package final class PageShelf: Sendable {
    /// The most bytes of a page: enough for embedded pictures.
    static let sizeMax = 1 << 20

    private let pages = Mutex<[String: PageText]>([:])

    package init() {}

    func page(at path: String, as format: Answers.ErrorPage.Format) throws(PageFault) -> PageText {
        if let page = self.pages.withLock({ $0[path] }) { return page }
        let page = try Self.read(path, as: format)
        self.pages.withLock { $0[path] = page }
        return page
    }

    private static func read(_ path: String, as format: Answers.ErrorPage.Format) throws(PageFault) -> PageText {
        let bytes: [UInt8]
        do throws(FileFailure) {
            bytes = try NamedFile(path: path, sizeMax: self.sizeMax, isRegular: true).bytes
        } catch {
            throw PageFault("\(path): cannot be read: \(error.text)")
        }
        guard bytes.count <= self.sizeMax else { throw PageFault("\(path): is larger than 1 MiB; make it smaller") }
        guard let text = String(validating: bytes, as: UTF8.self) else {
            throw PageFault("\(path): is no UTF-8; save it as that")
        }
        switch format {
        case .html: return PageText(text, format: .html)
        case .json: return PageText(text, format: .json)
        case .txt: return PageText(text, format: .text)
        case .http: return try self.wholeAnswer(text, path)
        }
    }

    /// The page in a file of HAProxy's, which begins with the answer's head.
    private static func wholeAnswer(_ text: String, _ path: String) throws(PageFault) -> PageText {
        let gap = text.firstRange(of: "\r\n\r\n") ?? text.firstRange(of: "\n\n")
        guard text.hasPrefix("HTTP/"), let gap else {
            throw PageFault(
                "\(path): has no head of an answer, from HTTP/ to an empty line; rename what is a page to .html"
            )
        }
        let lines = text[..<gap.lowerBound].split(whereSeparator: \.isNewline)
        let field = lines.first { $0.lowercased().hasPrefix("content-type:") }
        let type = field.map { $0.dropFirst("content-type:".count).drop { $0 == " " } }.map(String.init) ?? "text/html"
        guard type.utf8.allSatisfy({ (0x20...0x7E).contains($0) }) else {
            throw PageFault("\(path): its Content-Type has characters that are not ASCII; remove them")
        }
        let format: AnswerFormat =
            switch TemplatePlace(contentType: type) {
            case .markup: .html
            case .json: .json
            default: .text
            }
        return PageText(String(text[gap.upperBound...]), format: format, contentType: type)
    }
}

/// Why a page's file cannot be used, and what to do about it.
package struct PageFault: Error, CustomStringConvertible {
    package let description: String

    /// A page that cannot be used for this reason.
    init(_ description: String) { self.description = description }

    /// What is wrong with a file that a configuration names as a page; empty when it can be used.
    package static func problems(ofPage path: String) -> [FileProblem] {
        let ending = path.lowercased().split(separator: ".").last.map(String.init) ?? ""
        do throws(PageFault) {
            _ = try PageShelf().page(at: path, as: Answers.ErrorPage.Format(rawValue: ending) ?? .html)
            return []
        } catch {
            return [FileProblem(error.description)]
        }
    }
}
