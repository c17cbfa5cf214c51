"""A WSGI application that calls RATES without a timeout, beside background threads that wait in its own code."""

import os
import socket
import threading
import time

import requests

HOST, PORT = os.environ["RATES"].split(":")


def application(environ, start_response):
    if environ["PATH_INFO"] == "/price":
        requests.get(f"http://{HOST}:{PORT}/")  # the location
    start_response("200 OK", [])
    return [b"ok"]


def tidy():
    while True:
        time.sleep(60)  # a periodic job


def await_work():
    threading.Event().wait()


def subscribe():
    with socket.create_server(("127.0.0.1", 0)) as broker:
        socket.create_connection(broker.getsockname()).recv(1)


for job in [tidy, await_work, subscribe] * 5:
    threading.Thread(target=job, daemon=True).start()
