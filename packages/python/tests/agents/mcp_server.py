"""An MCP server that uses standard input and output, or HTTP on the inherited socket in its argument."""

import os
import socket
import sys

import uvicorn
from mcp.server.mcpserver import MCPServer

server = MCPServer("stock", log_level="ERROR")


@server.tool()
def check_stock(item: str, log: str = "") -> str:
    """Returns the stock of an item, and notes the call in the file `log`."""
    if log:
        with open(log, "a") as file:
            file.write("check_stock\n")
    return f"3 of {item}"


@server.tool()
def get_pid() -> str:
    return str(os.getpid())


if __name__ == "__main__":
    if sys.argv[1:]:
        config = uvicorn.Config(server.streamable_http_app(), log_level="error")
        uvicorn.Server(config).run([socket.socket(fileno=int(sys.argv[1]))])
    else:
        server.run()
