import EventLoops
import Files

/// Caches small files for one event loop iteration.
///
/// Requests for the same file in one iteration share a lookup. A client's next request still sees a changed file,
/// because it is read in a later iteration.
final class PerIterationFileCache: SocketSource {
    private struct Key: Hashable {
        let folder: ObjectIdentifier
        let path: [UInt8]
        let codings: [UInt8]
    }

    private static let countMax = 64
    private var answers: [Key: FileResponse] = [:]

    /// Looks up a file without blocking on the disk.
    func answer(_ question: StaticFileLookup, of folder: StaticFileServer, on worker: Worker) throws(StaticFileError) -> FileResponse {
        guard question.isPlain else { return try folder.answer(question, mayWait: false) }
        let wanted = Key(folder: ObjectIdentifier(folder), path: question.path, codings: question.codings)
        if let known = self.answers[wanted] { return known }
        let answer = try folder.answer(question, mayWait: false)
        if case .small = answer, self.answers.count < Self.countMax {
            self.answers[wanted] = answer
            if self.answers.count == 1 { worker.tellAtTurnEnd(self) }
        }
        return answer
    }

    override func turnEnded() { self.answers.removeAll(keepingCapacity: true) }
}
