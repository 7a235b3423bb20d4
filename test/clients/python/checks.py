"""What all Python programs share: a line for each check, and exit code 1 if one has failed."""
import asyncio
import inspect
import sys
import traceback

# The pod that the test provides. It prints two lines and serves "hello" on port 8080.
NAMESPACE, POD, PORT = "default", "target", 8080
LOG = ["first", "zweite Zeile ä"]
REQUEST = b"GET / HTTP/1.0\r\n\r\n"


def config_map(name):
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}, "data": {"key": "ä"}}


def run(*checks):
    failed = False
    for check in checks:
        try:
            asyncio.run(check()) if inspect.iscoroutinefunction(check) else check()
            print("ok", check.__name__, flush=True)
        except Exception:
            failed = True
            print("FAIL", check.__name__, traceback.format_exc(), flush=True)
    sys.exit(1 if failed else 0)
