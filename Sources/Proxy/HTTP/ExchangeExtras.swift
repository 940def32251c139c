import Backends
import EventLoops
import HTTPWire
import NIOCore
import Routing

/// State that most exchanges do without.
///
/// It is made for those whose route answers, looks at the body or mirrors, and for those that ask for another protocol. All of it
/// outlives the phase that finds it out; what only the next call needs is passed on to that.
final class ExchangeExtras {
    /// What the route writes with values of the request; nil for a route without such texts.
    var written: RouteTemplates.Written?
    /// The values of the request for an error text of the node's own; nil where the head that a backend gets is enough.
    var notes: AnswerNotes?
    var file: FileBody?
    var compressed: CompressedBody?
    /// The tags of the client's cached copies, where the backend knows them by others; see ``EncodedTag``.
    var knownTags: [UInt8]?
    /// Nil once all is known that the pick of a backend needs.
    var pause: Pause?
    /// Bytes of a body that was inspected and not yet sent to the backend.
    var waitingBytes = 0
    /// Whether the request has a login that counts for the backend's whole connection.
    var logsInConnection = false
    /// The copy that is being built for another pool.
    var mirror: MirrorCopy?
    /// Why the backend's answer was refused.
    var fault: AnswerFault?
    /// Backends that failed, each with its reason, where the exchange has a line in the access log.
    var failedAttempts = ""
    /// The access log that the exchange's line was begun for, where a reload has put another in its place.
    var accessLog: LoopAccessLog?
    /// How fast the client sends its body; nil where that does not matter.
    var pace: ClientPace?
    /// How fast the client reads its answer; nil as long as it does not hold that up, or where it does not matter.
    var readingPace: ClientPace?
    /// The earlier attempt, while two backends have the request (``Hedge``); nil while only one has it.
    var earlier: Attempt?
    /// Whether two backends have the request.
    var isHedged: Bool { self.earlier != nil }
    /// Set while the exchange waits for a backend to come back, and when it looks for one again.
    var awaited: Exchange.AwaitedReturn?
    /// Why no backend that was tried could have the request, before it entered the pool's queue.
    var reasonBefore: AnswerReason?
    var slots = RequestSlots()
    /// Whom the request may count against, by each rule of `ban`.
    var suspects: [Suspect] = []
    /// Whether its password or token was wrong.
    var hasFailedToSignIn = false
    /// The protocol that the backend was asked to change to, as the client wrote it; nil for none.
    var upgrade: [UInt8]?
    /// Names of the answer's trailers that belong to the backend's connection, and are not forwarded.
    var responseHopNames = FieldNames()
    /// Names of the request's trailers that belong to the client's connection or say who the client is, and are not forwarded.
    var requestHopNames = FieldNames()

    /// Memory that this holds, in bytes, as an event loop counts it.
    var heldBytes: Int {
        (self.pause?.heldBytes ?? 0) + self.waitingBytes + (self.mirror?.heldBytes ?? 0)
    }

    /// Releases what counts until the exchange's end.
    func release(on worker: Worker) {
        worker.heldBytes -= self.heldBytes
        self.slots.releaseAll()
        self.compressed?.end()
    }

    /// The body that is being read to find the route, which is no longer kept here: a second copy would have to be copied before
    /// it grows.
    func takeHeldBody() -> HeldBody? {
        guard case .route(let held)? = self.pause else { return nil }
        self.pause = nil
        return held
    }
}

/// What a request waits for before a backend is picked for it, with all that is known of it by then.
enum Pause {
    /// Its body, on which its route depends.
    case route(HeldBody)
    /// The proof of who its client is.
    case authentication(UnprovenRequest)
    /// What the disk has for it.
    case file(FileRequest)
    /// Its whole body, which the pool wants to have first.
    case body(BodyReader)

    /// What a pause is for, without what it keeps.
    enum Purpose { case route, authentication, file, body }

    var purpose: Purpose {
        switch self {
        case .route: .route
        case .authentication: .authentication
        case .file: .file
        case .body: .body
        }
    }

    /// The request that waits for an answer from elsewhere; nil for one that waits for its body.
    var request: HeldRequest? {
        switch self {
        case .authentication(let held): held
        case .file(let held): held
        case .route, .body: nil
        }
    }

    /// Memory that this holds, in bytes.
    var heldBytes: Int {
        if case .route(let held) = self { return held.heldBytes }
        return self.request?.heldBytes ?? 0
    }
}
