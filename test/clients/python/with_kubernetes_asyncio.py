"""kubernetes_asyncio, on aiohttp."""
from checks import LOG, NAMESPACE, POD, config_map, run
from kubernetes_asyncio import client, config, stream, watch


async def watch_and_patch():
    await config.load_kube_config()
    async with client.ApiClient() as api:
        core = client.CoreV1Api(api)
        await core.create_namespaced_config_map(NAMESPACE, config_map("asyncio"))
        async with watch.Watch() as watcher:
            events = watcher.stream(core.list_namespaced_config_map, NAMESPACE, field_selector="metadata.name=asyncio")
            assert (await anext(events))["type"] == "ADDED"
            await core.patch_namespaced_config_map("asyncio", NAMESPACE, {"data": {"key": "new"}})
            assert (await anext(events))["object"].data == {"key": "new"}


async def logs():
    async with client.ApiClient() as api:
        assert (await client.CoreV1Api(api).read_namespaced_pod_log(POD, NAMESPACE)).splitlines() == LOG


async def exec_command():
    async with stream.WsApiClient() as api:
        call = client.CoreV1Api(api).connect_get_namespaced_pod_exec
        assert await call(POD, NAMESPACE, command=["echo", "out"], stdout=True, stderr=True) == "out\n"


run(watch_and_patch, logs, exec_command)
