"""An operator with kopf: handlers for creation, change and deletion, with the finalizer that kopf adds."""
import asyncio
import queue
import threading

import kopf
from checks import NAMESPACE, config_map, run
from kubernetes import client, config

calls = queue.Queue()
selector = {"labels": {"operator": "kopf"}}


@kopf.on.create("configmaps", **selector)
@kopf.on.update("configmaps", **selector)
def changed(reason, body, **_):
    calls.put((str(reason), body["data"]["key"]))


@kopf.on.delete("configmaps", **selector)
def deleted(**_):
    calls.put("deleted")


def handlers():
    operator = kopf.operator(standalone=True, namespaces=[NAMESPACE])
    threading.Thread(target=asyncio.run, args=[operator], daemon=True).start()
    config.load_kube_config()
    core = client.CoreV1Api()
    core.create_namespaced_config_map(NAMESPACE, {**config_map("kopf"), "metadata": {"name": "kopf", **selector}})
    assert calls.get(timeout=60) == ("create", "ä")
    core.patch_namespaced_config_map("kopf", NAMESPACE, {"data": {"key": "new"}})
    assert calls.get(timeout=60) == ("update", "new")
    core.delete_namespaced_config_map("kopf", NAMESPACE)
    assert calls.get(timeout=60) == "deleted"


run(handlers)
