"""lightkube, on httpx with HTTP/2 where the server offers it."""
from checks import LOG, NAMESPACE, POD, config_map, run
from lightkube import Client
from lightkube.resources.core_v1 import ConfigMap, Pod

client = Client(namespace=NAMESPACE, field_manager="test")


def watch_apply_and_patch():
    client.apply(ConfigMap.from_dict(config_map("lightkube")))
    events = client.watch(ConfigMap, fields={"metadata.name": "lightkube"})
    assert next(events)[0] == "ADDED"
    client.patch(ConfigMap, "lightkube", {"data": {"key": "new"}})
    assert next(events)[1].data == {"key": "new"}
    client.wait(Pod, POD, for_conditions=["Ready"])


def logs():
    lines = client.log(POD, follow=True, newlines=False)
    assert [next(lines), next(lines)] == LOG


def exec_with_input():
    done = client.exec(POD, command=["cat"], stdin="in\n", stdout=True, decode="utf-8")
    assert (done.stdout, done.exit_code) == ("in\n", 0)


run(watch_apply_and_patch, logs, exec_with_input)
