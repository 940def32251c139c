import ApusConfiguration
import Base
import Glibc
import Rollouts
import Statistics

/// One node's folder of rollouts: their book, their bundles, and the files of those that it checks or serves; all functions block.
struct RolloutStore: Sendable {
    private static let firstLine = Array("apus rollouts 1\n".utf8)

    private let path: String
    private let settings: Configuration.Rollouts

    /// Nil for a host that takes no rollouts.
    init?(of configuration: Configuration, node name: String) {
        guard let settings = configuration.rollouts else { return nil }
        (self.path, self.settings) = (
            "\(configuration.node.stateDirectory)/rollouts-\(PercentText.encode(name))", settings
        )
    }

    /// Empty without one; one that cannot be read is moved aside, and the members have it.
    func readBook() -> RolloutBook {
        guard let bytes = try? NamedFile(path: "\(self.path)/book", sizeMax: 16 << 20, isRegular: true).bytes else {
            return RolloutBook()
        }
        let book =
            bytes.starts(with: Self.firstLine)
            ? Packer.value(RolloutBook.self, in: Array(bytes.dropFirst(Self.firstLine.count))) : nil
        if book == nil { FileBytes.move("\(self.path)/book", to: "\(self.path)/book.damaged") }
        return book ?? RolloutBook()
    }

    /// Writes the book, and removes the bundles that it does not name, but for the one that is served.
    func write(_ book: RolloutBook, serving edition: Edition?) throws(BadConfiguration) {
        try self.write("book", Self.firstLine + Packer.bytes(book))
        let unpacked = Set([edition, book.current?.edition, book.current?.base].compactMap { $0?.hash })
        let kept = book.hashes.union(unpacked)
        for name in FileBytes.names(in: self.path) where !name.hasPrefix("book") && !name.hasPrefix(".") {
            let hash = String(name.prefix { $0 != "." })
            if !(name == hash ? kept : unpacked).contains(hash) { unlink("\(self.path)/\(name)") }
        }
    }

    /// Nil for one that is not there, or is damaged.
    func readBundle(_ hash: String) -> [UInt8]? {
        guard hash.allSatisfy(\.isHexDigit) else { return nil }
        let file = try? NamedFile(
            path: "\(self.path)/\(hash)",
            sizeMax: ConfigurationBundle.packedSizeMax,
            isRegular: true
        )
        return file.flatMap { ConfigurationBundle.hash(of: $0.bytes) == hash ? $0.bytes : nil }
    }

    /// Keeps a bundle whose hash has been checked, and writes each of its files; no name of these decides where that is.
    func unpack(_ packed: [UInt8], hash: String) throws(BadConfiguration) -> SharedPart {
        guard let bundle = Packer.value(ConfigurationBundle.self, in: packed), let first = bundle.files.first,
            bundle.files.count <= ConfigurationBundle.limits.files
        else { throw BadConfiguration(["error: the files are damaged, or of a later release"]) }
        try self.write(hash, packed, unlessThere: true)
        var places: [String: String] = [:]
        for (index, file) in bundle.files.enumerated() {
            // The ending tells the format of an error page.
            let name =
                "\(hash).\(index).\(PercentText.encode(String(file.path.suffix(20).reversed().prefix { $0 != "/" }.reversed())).suffix(100))"
            try self.write(name, file.bytes, unlessThere: true)
            places[file.path] = "\(self.path)/\(name)"
        }
        return SharedPart(name: first.path, places: places, matches: bundle.matches, folder: self.settings.folder)
    }

    private func write(_ name: String, _ bytes: [UInt8], unlessThere: Bool = false) throws(BadConfiguration) {
        let path = "\(self.path)/\(name)"
        if unlessThere, (try? NamedFile(path: path, sizeMax: bytes.count, isRegular: true))?.bytes == bytes { return }
        mkdir(self.path, 0o700)
        do throws(FileBytes.Failure) {
            try FileBytes.replace(path, with: bytes, isPrivate: true)
        } catch {
            throw BadConfiguration([
                "error: \(self.path) cannot keep it: \(error.text); look at node.state_directory and its disk"
            ])
        }
    }
}
