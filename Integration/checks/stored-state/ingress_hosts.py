"""Records and verifies the owners of Ingress hosts, with a mock of the Kubernetes API server."""

import http.client
import shutil
import threading
from contextlib import closing
from pathlib import Path
from urllib.parse import urlsplit

from common import openssl
from kit import Handler, Node, serve_http, until

HOST = "shop.example"
# The year in which each namespace created its Ingress for the host, before and after the owner has recreated its own.
ORIGINAL, RECREATED = {"owner": 2020, "rival": 2021}, {"owner": 2022, "rival": 2021}


def ingress(namespace: str, year: int) -> dict:
    """Returns an Ingress that redirects to the name of its namespace."""
    annotations = {"nginx.ingress.kubernetes.io/permanent-redirect": f"https://{namespace}.example/"}
    path = {"path": "/", "pathType": "Prefix", "backend": {"service": {"name": "web", "port": {"number": 80}}}}
    return {
        "metadata": {"name": "shop", "namespace": namespace, "creationTimestamp": f"{year}-01-01T00:00:00Z", "annotations": annotations},
        "spec": {"ingressClassName": "nginx", "rules": [{"host": HOST, "http": {"paths": [path]}}]},
    }


def start_node(program: str, work: Path, years: dict[str, int]) -> Node:
    """Starts a node, and an API server whose objects never change."""
    objects = {
        "ingressclasses": [{"metadata": {"name": "nginx"}, "spec": {"controller": "k8s.io/ingress-nginx"}}],
        "ingresses": [ingress(namespace, year) for namespace, year in years.items()],
        "services": [{"metadata": {"name": "web", "namespace": namespace}, "spec": {"ports": [{"port": 80}]}} for namespace in years],
    }

    class APIServer(Handler):
        def do_GET(self):
            url = urlsplit(self.path)
            if "watch=1" in url.query:
                self.send_head(200, {"Transfer-Encoding": "chunked"})
                threading.Event().wait()
            self.respond(200, {"metadata": {"resourceVersion": "1"}, "items": objects.get(url.path.rpartition("/")[2], [])})

        def do_POST(self):
            self.respond(201, self.body())

    node = Node(program, work, "lb")
    certificate, key, token = work / "api.pem", work / "api.key", work / "token"
    options = "-x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -subj /CN=api -addext subjectAltName=IP:127.0.0.1"
    openssl("req", *options.split(), "-keyout", key, "-out", certificate)
    token.write_text("example")
    server = serve_http(APIServer, certificate=[certificate, key])
    configuration = {
        "drain": {"notice": "0s"},
        "kubernetes": {"server": f"https://{server.address}", "ca": str(certificate), "token_file": str(token), "listener": "web"},
        "listeners": {"web": {"address": "127.0.0.1:0"}},
    }
    return node.configure(configuration).start()


def serving_namespace(node: Node) -> str:
    with closing(http.client.HTTPConnection(*node.address("web"), timeout=30)) as connection:
        connection.request("GET", "/", headers={"Host": HOST})
        return connection.getresponse().getheader("Location", "").removeprefix("https://").removesuffix(".example/")


def record_ingress_hosts(program: str, work: Path, output: Path) -> None:
    """Saves the state directory of a node that has seen two namespaces claim one host."""
    node = start_node(program, work, ORIGINAL)
    assert serving_namespace(node) == "owner"
    until("the owners of hosts", lambda: list(node.state.glob("ingress-hosts-*.json")))
    node.stop()
    shutil.copytree(node.state, output)


def verify_ingress_hosts(program: str, recording: Path, work: Path, check) -> None:
    """Only the stored owner keeps the host from the rival, whose Ingress is now the older one."""
    shutil.copytree(recording, work / "stored/state", copy_function=shutil.copyfile)
    with start_node(program, work / "stored", RECREATED) as node:
        check("an Ingress host stays with its owner", serving_namespace(node), "owner")
    with start_node(program, work / "empty", RECREATED) as node:
        check("an Ingress host goes to the oldest Ingress without the state", serving_namespace(node), "rival")
