"""Mounts a directory with FUSE. Reads hang while the file STATE/hang exists, and opens while STATE/hang-open does.
Both then create STATE/hung.

usage: filesystem.py SOURCE MOUNT-POINT STATE
"""

import sys
import time
from pathlib import Path

from fusepy import FUSE, Operations

source, mount_point, state = map(Path, sys.argv[1:])


class HangingFileSystem(Operations):
    def __init__(self):
        self.seen_reads = set()

    def getattr(self, path, fh=None):
        status = (source / path[1:]).stat()
        return {key: getattr(status, key) for key in ("st_mode", "st_size", "st_mtime", "st_nlink")}

    def open(self, path: str, flags: int) -> int:
        while (state / "hang-open").exists():
            (state / "hung").touch()
            time.sleep(0.05)
        return 0

    def read(self, path, size, offset, fh):
        if (state / "hang").exists():
            # A repeated read stands for cached data that the client must validate with the server again.
            while (offset in self.seen_reads or offset >= 1 << 20) and (state / "hang").exists():
                (state / "hung").touch()
                time.sleep(0.05)
            self.seen_reads.add(offset)
        with open(source / path[1:], "rb") as file:
            file.seek(offset)
            return file.read(size)


FUSE(HangingFileSystem(), str(mount_point), foreground=True, direct_io=True, entry_timeout=600)
