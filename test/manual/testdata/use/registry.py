"""registry.py LAYER ARCHITECTURE CERTIFICATE KEY serves one image under every name, to alice with the password sesame."""
import base64
import hashlib
import http.server
import json
import ssl
import sys

MANIFEST = "application/vnd.oci.image.manifest.v1+json"
blobs = {}


def store(kind, blob):
    digest = "sha256:" + hashlib.sha256(blob).hexdigest()
    blobs[digest] = kind, blob
    return {"mediaType": kind, "digest": digest, "size": len(blob)}


with open(sys.argv[1], "rb") as file:
    layer = store("application/vnd.oci.image.layer.v1.tar", file.read())
config = {"architecture": sys.argv[2], "os": "linux", "rootfs": {"type": "layers", "diff_ids": [layer["digest"]]}}
config = store("application/vnd.oci.image.config.v1+json", json.dumps(config).encode())
manifest = store(MANIFEST, json.dumps({"schemaVersion": 2, "mediaType": MANIFEST, "config": config, "layers": [layer]}).encode())


class Registry(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        if self.headers["Authorization"] != "Basic " + base64.b64encode(b"alice:sesame").decode():
            return self.answer(401, {"WWW-Authenticate": 'Basic realm="registry"'}, b"")
        if "/referrers/" in self.path:
            return self.answer(404, {}, b"")

        digest = self.path.split("/")[-1]
        if digest not in blobs:
            digest = manifest["digest"]
        kind, blob = blobs[digest]
        self.answer(200, {"Content-Type": kind, "Docker-Content-Digest": digest}, blob)

    do_HEAD = do_GET

    def answer(self, status, headers, body):
        self.send_response(status)
        for name, value in {**headers, "Content-Length": len(body)}.items():
            self.send_header(name, value)
        self.end_headers()
        if self.command == "GET":
            self.wfile.write(body)


server = http.server.ThreadingHTTPServer(("127.0.0.1", 443), Registry)
tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
tls.load_cert_chain(sys.argv[3], sys.argv[4])
server.socket = tls.wrap_socket(server.socket, server_side=True)
server.serve_forever()
