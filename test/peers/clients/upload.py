"""This client streams its input to a URL in chunks of a given size, and prints the answer."""

import sys
from urllib.request import ProxyHandler, build_opener

chunks = iter(lambda: sys.stdin.buffer.read(int(sys.argv[2])), b"")
sys.stdout.buffer.write(build_opener(ProxyHandler({})).open(sys.argv[1], chunks).read())
