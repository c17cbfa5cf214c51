"""A language model that streams over HTTPS, and a chat that stores its answers: `chat_app.py model|chat PORT ...`.

After a cut, `/shown` and `/hidden` store the part that they got. `/retried` asks again, and `/marked` says so.
"""

import json
import logging
import sys
import time

import httpx
from flask import Flask, Response, request

WORDS = ("The ", "capital ", "of ", "France ", "is ", "Paris.")
role, port, *others = sys.argv[1:]
app = Flask(role)
logging.getLogger("werkzeug").setLevel(logging.ERROR)
answers = {}
model = httpx.Client(base_url=others[0], timeout=5) if role == "chat" else None


@app.get("/health")
def health():
    return "ok"


@app.post("/v1/chat")
def complete():
    def events():
        for word in WORDS:
            if word == WORDS[0]:
                time.sleep(0.03)  # as from a language model, the first event comes after the head
            yield f"data: {json.dumps({'delta': word})}\n\n"
        yield "data: [DONE]\n\n"

    return Response(events(), content_type="text/event-stream")


def ask():
    """Returns the text, and whether it is whole."""
    text = ""
    try:
        with model.stream("POST", "/v1/chat") as response:
            for line in filter(None, response.raise_for_status().iter_lines()):
                if line == "data: [DONE]":
                    return text, True
                text += json.loads(line.removeprefix("data: "))["delta"]
    except httpx.HTTPError:
        logging.exception("The model failed")
    return text, False


@app.post("/<way>")
def chat(way):
    text, is_whole = ask()
    if way == "retried" and not is_whole:
        text, is_whole = ask()
    if not text:
        return "The model failed.", 502
    answers[request.json["ref"]] = text
    return {"hidden": {"saved": True}, "marked": {"text": text, "complete": is_whole}}.get(
        way, {"text": text}
    )


@app.get("/answers")
def listed():
    return list(answers)


app.run(port=int(port), ssl_context=tuple(others) if role == "model" and others else None)
