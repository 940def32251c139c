#!/usr/bin/env python3
"""Writes a container image as a file for `docker load` and its like, without an engine: what the last stage of the Dockerfile says.

  Packaging/container/image.py FILES NAME ARCHITECTURE >IMAGE

FILES          a tar archive of the folder that collect.sh has filled
NAME           such as apus:1.2.0
ARCHITECTURE   as Debian calls it: amd64 or arm64
"""

import hashlib
import io
import json
import pathlib
import re
import sys
import tarfile
import time

OWN_FOLDERS = ["var/lib/apus", "run/apus"]
UNITS = {"s": 10**9, "m": 60 * 10**9}


def settings(dockerfile):
    """The image's settings, as engines keep them."""
    last = dockerfile.rpartition("\nFROM ")[2]
    words = dict(re.findall(r"^([A-Z]+) (.*)$", last, re.MULTILINE))
    options, _, test = words["HEALTHCHECK"].partition("CMD ")
    times = {name: int(number) * UNITS[unit] for name, number, unit in re.findall(r"--([\w-]+)=(\d+)([sm])", options)}
    return {
        "User": words["USER"],
        "ExposedPorts": {port if "/" in port else f"{port}/tcp": {} for port in words["EXPOSE"].split()},
        "Volumes": {words["VOLUME"]: {}},
        "Entrypoint": json.loads(words["ENTRYPOINT"]),
        "Cmd": json.loads(words["CMD"]),
        "Healthcheck": {
            "Test": ["CMD", *json.loads(test)],
            "Interval": times["interval"],
            "Timeout": times["timeout"],
            "StartPeriod": times["start-period"],
        },
        "WorkingDir": "/",
    }


def layer(files, user):
    """The files as one layer, the same whoever made them, and the time of the program."""
    target = io.BytesIO()
    with tarfile.open(files) as source, tarfile.open(fileobj=target, mode="w", format=tarfile.GNU_FORMAT) as output:
        members = {member.name.partition("/")[2]: member for member in source}
        made = next(int(member.mtime) for name, member in members.items() if name == "usr/bin/apus")
        for name in OWN_FOLDERS:
            members[name] = tarfile.TarInfo(name)
            members[name].type, members[name].mode = tarfile.DIRTYPE, 0o755
            members.setdefault(name.rpartition("/")[0], parent(name))
        for name, member in sorted(members.items()):
            if not name:
                continue
            data = source.extractfile(member) if member.isfile() else None
            member.name, member.mtime, member.uname, member.gname, member.pax_headers = name, made, "", "", {}
            member.uid = member.gid = user if name in OWN_FOLDERS else 0
            output.addfile(member, data)
    return target.getvalue(), made


def parent(name):
    folder = tarfile.TarInfo(name.rpartition("/")[0])
    folder.type, folder.mode = tarfile.DIRTYPE, 0o755
    return folder


def main(files, name, architecture):
    """Writes the image to standard output."""
    config = settings(pathlib.Path(__file__).with_name("Dockerfile").read_text())
    content, made = layer(files, int(config["User"].partition(":")[0]))
    digest = hashlib.sha256(content).hexdigest()
    created = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(made))
    image = json.dumps({
        "architecture": architecture,
        "os": "linux",
        "created": created,
        "config": config,
        "rootfs": {"type": "layers", "diff_ids": [f"sha256:{digest}"]},
        "history": [{"created": created, "created_by": "Packaging/container/image.py"}],
    }).encode()
    identity = hashlib.sha256(image).hexdigest()
    manifest = [{"Config": f"{identity}.json", "RepoTags": [name], "Layers": [f"{digest}/layer.tar"]}]
    with tarfile.open(fileobj=sys.stdout.buffer, mode="w|", format=tarfile.GNU_FORMAT) as output:
        for path, data in [
            (f"{digest}/layer.tar", content),
            (f"{identity}.json", image),
            ("manifest.json", json.dumps(manifest).encode()),
        ]:
            member = tarfile.TarInfo(path)
            member.size, member.mtime = len(data), made
            output.addfile(member, io.BytesIO(data))


if __name__ == "__main__":
    main(*sys.argv[1:])
