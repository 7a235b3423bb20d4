"""The official client. Its models refuse a response that lacks a required field."""
from checks import LOG, NAMESPACE, POD, PORT, REQUEST, config_map, run
from kubernetes import client, config, dynamic, stream, watch

config.load_kube_config()
core = client.CoreV1Api()
# The first two need arguments. The model of events.k8s.io requires eventTime, which Events of core/v1 lack upstream, too.
UNFIT = ("CustomObjectsApi", "LogsApi", "EventsV1Api")


def watch_events():
    created = core.create_namespaced_config_map(NAMESPACE, config_map("official"))
    core.delete_namespaced_config_map("official", NAMESPACE)
    version = str(int(created.metadata.resource_version) - 1)
    events = watch.Watch().stream(
        core.list_namespaced_config_map, NAMESPACE, field_selector="metadata.name=official",
        resource_version=version, timeout_seconds=1,
    )
    assert [(event["type"], event["object"].data) for event in events] == [("ADDED", {"key": "ä"}), ("DELETED", {"key": "ä"})]


def patch():
    core.create_namespaced_config_map(NAMESPACE, config_map("official-patched"))
    core.patch_namespaced_config_map("official-patched", NAMESPACE, {"data": {"strategic": "1"}})
    patched = core.patch_namespaced_config_map("official-patched", NAMESPACE, [{"op": "remove", "path": "/data/key"}])
    assert patched.data == {"strategic": "1"}


def server_side_apply():
    api = dynamic.DynamicClient(client.ApiClient()).resources.get(api_version="v1", kind="ConfigMap")
    applied = api.server_side_apply(body=config_map("official-applied"), namespace=NAMESPACE, field_manager="test")
    assert applied.metadata.managedFields[0].operation == "Apply"


def logs():
    assert core.read_namespaced_pod_log(POD, NAMESPACE).splitlines() == LOG
    lines = watch.Watch().stream(core.read_namespaced_pod_log, POD, NAMESPACE)
    assert [next(lines), next(lines)] == LOG


def exec_with_input_and_exit_code():
    command = ["sh", "-c", "read line; echo out $line; echo err >&2; exit 3"]
    session = stream.stream(
        client.CoreV1Api().connect_get_namespaced_pod_exec, POD, NAMESPACE, command=command,
        stdin=True, stdout=True, stderr=True, _preload_content=False,
    )
    session.write_stdin("in\n")
    session.run_forever(timeout=30)
    assert (session.read_stdout(), session.read_stderr(), session.returncode) == ("out in\n", "err\n", 3)


def port_forward():
    forward = stream.portforward(client.CoreV1Api().connect_get_namespaced_pod_portforward, POD, NAMESPACE, ports=str(PORT))
    socket = forward.socket(PORT)
    socket.setblocking(True)
    socket.sendall(REQUEST)
    assert b"".join(iter(lambda: socket.recv(4096), b"")).endswith(b"hello\n")
    assert forward.error(PORT) is None


def every_list_and_discovery_document_fits_the_models():
    failures = []
    for name in dir(client):
        if not name.endswith("Api") or "alpha" in name.lower() or "beta" in name.lower() or name in UNFIT:
            continue
        api = getattr(client, name)()
        for method in dir(api):
            is_list = method.startswith("list_") and not method.startswith("list_namespaced")
            if (is_list or method.startswith("get_")) and not method.endswith(("_info", "_content")):
                try:
                    getattr(api, method)()
                except client.ApiException as error:
                    # Groups that have only alpha or beta versions are not served.
                    if error.status != 404 or method != "get_api_group":
                        failures.append(f"{name}.{method}: {error.status}")
                except Exception as error:
                    failures.append(f"{name}.{method}: {error}")
    assert failures == [], failures


run(
    watch_events, patch, server_side_apply, logs, exec_with_input_and_exit_code, port_forward,
    every_list_and_discovery_document_fits_the_models,
)
