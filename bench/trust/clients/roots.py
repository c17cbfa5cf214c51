"""`roots.py CLIENT [ROOTS]`: calls each URL of its input, and prints the status."""

import os
import ssl
import sys

client, roots = sys.argv[1], sys.argv[2] if sys.argv[2:] else None


def requests_call(url):
    import requests

    return requests.get(url, verify=roots).status_code


def requests_session(url):
    import requests

    session = requests.Session()
    session.verify = roots or False
    return session.get(url).status_code


def httpx_call(url, roots=roots):
    import httpx

    return httpx.get(url, verify=ssl.create_default_context(cafile=roots) if roots else True).status_code


def httpx_dotenv(url):
    with open(".env") as file:
        name, value = file.read().strip().split("=")
    if name not in os.environ:
        os.environ[name] = value
    return httpx_call(url)


def httpx_setdefault(url):
    os.environ.setdefault("SSL_CERT_FILE", roots)
    return httpx_call(url, None)


def aiohttp_call(url):
    import asyncio

    import aiohttp

    async def get():
        context = ssl.create_default_context(cafile=roots) if roots else True
        async with aiohttp.ClientSession() as session, session.get(url, ssl=context) as response:
            return response.status

    return asyncio.run(get())


def urllib_call(url):
    import urllib.request

    try:
        return urllib.request.urlopen(url, context=roots and ssl.create_default_context(cafile=roots)).status
    except urllib.error.HTTPError as error:
        return error.code


def botocore_call(url):
    import botocore.config
    import botocore.session

    config = botocore.config.Config(retries={"total_max_attempts": 1})
    keys = {"aws_access_key_id": "none", "aws_secret_access_key": "none"}
    s3 = botocore.session.Session().create_client(
        "s3", "us-east-1", endpoint_url=url, verify=roots, config=config, **keys
    )
    try:
        return s3.head_bucket(Bucket="any")["ResponseMetadata"]["HTTPStatusCode"]
    except s3.exceptions.ClientError as error:
        return error.response["ResponseMetadata"]["HTTPStatusCode"]


def grpc_call(url):
    """The server speaks no gRPC, so each call fails. The text tells how far it came."""
    import pathlib

    import grpc

    credentials = grpc.ssl_channel_credentials(roots and pathlib.Path(roots).read_bytes())
    with grpc.secure_channel(url.split("/")[2], credentials) as channel:
        details = channel.unary_unary("/any.Any/Get").future(b"", timeout=20).details()
    if "failed to connect" in details:
        raise ConnectionError(details)
    return 429 if "status: 429" in details else 200


for line in sys.stdin:
    try:
        print(globals()[client](line.strip()), flush=True)
    except Exception as error:
        print(type(error).__name__, flush=True)
