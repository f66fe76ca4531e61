"""replay.py FILE [HOST] prints the GPUs in a file of "ddocker doctor --report" as lines for nvml.c.

UUIDs are left out, so that several hosts of a lab can load the same GPUs.
"""
import json
import re
import sys

NOT_SUPPORTED, NO_LIBRARY = 3, 12
GONE = (15, 16, 28)  # lost, needs a reset, not found
BRANDS = {1: "quadro", 2: "tesla", 5: "geforce", 6: "titan", 12: "quadrortx", 13: "nvidiartx", 14: "nvidia"}


def plain(value):
    """A report comes from a stranger, and its words reach file names and scripts."""
    return re.sub(r"[^\w .+()-]", "_", str(value))


def line(kind, **settings):
    return " ".join([kind] + [f"{key}={plain(value)}" for key, value in settings.items() if value is not None])


class Recording:
    def __init__(self, answers):
        self.answers = answers

    def find(self, function, gpu=None):
        return [a for a in self.answers if a["Function"] == "nvml" + function and gpu in (None, a.get("GPU"))]

    def code(self, function, gpu=None):
        return next((int(a["Code"]) for a in self.find(function, gpu)), 0)

    def values(self, function, gpu=None):
        return [json.loads(a["Value"]) for a in self.find(function, gpu) if "Value" in a]

    def value(self, function, gpu=None, otherwise=None):
        found = self.values(function, gpu)
        return found[-1] if found and found[-1] is not None else otherwise

    def memory(self, gpu):
        info = self.value("DeviceGetMemoryInfo_v2", gpu) or self.value("DeviceGetMemoryInfo", gpu)
        if info:
            return {"mem": info["Total"] >> 20, "used": info["Used"] >> 20, "reserved": info.get("Reserved", 0) >> 20}
        return {"unified": 1} if self.code("DeviceGetMemoryInfo", gpu) == NOT_SUPPORTED else {}

    def processes(self, gpu):
        work = {s["Pid"]: s["SmUtil"] for s in self.value("DeviceGetProcessUtilization", gpu, [])}
        found = {}
        for function, kind in ("Compute", "C"), ("MPSCompute", "C"), ("Graphics", "G"):
            for p in self.value(f"DeviceGet{function}RunningProcesses", gpu, []):
                found.setdefault(int(p["Pid"]), (p["UsedGpuMemory"], set()))[1].add(kind)
        for pid, (size, kinds) in found.items():
            mib = size >> 20 if size < 1 << 63 else None
            yield line("process", pid=f"recorded-{pid}", mem=mib, type="+".join(sorted(kinds)), util=work.get(pid))

    def gpu(self, gpu):
        parts = [a["GPU"] for a in self.find("DeviceGetName") if a["GPU"].startswith(gpu + ":")]
        first = parts[0] if parts else gpu  # a divided GPU is asked under the index of a MIG device
        bus = self.value("DeviceGetPciInfo", gpu) or self.value("DeviceGetPciInfo", first)
        nodes = self.value("DeviceGetMemoryAffinity", gpu, [0])[0]
        fabric = self.value("DeviceGetGpuFabricInfo", gpu) or self.value("DeviceGetGpuFabricInfoV", gpu, {})
        gone = next((a["Code"] for a in self.answers if a.get("GPU") == gpu and a["Code"] in GONE), None)
        yield line(
            "gpu",
            **self.memory(gpu),
            util=self.value("DeviceGetUtilizationRates", gpu, {"Gpu": -1})["Gpu"],
            temp=self.value("DeviceGetTemperature", first, -1),
            power=self.value("DeviceGetPowerUsage", gpu, 0) // 1000,
            mode=self.value("DeviceGetComputeMode", gpu),
            arch=self.value("DeviceGetCudaComputeCapability", first),
            brand=BRANDS.get(self.value("DeviceGetBrand", first)),
            bus=bus.split(":")[1] if bus else None,
            numa=nodes.bit_length() - 1 if nodes else None,
            samples=NOT_SUPPORTED if self.code("DeviceGetSamples", gpu) == NOT_SUPPORTED else None,
            fabric=fabric.get("State") or None,
            status=fabric.get("Status") or None,
            fault=self.code("DeviceGetHandleByIndex", gpu) or gone,
            model=self.value("DeviceGetName", first, "unknown").split(" MIG ")[0],
        )
        yield from self.processes(gpu)
        for part in parts:
            yield line("mig", **self.memory(part), model=self.value("DeviceGetName", part))
            yield from self.processes(part)

    def lines(self):
        for function, key in ("Init", "init"), ("DeviceGetCount", "call"):
            if self.code(function):
                yield f"fault {key}={self.code(function)}"
        if version := self.value("SystemGetDriverVersion"):
            yield "driver " + plain(version)
        if cuda := self.value("SystemGetCudaDriverVersion"):
            yield f"cuda {cuda // 1000}.{cuda % 1000 // 10}"
        gpus = [str(i) for i in range(min(self.value("DeviceGetCount", None, 0), 16))]
        for i, gpu in enumerate(gpus):
            yield from self.gpu(gpu)
            for other in gpus[:i]:
                if self.value("DeviceGetPciInfo", other) in self.values("DeviceGetNvLinkRemotePciInfo", gpu):
                    yield f"link {other} {gpu} nvlink"


def replay(path, name=None):
    with open(path, "rb") as file:  # json finds the encoding
        hosts = {h["Name"]: Recording(h["NVML"]) for h in json.load(file)["Hosts"] or [] if h["NVML"]}
    names = [n for n, recording in hosts.items() if recording.code("Init") != NO_LIBRARY]
    if name is None and len(names) == 1:
        name = names[0]
    if name not in names:
        sys.exit(f"lab: {path}: name one of its hosts with GPUs: {', '.join(map(plain, names)) or 'it has none'}")
    print("\n".join(hosts[name].lines()))


if len(sys.argv) not in (2, 3):
    sys.exit("lab: usage: lab.sh gpus I --report FILE [HOST]")
try:
    replay(*sys.argv[1:])
except (OSError, ValueError, LookupError, TypeError, AttributeError) as error:
    sys.exit(f'lab: cannot read {sys.argv[1]} as a file of "ddocker doctor --report": {error}')
