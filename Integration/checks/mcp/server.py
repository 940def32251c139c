"""An MCP server that counts the calls of each session in memory: server.py NAME PORT"""

import collections
import sys

from mcp.server.fastmcp import Context, FastMCP

NAME, PORT = sys.argv[1:]
server = FastMCP(NAME, port=int(PORT))
calls = collections.Counter()


@server.tool()
def count(context: Context) -> str:
    calls[context.session] += 1
    return f"{NAME} {calls[context.session]}"


server.run("streamable-http")
