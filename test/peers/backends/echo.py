"""WSGI and ASGI applications that log each path, and echo it without reading the request body."""
import asyncio
import logging
import os
import time

logging.disable(logging.WARNING)


def log(path):
    """Returns the seconds to wait before responding."""
    with open(os.environ["REQUEST_LOG"], "a") as file:
        file.write(path + "\n")
    return 0.06 if path.startswith("/slow") else 0


def wsgi(environ, start_response):
    path = environ["PATH_INFO"]
    time.sleep(log(path))
    start_response("200 OK", [("Content-Length", str(len(path)))])
    return [path.encode()]


async def asgi(scope, _receive, send):
    await asyncio.sleep(log(scope["path"]))
    if scope["type"] == "websocket":
        return await send({"type": "websocket.close"})
    await send({"type": "http.response.start", "status": 200})
    await send({"type": "http.response.body", "body": scope["path"].encode()})
