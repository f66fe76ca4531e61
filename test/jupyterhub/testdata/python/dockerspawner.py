"""Stands in for DockerSpawner, which the suite cannot install. For the page's settings, it sends the requests of version 14."""
import asyncio
import re

import docker
from jupyterhub.spawner import Spawner
from traitlets import Bool, Dict, List, Unicode

api = docker.APIClient(version="auto")


async def ask(call, *args, ignoring=(), **kwargs):
    try:
        return await asyncio.to_thread(call, *args, **kwargs)
    except docker.errors.APIError as refusal:
        if refusal.status_code not in ignoring:
            raise


def escape(name):
    return re.sub("[^a-z0-9]", lambda m: "".join("-%x" % b for b in m[0].encode()), name)


class DockerSpawner(Spawner):
    image = Unicode(config=True)
    prefix = Unicode(config=True)
    network_name = Unicode(config=True)
    remove = Bool(config=True)
    extra_create_kwargs = Dict(config=True)
    extra_host_config = Dict(config=True)
    mounts = List(config=True)
    volumes = Dict(config=True)

    @property
    def container(self):
        return self.prefix + "-" + escape(self.user.name) + (self.name and "--" + escape(self.name))

    def fill(self, template):
        return template.format(username=escape(self.user.name), raw_username=self.user.name)

    async def inspect(self):
        return await ask(api.inspect_container, self.container, ignoring=[404, 500])

    async def delete(self):
        await ask(api.remove_container, self.container, v=True, ignoring=[404, 409])

    async def start(self):
        assert self.remove
        self.ip, self.port, self.env_keep = "0.0.0.0", 8888, []
        await ask(api.inspect_image, self.image)
        if await self.inspect():
            await self.delete()
        command = (await ask(api.inspect_image, self.image))["Config"]["Cmd"] + self.get_args()
        host = api.create_host_config(
            network_mode=self.network_name, mem_limit=self.mem_limit, binds=self.volumes, links={}, cpu_period=100_000,
            mounts=[docker.types.Mount(**{**m, "source": self.fill(m["source"])}) for m in self.mounts], **self.extra_host_config)
        made = await ask(
            api.create_container, self.image, command, name=self.container, environment=self.get_env(), host_config=host,
            ports={"8888/tcp": None}, volumes=[v["bind"] for v in self.volumes.values()],
            labels={key: self.fill(value) for key, value in self.extra_create_kwargs["labels"].items()})
        await ask(api.start, made["Id"])
        return (await self.inspect())["NetworkSettings"]["Networks"][self.network_name]["IPAddress"], 8888

    async def poll(self):
        found = await self.inspect()
        return None if found and found["State"]["Running"] else 0

    async def stop(self, now=False):
        await ask(api.stop, self.container, ignoring=[404])
        await self.delete()
