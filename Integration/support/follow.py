"""Runs the `sh` blocks of a page in one shell, and compares their output with the `text` block that follows: follow.py PAGE"""

import re
import subprocess
import sys
import time
from pathlib import Path

MARKER = "exit status of the block:"
# A block with just one of these commands shows a state that the page tells the reader to wait for. No other block is repeated.
WAITS = re.compile(r"(ssh \S+ )?(sudo )?apus (pools|status|members|diff)[^\n|;&]*\n")
# The caller provides the package.
BUILD = "./Packaging/build-deb.sh\n"


def run(shell: subprocess.Popen[str], commands: str) -> tuple[str, bool]:
    """Returns the output, and whether a command failed. `wait` reports a signal and `apus diff` a difference; neither is a failure."""
    assert shell.stdin and shell.stdout
    shell.stdin.write("failed=0; trap '[[ $BASH_COMMAND == wait* || $BASH_COMMAND == *apus\\ diff ]] || failed=1' ERR\n")
    shell.stdin.write(f"{{\n{commands}}} </dev/null\necho {MARKER}$failed\n")
    shell.stdin.flush()
    output = ""
    for line in shell.stdout:
        text, marker, status = line.partition(MARKER)
        output += text
        if marker:
            return output, status.strip() != "0"
    sys.exit(f"the shell exited during:\n{commands}{output}")


def matches(expected: str, output: str) -> re.Match[str] | None:
    """Ignores column widths. `...` stands for any text in a line, or on a line by itself for any lines."""
    lines = [" ".join(line.split()) for line in expected.splitlines()]
    pattern = "".join(r"(.*\n)*" if line == "..." else ".*".join(map(re.escape, line.split("..."))) + "\n" for line in lines)
    return re.fullmatch(pattern, "".join(" ".join(line.split()) + "\n" for line in output.splitlines()))


def main() -> None:
    blocks = re.findall(r"^```sh\n(.*?)^```\n(?:\n```text\n(.*?)^```\n)?", Path(sys.argv[1]).read_text(), re.S | re.M)
    shell = subprocess.Popen(["bash"], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
    for commands, expected in blocks:
        if commands == BUILD:
            continue
        deadline = time.monotonic() + (60 if WAITS.fullmatch(commands) else 0)
        while True:
            output, failed = run(shell, commands)
            if not failed and (not expected or matches(expected, output)):
                break
            if time.monotonic() >= deadline:
                sys.exit(f"FAILED\n{commands}expected:\n{expected}got:\n{output}")
            time.sleep(0.5)
        print("ok", commands.splitlines()[-1], flush=True)


main()
