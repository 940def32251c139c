import Base

/// A shared table's file consists of a header line and pages (batches of records), each with a four-byte length prefix.
///
/// Loading merges all pages, so changes can be appended. A page ends with a checksum and an end marker; pages without
/// them are read too.
extension SharedTable {
    private static let fileHeader = Array("apus entries 1\n".utf8)
    /// The bytes that end each page (batch of records) in the file, so that reading can resume after a corrupt page.
    private static let pageEndMarker: [UInt8] = [0xF5, 0x70, 0x67, 0xFA]
    private static let trailerSize = 8 + pageEndMarker.count

    private struct FilePage: BinaryPackable {
        var records: [SharedTableRecord] = []

        mutating func pack(_ packer: inout BinaryPacker) {
            packer.packList(&records)
            // The format has three unused fields after the records, and readers expect the checksum only after them.
            for var unused in [0, 0, 0] { packer.packInteger(&unused) }
        }
    }

    /// What loading found out about a file.
    enum FileCondition {
        case intact
        /// The intact pages were merged.
        case damaged
        /// The file is a table in a format that this release does not know.
        case otherVersion
    }

    /// The header and all pages of the table's file, each of which is encoded only when it is requested.
    var fileContents: AnyIterator<[UInt8]> {
        var header: [UInt8]? = Self.fileHeader
        let pages: AnyIterator<[UInt8]> = filePages(after: 0)
        return AnyIterator { header.take() ?? pages.next() }
    }

    /// The pages to append to the table's file for the keys that changed after the given sequence number.
    func filePages(after sequenceNumber: UInt64) -> AnyIterator<[UInt8]> {
        // A pull's cursor would not do: it skips a key that is written again while the pages are being saved.
        let batches: AnyIterator<[SharedTableRecord]> = batches(after: sequenceNumber)
        var rest: ArraySlice<SharedTableRecord> = []
        return AnyIterator {
            if rest.isEmpty { rest = batches.next()?[...] ?? [] }
            let count: Int = self.recordCountFittingInPage(contentSizes: rest.lazy.map(\.entry.content.count))
            guard count > 0 else { return nil }
            let page: [UInt8] = BinaryPacker.encode(FilePage(records: Array(rest.prefix(count))))
            rest = rest.dropFirst(count)
            var bytes: [UInt8] = withUnsafeBytes(of: UInt32(page.count + Self.trailerSize).bigEndian) { Array($0) }
            bytes.reserveCapacity(bytes.count + page.count + Self.trailerSize)
            bytes += page
            bytes += Self.checksum(of: page[...]) + Self.pageEndMarker
            return bytes
        }
    }

    /// Merges a file's entries page by page.
    func mergeEntries(from file: inout TableFileReader, now: UInt64) throws(SharedTableFileError) -> FileCondition {
        let header: ArraySlice<UInt8> = try file.bytes(at: 0, count: Self.fileHeader.count)
        var isIntact: Bool = header.elementsEqual(Self.fileHeader)
        if !isIntact, header.starts(with: Self.fileHeader.dropLast(2)) { return .otherVersion }
        var (offset, mayHaveMarkers): (Int, Bool) = (Self.fileHeader.count, true)
        while offset < file.size {
            var end: Int = try offset + 4 + file.bytes(at: offset, count: 4).reduce(0) { $0 << 8 | Int($1) }
            if end <= file.size, try Self.mayBePage(offset + 4..<end, in: &file),
                let records = try Self.records(inPage: file.bytes(at: offset + 4, count: end - offset - 4))
            {
                merge(records, now: now)
            } else {
                let markerEnd: Int? = mayHaveMarkers ? try file.end(ofFirst: Self.pageEndMarker, from: offset) : nil
                (isIntact, mayHaveMarkers, end) = (false, markerEnd != nil, markerEnd ?? end)
            }
            offset = end
        }
        return isIntact ? .intact : .damaged
    }

    /// Checks the end of a large range before it is read, because a damaged length can cover most of the file.
    private static func mayBePage(_ range: Range<Int>, in file: inout TableFileReader) throws(SharedTableFileError)
        -> Bool
    {
        guard range.count > TableFileReader.windowSize else { return true }
        let unusedFields: [UInt8] = [0, 0, 0]
        let count: Int = unusedFields.count + trailerSize
        let tail: ArraySlice<UInt8> = try file.bytes(at: range.upperBound - count, count: count)
        return tail.starts(with: unusedFields) || tail.suffix(unusedFields.count).elementsEqual(unusedFields)
            || tail.suffix(pageEndMarker.count).elementsEqual(pageEndMarker)
    }

    private static func records(inPage bytes: ArraySlice<UInt8>) -> [SharedTableRecord]? {
        guard let page = BinaryPacker.decode(FilePage.self, in: Array(bytes)) else { return nil }
        let matchesChecksum = bytes.suffix(trailerSize).starts(with: checksum(of: bytes.dropLast(trailerSize)))
        // Accept a page that was stored without a checksum if its records re-encode to exactly the same bytes.
        return matchesChecksum || BinaryPacker.encode(page)[...] == bytes ? page.records : nil
    }

    private static func checksum(of bytes: ArraySlice<UInt8>) -> [UInt8] {
        let hash = bytes.withUnsafeBytes { bytes in
            var (hash, offset) = (HashMixer.mix(UInt64(bytes.count)), 0)
            while offset + 8 <= bytes.count {
                hash = HashMixer.mix(hash ^ bytes.loadUnaligned(fromByteOffset: offset, as: UInt64.self).littleEndian)
                offset += 8
            }
            return bytes[offset...].reduce(hash) { HashMixer.mix($0 ^ UInt64($1)) }
        }
        return withUnsafeBytes(of: hash.bigEndian) { Array($0) }
    }
}
