"""Runs MCP sessions across the nodes, kills the last node, and prints one line per check: clients.py LAST-PID PORT..."""

import asyncio
import contextlib
import datetime
import os
import signal
import sys

import httpx
from mcp import ClientSession, McpError
from mcp.client.streamable_http import streamable_http_client

LAST_PID, *PORTS = map(int, sys.argv[1:])
SESSIONS = 9
closing_statuses = []


class RotatingTransport(httpx.AsyncHTTPTransport):
    """Sends each request to the next live node."""

    def __init__(self, first):
        super().__init__()
        self.position = first

    async def handle_async_request(self, request):
        self.position += 1
        request.url = request.url.copy_with(port=PORTS[self.position % len(PORTS)])
        response = await super().handle_async_request(request)
        if request.method == "DELETE":
            closing_statuses.append(response.status_code)
        return response


def expect(name, actual, expected):
    print(f"ok {name}" if actual == expected else f"FAILED {name}: {actual!r}")


async def open_session(stack, path, number):
    client = await stack.enter_async_context(httpx.AsyncClient(transport=RotatingTransport(number), timeout=60))
    read, write, _ = await stack.enter_async_context(streamable_http_client(f"http://127.0.0.1:{PORTS[0]}{path}", http_client=client))
    session = await stack.enter_async_context(ClientSession(read, write, datetime.timedelta(seconds=60)))
    await session.initialize()
    return session


async def call(session, times):
    try:
        return [(await session.call_tool("count")).content[0].text for _ in range(times)]
    except McpError:
        return ["lost"]


async def main():
    async with contextlib.AsyncExitStack() as stack:
        sessions = [await open_session(stack, "/mcp", number) for number in range(SESSIONS)]
        before = [await call(session, 3) for session in sessions]
        servers = [results[0].split()[0] for results in before]
        expect("sessions spread over all servers", set(servers), {"a", "b", "c"})
        expect("each session keeps its state through three nodes", before, [[f"{name} {n}" for n in (1, 2, 3)] for name in servers])
        PORTS.pop()
        os.kill(LAST_PID, signal.SIGKILL)
        after = [await call(session, 2) for session in sessions]
        expect("and after the loss of a node", after, [[f"{name} {n}" for n in (4, 5)] for name in servers])
    expect("each session closes at its server", closing_statuses, [200] * SESSIONS)
    async with contextlib.AsyncExitStack() as stack:
        expect("without app_header, a session is lost", await call(await open_session(stack, "/control", 0), 6), ["lost"])


asyncio.run(main())
