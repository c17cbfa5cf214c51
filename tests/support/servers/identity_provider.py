"""An OpenID Connect provider in a process of its own: whoever comes is signed in with the claims in `?person=`.

Those under `id_token` go into the ID token, and the others are the answer of the UserInfo endpoint.
"""

import base64
import hashlib
import json
import secrets
import sys
import time
from typing import Any
from urllib.parse import urlencode

import jwt
import uvicorn
from cryptography.hazmat.primitives.asymmetric import rsa
from starlette.applications import Starlette
from starlette.requests import Request
from starlette.responses import JSONResponse, RedirectResponse, Response
from starlette.routing import Route

CLIENT, SECRET = "chaosboard", "a secret of the client"
KEY = rsa.generate_private_key(public_exponent=65537, key_size=2048)
issued: dict[str, dict[str, Any]] = {}  # by code, then by access token


def discovery(request: Request) -> Response:
    issuer = str(request.base_url).rstrip("/")
    ends = {"authorization_endpoint": "authorize", "token_endpoint": "token", "userinfo_endpoint": "userinfo"}
    addresses = {name: f"{issuer}/{path}" for name, path in {**ends, "jwks_uri": "keys"}.items()}
    methods = {"token_endpoint_auth_methods_supported": ["client_secret_post"]}
    return JSONResponse({"issuer": issuer, **addresses, **methods})


def authorize(request: Request) -> Response:
    asked = request.query_params
    issued[code := secrets.token_hex()] = {**asked, "person": json.loads(asked["person"])}
    return RedirectResponse(f"{asked['redirect_uri']}?{urlencode({'code': code, 'state': asked['state']})}")


async def token(request: Request) -> Response:
    form = await request.form()
    asked = issued.pop(str(form["code"]))
    digest = hashlib.sha256(str(form["code_verifier"]).encode()).digest()
    proof = base64.urlsafe_b64encode(digest).decode().rstrip("=")
    if (form["client_id"], form["client_secret"], proof) != (CLIENT, SECRET, asked["code_challenge"]):
        return JSONResponse({"error": "invalid_client"}, 401)
    issuer, now = str(request.base_url).rstrip("/"), int(time.time())
    claims = {"iss": issuer, "aud": CLIENT, "iat": now, "exp": now + 600, "sub": asked["person"]["sub"]}
    claims |= asked["person"].pop("id_token", {})
    issued[access := secrets.token_hex()] = asked["person"]
    signed = jwt.encode(claims, KEY, "RS256", {"kid": "1"})
    return JSONResponse({"access_token": access, "token_type": "Bearer", "id_token": signed})


def userinfo(request: Request) -> Response:
    return JSONResponse(issued[request.headers["Authorization"].removeprefix("Bearer ")])


if __name__ == "__main__":
    routes = [
        Route("/.well-known/openid-configuration", discovery),
        Route("/authorize", authorize),
        Route("/token", token, methods=["POST"]),
        Route("/userinfo", userinfo),
    ]
    uvicorn.run(Starlette(routes=routes), port=int(sys.argv[1]), log_level="warning")
