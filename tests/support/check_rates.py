"""Compare the built-in rates with a catalog. Print the families that are over 10% off, and each wrong fact.

The file is a catalog in USD that --catalog reads, or a CSV file with the columns region, name and price.
The exit code is 1 unless nine in ten prices of each cloud are within 10%, and the pod limits, GPUs and local disks
are equal.
"""

import argparse
import csv
import re
import sys
from collections import defaultdict
from statistics import median

from stowplan_autoscaling.cosim.loading.manifests import Files
from stowplan_autoscaling.cosim.loading.pools.catalogs import catalog_of
from stowplan_autoscaling.inputs.errors import FieldError, InputError
from stowplan_autoscaling.inputs.prices.generic import estimated_price
from stowplan_autoscaling.inputs.prices.hardware import gpu_traits
from stowplan_autoscaling.inputs.prices.rates import cloud_rates, family_of_type
from stowplan_autoscaling.inputs.prices.reservations import PODS, capacity_of
from stowplan_autoscaling.inputs.spec.simulation import SimulationSpec
from stowplan_scheduler.quantity import NANOS

TOLERANCE = 0.1
BURSTABLE = re.compile(r"t\d[a-z]?\.|e2-\*|Standard_B")


def read_catalog(path, region):
    """Return the region, name and price of each type, and the shapes if the file has them."""
    lines = Files("").read(path)[0].decode(errors="replace").splitlines()
    if lines and {"region", "name", "price"} <= set(lines[0].split(",")):
        rows = (row for row in csv.DictReader(lines) if row["price"] and region in {"", row["region"]})
        return [(row["region"], row["name"], float(row["price"])) for row in rows], []
    spec = SimulationSpec.model_validate({"duration": "1h", "instanceTypesFile": path, "provider": {"region": region}})
    shapes = list(catalog_of(spec, Files(""), ()).hardware.values())
    return [(region, shape.name, shape.price) for shape in shapes], shapes


def facts_of(shape):
    """Return what decides whether a pod fits a type. Catalogs leave the maker out of a GPU's name."""
    return {
        "pod limit": int(shape.allocatable.get(PODS, shape.pods)),
        "GPUs": shape.gpus,
        "GPU name": gpu_traits(shape.traits.get("gpu-name", "")).get("gpu-name"),
        "GPU memory": shape.traits.get("gpu-memory"),
        "GB of local disks": shape.local_storage if shape.cloud == "aws" else 0,
    }


def wrong_facts(shapes):
    """Yield a line for each fact that differs. A fact that the catalog states of no type is not compared."""
    stated = {fact for shape in shapes for fact, value in facts_of(shape).items() if value}
    for shape in shapes:
        family = family_of_type(shape.name)
        if family and (built_in := family.shapes.get(shape.name)):
            ours = facts_of(built_in) | {"pod limit": capacity_of(built_in)[PODS] // NANOS}
            for fact, value in facts_of(shape).items():
                if fact in stated and ours[fact] != value:
                    yield f"{shape.name}: {fact}: {ours[fact]} in the table, and {value} in the catalog"


def main(words=None):
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("catalog")
    parser.add_argument("--region", default="", help="of the catalog's prices; default: the cloud's usual US region")
    arguments = parser.parse_args(words)
    try:
        prices, shapes = read_catalog(arguments.catalog, arguments.region)
    except (FieldError, InputError, ValueError) as error:
        parser.error(str(error))
    by_family, by_kind = defaultdict(lambda: defaultdict(list)), defaultdict(list)
    for region, name, price in prices:
        family = family_of_type(name)
        if price and family and name in family.shapes:
            error = estimated_price(family.shapes[name], region) / price - 1
            by_family[family.pattern][region or cloud_rates()[family.cloud].home].append(error)
            by_kind[family.cloud, "all"].append(error)
            if family.gpu_model or BURSTABLE.match(family.pattern):
                by_kind[family.cloud, "GPU" if family.gpu_model else "burstable"].append(error)
    if not by_kind and not any(family_of_type(shape.name) for shape in shapes):
        parser.error(f"{arguments.catalog} has no type of the table")
    for pattern, regions in sorted(by_family.items()):
        medians = {region: median(errors) for region, errors in regions.items()}
        if off := [f"{error:+.0%} in {region}" for region, error in medians.items() if abs(error) > TOLERANCE]:
            print(f"{pattern}: {', '.join(off)}")
    wrong = list(wrong_facts(shapes))
    if shapes:
        print(*wrong, f"Pod limits, GPUs and local disks that differ: {len(wrong)}", sep="\n")
    has_failed = bool(wrong)
    for (cloud, kind), errors in sorted(by_kind.items()):
        share = sum(abs(error) <= TOLERANCE for error in errors) / len(errors)
        print(f"{cloud}, {kind} types: {share:.1%} of {len(errors):,} prices are within {TOLERANCE:.0%}")
        has_failed |= kind == "all" and share < 0.9
    return int(has_failed)


if __name__ == "__main__":
    sys.exit(main())
