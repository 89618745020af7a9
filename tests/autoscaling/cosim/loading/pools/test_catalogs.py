"""Catalogs in each format, and each cloud's allocatable."""

import csv
import gzip
import json

import pytest

from autoscaling.cosim.loading.pools.objects import AWS, dumped_node, load, said
from stowplan_autoscaling.inputs.errors import InputError
from stowplan_scheduler.quantity import parse_quantity

EVERYTHING = {"nodePools": [{"name": "p", "instanceTypes": ["*"], "capacityTypes": ["on-demand", "spot"]}]}

DESCRIBED = {
    "InstanceType": "m5.xlarge",
    "Hypervisor": "nitro",
    "ProcessorInfo": {"SupportedArchitectures": ["x86_64"], "Manufacturer": "Intel"},
    "VCpuInfo": {"DefaultVCpus": 4, "DefaultCores": 2},
    "MemoryInfo": {"SizeInMiB": 16384},
    "NetworkInfo": {
        "MaximumNetworkInterfaces": 8,
        "DefaultNetworkCardIndex": 0,
        "NetworkCards": [{"MaximumNetworkInterfaces": 4}, {"MaximumNetworkInterfaces": 4}],
        "Ipv4AddressesPerInterface": 15,
    },
}
MAC = {**DESCRIBED, "InstanceType": "mac1.metal", "ProcessorInfo": {"SupportedArchitectures": ["x86_64_mac"]}}
SITE = {
    "instance_type": "m5.xlarge",
    "vCPU": 4,
    "memory": 16.0,
    "arch": ["x86_64"],
    "GPU": 0,
    "storage": None,
    "vpc": {"max_enis": 4, "ips_per_eni": 15},
    "pricing": {
        "us-east-1": {"linux": {"ondemand": "0.2", "spot_avg": "0.07"}},
        "eu-west-1": {"linux": {"ondemand": "0.25", "spot_avg": "0.09"}},
    },
}
EXPORT = """\
Name,API Name,Instance Memory,vCPUs,Instance Storage,On Demand,Linux Spot Minimum cost
M5 General Purpose Extra Large,m5.xlarge,16.0 GiB,4 vCPUs,EBS only,$0.2000 hourly,$0.0700 hourly
"""


def types(folder, catalog, *objects, **spec):
    text = catalog if isinstance(catalog, str) else json.dumps(catalog)
    return {each.name: each for each in load(folder, *objects, catalog=text, **EVERYTHING | spec).pools[0].types}


def amounts(machine):
    return tuple(machine.allocatable[name] for name in ("cpu", "memory", "pods"))


def prices(machine):
    return [offer.price for offer in machine.offers]


@pytest.mark.shared
def test_aws_allocatable_is_what_karpenter_documents(tmp_path, shared_data):
    with gzip.open(shared_data("prices/aws_us_east_1.csv.gz"), "rt", newline="") as file:
        rows = [row for row in csv.DictReader(file) if row["interfaces"]]
    inputs = ("name", "vcpus", "memory_mib", "arch", "interfaces", "ipv4_per_interface")
    found = types(tmp_path, "\n".join([",".join(inputs), *(",".join(row[key] for key in inputs) for row in rows)]))
    assert len(rows) == 1355
    for row in rows:
        if row["name"].startswith("mac"):
            continue
        machine = found[row["name"]]
        wanted = [parse_quantity(row[f"allocatable_{name}"]) for name in ("cpu", "memory", "pods")]
        assert list(map(parse_quantity, amounts(machine))) == wanted, row["name"]
        for key in ("category", "family", "generation", "size"):
            assert machine.labels[AWS + key] == row[key], row["name"]


@pytest.mark.parametrize(
    ("catalog", "wanted"),
    [
        ("name,vcpus,memory_mib\nm5.xlarge,4,16384\n", [0.192, 0.0768]),
        ("Name;vCPUs;Memory (GiB);price\nm5.xlarge;4;16;0,2\n", [0.2, 0.08]),
        ({"InstanceTypes": [DESCRIBED, MAC]}, [0.192, 0.0768]),
        ([SITE], [0.2, 0.07]),
        (EXPORT, [0.2, 0.07]),
    ],
    ids=["three columns", "spreadsheet", "describe-instance-types", "instances.json", "export of the site"],
)
def test_every_format_gives_the_same_aws_type(tmp_path, catalog, wanted):
    (machine,) = types(tmp_path, catalog).values()
    assert amounts(machine) == ("3920m", "14162Mi", "58")
    assert machine.allocatable["ephemeral-storage"] == "17408Mi"
    assert (machine.labels[f"{AWS}family"], machine.labels[f"{AWS}memory"]) == ("m5", "16384")
    assert prices(machine) == wanted


def test_google_types_are_listed_per_zone(tmp_path):
    n2 = {"name": "n2-standard-4", "guestCpus": 4, "memoryMb": 16384}
    gpu = {"guestAcceleratorType": "nvidia-l4", "guestAcceleratorCount": 1}
    g2 = {"name": "g2-standard-4", "guestCpus": 4, "memoryMb": 16384, "accelerators": [gpu]}
    e2 = {"name": "e2-medium", "guestCpus": 2, "memoryMb": 4096}
    found = types(tmp_path, [n2 | {"zone": "a"}, n2 | {"zone": "b"}, g2, e2, n2 | {"name": "t2a-standard-4"}])
    assert amounts(found["n2-standard-4"]) == ("3920m", f"{16384 - 1024 - 819 - 819 - 100}Mi", "110")
    assert amounts(found["e2-medium"])[:2] == ("940m", "2972Mi")
    assert found["g2-standard-4"].allocatable["nvidia.com/gpu"] == "1"
    assert found["n2-standard-4"].labels["cloud.google.com/machine-family"] == "n2"
    assert found["t2a-standard-4"].architecture == "arm64"


def test_azure_lists_disks_and_restricted_sizes_too(tmp_path):
    def sku(name, **more):
        said = {"vCPUs": "4", "MemoryGB": "16", "CpuArchitectureType": "x64"}
        capabilities = [{"name": key, "value": value} for key, value in said.items()]
        return {"name": name, "resourceType": "virtualMachines", "capabilities": capabilities, **more}

    disk = {"name": "Premium_LRS", "resourceType": "disks", "capabilities": None}
    listed = [disk, sku("Standard_D4s_v5"), sku("Standard_D4s_v3", restrictions=[{"type": "Location"}])]
    (machine,) = types(tmp_path, listed).values()
    assert amounts(machine) == ("3860m", f"{16384 - 2662 - 750}Mi", "110")
    labels = [machine.labels[f"karpenter.azure.com/sku-{key}"] for key in ("name", "family", "version", "cpu")]
    assert labels == ["Standard_D4s_v5", "D", "5", "4"]


def test_the_region_is_the_users_or_that_of_the_nodes(tmp_path):
    node = dumped_node(kind="m5.xlarge", pool="", **{"topology.kubernetes.io/region": "eu-west-1"})
    assert prices(types(tmp_path, [SITE], node)["m5.xlarge"]) == [0.25, 0.09]
    assert prices(types(tmp_path, [SITE], node, provider={"region": "us-east-1"})["m5.xlarge"]) == [0.2, 0.07]
    assert 'region "us-east-1" are used' in said(load(tmp_path, catalog=json.dumps([SITE]), **EVERYTHING))


def test_the_files_of_a_pattern_complete_each_other(tmp_path):
    (tmp_path / "types-1.json").write_text(json.dumps({"InstanceTypes": [DESCRIBED]}))
    (tmp_path / "types-2.csv").write_text(EXPORT)
    (machine,) = types(tmp_path, "", instanceTypesFile="types-*").values()
    assert (machine.labels[f"{AWS}hypervisor"], prices(machine)) == ("nitro", [0.2, 0.07])


@pytest.mark.parametrize(
    ("catalog", "message"),
    [
        ("name,vcpus\nm5.large,2\n", "line 1: no column memory_mib"),
        ("name,vcpus,memory\nm5.large,2,8\n", "line 2: memory: has no unit"),
        ("name,vcpus,memory_mib\nm5.large,two,8192\n", 'line 2: vcpus: "two": must be a number'),
        ("name,vcpus,memory_mib\nm5.large,0,8192\n", "line 2: vcpus: m5.large: the number of vCPUs must be above"),
        ("name,vcpus,memory_mib,price\nm5.large,2,8192,-1\n", 'line 2: price: "-1": must be a number, zero or more'),
        ("name,vcpus,memory_mib\na,2,8192\na,4,8192\n", 'line 3: name: "a": occurs twice'),
        ("name,vcpus,memory_mib\n", "there are no instance types after the header"),
        ({"InstanceTypes": [DESCRIBED | {"VCpuInfo": {}}]}, "item 1: VCpuInfo: .*DefaultVCpus"),
        ({"InstanceTypes": [DESCRIBED], "NextToken": "x"}, "only one page"),
        ([SITE | {"pricing": {"r": {"linux": {"ondemand": "cheap"}}}}], 'item 1: ondemand: "cheap": must be a number'),
        ({"other": 1}, "not a list of instance types"),
    ],
)
def test_a_bad_catalog_is_one_error_with_its_place(tmp_path, catalog, message):
    with pytest.raises(InputError, match=f"spec.instanceTypesFile: .*catalog: .*{message}"):
        types(tmp_path, catalog)
