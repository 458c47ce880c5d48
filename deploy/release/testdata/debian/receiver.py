"""A webhook that prints each event's user and its own reply. The file status-USER replaces the status 200."""
import json
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path


class Receiver(BaseHTTPRequestHandler):
    def do_POST(self):
        event = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        user = event["data"].get("userId")
        file = Path(f"status-{user}")
        status = int(file.read_text()) if file.exists() else 200

        print(user, status, flush=True)
        self.send_response(status)
        self.end_headers()


HTTPServer(("127.0.0.1", 9000), Receiver).serve_forever()
