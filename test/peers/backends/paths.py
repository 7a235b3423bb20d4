"""This server answers with the paths that Python's file server and a WSGI application read from a request."""
import sys
from http.server import HTTPServer, SimpleHTTPRequestHandler
from urllib.parse import unquote


class Handler(SimpleHTTPRequestHandler):
    def do_GET(self):
        self.directory = "/"
        paths = [self.translate_path(self.path), unquote(self.path.split("?")[0], "iso-8859-1")]
        self.send_response(200)
        self.end_headers()
        self.wfile.write("\0".join(paths).encode(errors="replace"))

    def log_message(self, *_):
        pass


HTTPServer(("127.0.0.1", int(sys.argv[1])), Handler).serve_forever()
