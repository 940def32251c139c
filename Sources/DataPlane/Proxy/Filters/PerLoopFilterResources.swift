import NIOCore

/// The caches and schedulers that filters keep on each event loop.
struct PerLoopFilterResources {
    let files: LoopFileFinder = LoopFileFinder()
    let fastCGIRoots: FastCGIRootResolver = FastCGIRootResolver()
    let compressionScheduler: CompressionScheduler

    init(eventLoop: any EventLoop) { self.compressionScheduler = CompressionScheduler(eventLoop: eventLoop) }
}
