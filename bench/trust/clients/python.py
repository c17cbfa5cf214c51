"""Makes one call with the library in argv[1] for each line of its input, and prints the status."""

import sys

library, url, ca = sys.argv[1:]

if library == "requests":
    import requests
    from urllib3.util import Retry

    session = requests.Session()
    retries = Retry(total=2, status_forcelist=[429], raise_on_status=False)
    session.mount("https://", requests.adapters.HTTPAdapter(max_retries=retries))

    def call():
        return session.get(url).status_code

elif library == "httpx":
    import httpx

    client = httpx.Client(http2=True)

    def call():
        return f"{(response := client.get(url)).status_code} {response.http_version}"

elif library == "boto3":
    import boto3
    from botocore.config import Config

    config = Config(retries={"mode": "standard"})
    keys = {"aws_access_key_id": "minioadmin", "aws_secret_access_key": "minioadmin"}
    s3 = boto3.client("s3", endpoint_url=url, region_name="us-east-1", config=config, **keys)

    def call():
        try:
            return s3.list_buckets()["ResponseMetadata"]["HTTPStatusCode"]
        except s3.exceptions.ClientError as error:
            return f"{error.response['ResponseMetadata']['HTTPStatusCode']} {error.response['Error']['Code']}"

elif library == "openai":
    import openai

    client = openai.OpenAI(base_url=url, api_key="none")

    def call():
        try:
            return client.models.with_raw_response.list().status_code
        except openai.RateLimitError as error:
            return f"{error.status_code} {error.code}"

elif library == "pinned":
    import hashlib
    import ssl

    import urllib3

    address = urllib3.util.parse_url(url)
    certificate = ssl.PEM_cert_to_DER_cert(ssl.get_server_certificate((address.host, address.port)))
    pool = urllib3.PoolManager(assert_fingerprint=hashlib.sha256(certificate).hexdigest(), retries=False)

    def call():
        return pool.request("GET", url).status

else:
    import stripe

    stripe.api_key, stripe.api_base, stripe.ca_bundle_path = "none", url, ca

    def call():
        try:
            return stripe.Charge.list().last_response.code
        except stripe.RateLimitError as error:
            return f"{error.http_status} {error.code}"


for _ in sys.stdin:
    try:
        print(call(), flush=True)
    except Exception as error:
        print(type(error).__name__, flush=True)
