"""kr8s, on httpx. It upgrades connections that have carried other requests before."""
import socket

from checks import LOG, NAMESPACE, POD, PORT, REQUEST, config_map, run
from kr8s.objects import ConfigMap, Pod

pod = Pod.get(POD, namespace=NAMESPACE)


def watch_and_patch():
    own = ConfigMap(config_map("kr8s"), namespace=NAMESPACE)
    own.create()
    events = own.api.watch("configmaps", namespace=NAMESPACE, field_selector="metadata.name=kr8s")
    assert next(events)[0] == "ADDED"
    own.patch({"data": {"key": "new"}})
    assert next(events)[1].data == {"key": "new"}
    pod.wait("condition=Ready", timeout=30)


def logs():
    lines = pod.logs(follow=True)
    assert [next(lines), next(lines)] == LOG


def exec_with_exit_code():
    done = pod.exec(["sh", "-c", "echo out; echo err >&2; exit 3"], check=False)
    assert (done.stdout, done.stderr, done.returncode) == (b"out\n", b"err\n", 3)


def port_forward():
    with pod.portforward(PORT, local_port="auto") as port, socket.create_connection(("127.0.0.1", port), 30) as connection:
        connection.sendall(REQUEST)
        answer = b""
        while not answer.endswith(b"hello\n"):
            chunk = connection.recv(4096)
            assert chunk, answer
            answer += chunk


run(watch_and_patch, logs, exec_with_exit_code, port_forward)
