"""Mounts a FUSE file system that discards all writes, and hangs while this process is stopped: disk.py MOUNT-POINT"""

import stat
import sys

from fusepy import FUSE, Operations


class Disk(Operations):
    # Without this operation, a process can exit while the file system hangs.
    flush = None

    def getattr(self, path: str, fh: int | None = None) -> dict[str, int]:
        return {"st_mode": (stat.S_IFDIR if path == "/" else stat.S_IFREG) | 0o777, "st_nlink": 1}

    def write(self, path: str, data: bytes, offset: int, fh: int) -> int:
        return len(data)


FUSE(Disk(), sys.argv[1], foreground=True, direct_io=True, attr_timeout=0, entry_timeout=0)
