"""`python -m chaosboard.mcp`: the MCP server over standard input and output, for a chaosboard anywhere.

CHAOSBOARD_URL is its address, and CHAOSBOARD_TOKEN an API token.
"""

import sys

import httpx

from chaosboard import api_client
from chaosboard.mcp.tools import server
from engine.errors import Refused


def main() -> int:
    try:
        options = api_client.client_options()
    except Refused as error:
        print(error, file=sys.stderr)
        return 2
    server(lambda context: httpx.AsyncClient(**options)).run("stdio")
    return 0


if __name__ == "__main__":
    sys.exit(main())
