import ApusConfiguration
package import Base
package import FastCGI
import Glibc
package import NIOCore

extension FastCGIRequest {
    /// A hung file system occupies threads only for its own roots, since each caller waits for one result at a time.
    private static let rootQueue: BlockingQueue = BlockingQueue(maxThreads: 256)

    /// Whether a backend gets the root without symbolic links; a Unix socket suggests that it has the node's files.
    package func resolvesRoot(for endpoint: Endpoint) -> Bool {
        if let resolvesRoot = self.application.resolvesRoot { return resolvesRoot }
        return if case .unix = endpoint { true } else { false }
    }

    /// Resolves the symbolic links in the root on another thread.
    package func resolveRoot(on eventLoop: any EventLoop) -> EventLoopFuture<[UInt8]> {
        let root: String = self.application.root
        let promise: EventLoopPromise<[UInt8]> = eventLoop.makePromise()
        Self.rootQueue.run {
            guard let path = realpath(root, nil) else { throw IOError(errnoCode: errno, reason: "realpath") }
            defer { free(path) }
            return Array(UnsafeRawBufferPointer(start: path, count: strlen(path)))
        } completion: {
            promise.completeWith($0)
        }
        return promise.futureResult
    }
}
