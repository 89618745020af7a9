"""Compare the built-in rates with a catalog's prices, and print the families that are over 10% off.

The file is a catalog in USD that --catalog reads, or a CSV file with the columns region, name and price.
The exit code is 1 unless nine in ten prices of each cloud are within 10%.
"""

import argparse
import csv
import re
import sys
from collections import defaultdict
from statistics import median

from stowplan_autoscaling.inputs.errors import FieldError, InputError
from stowplan_autoscaling.loading.manifests import Files
from stowplan_autoscaling.loading.pools.catalogs import catalog_of
from stowplan_autoscaling.prices.generic import estimated_price
from stowplan_autoscaling.prices.rates import cloud_rates, family_of_type
from stowplan_autoscaling.spec.simulation import SimulationSpec

TOLERANCE = 0.1
BURSTABLE = re.compile(r"t\d[a-z]?\.|e2-\*|Standard_B")


def read_prices(path, region):
    """Return the region, name and price of each type that has a price."""
    lines = Files("").read(path)[0].decode(errors="replace").splitlines()
    if lines and {"region", "name", "price"} <= set(lines[0].split(",")):
        rows = (row for row in csv.DictReader(lines) if row["price"] and region in {"", row["region"]})
        return [(row["region"], row["name"], float(row["price"])) for row in rows]
    spec = SimulationSpec.model_validate({"duration": "1h", "instanceTypesFile": path, "provider": {"region": region}})
    return [(region, shape.name, shape.price) for shape in catalog_of(spec, Files(""), ()).hardware.values()]


def main(words=None):
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("catalog")
    parser.add_argument("--region", default="", help="of the catalog's prices; default: the cloud's usual US region")
    arguments = parser.parse_args(words)
    try:
        prices = read_prices(arguments.catalog, arguments.region)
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
    if not by_kind:
        parser.error(f"{arguments.catalog} has no price for any type of the table")
    for pattern, regions in sorted(by_family.items()):
        medians = {region: median(errors) for region, errors in regions.items()}
        if off := [f"{error:+.0%} in {region}" for region, error in medians.items() if abs(error) > TOLERANCE]:
            print(f"{pattern}: {', '.join(off)}")
    has_failed = False
    for (cloud, kind), errors in sorted(by_kind.items()):
        share = sum(abs(error) <= TOLERANCE for error in errors) / len(errors)
        print(f"{cloud}, {kind} types: {share:.1%} of {len(errors):,} prices are within {TOLERANCE:.0%}")
        has_failed |= kind == "all" and share < 0.9
    return int(has_failed)


if __name__ == "__main__":
    sys.exit(main())
