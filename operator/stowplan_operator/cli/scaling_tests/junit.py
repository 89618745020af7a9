"""The cases of a run as JUnit XML, in the form that CI systems read."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from typing import Final
from xml.etree.ElementTree import Element, SubElement, indent, tostring

from stowplan_autoscaling.base.text.one_line import one_line

from .running import Case, Status

_TAGS: Final = {Status.FAILED: "failure", Status.ERROR: "error", Status.SKIPPED: "skipped"}


def junit_xml(name: str, cases: Sequence[Case], seconds: float, notes: Sequence[str] = ()) -> bytes:
    """One suite; a case's class is its step. Characters that XML cannot hold are escaped as in the terminal."""
    counts = Counter(case.status for case in cases)
    totals = {
        "name": name,
        "tests": str(len(cases)),
        "failures": str(counts[Status.FAILED]),
        "errors": str(counts[Status.ERROR]),
        "skipped": str(counts[Status.SKIPPED]),
        "time": f"{seconds:.3f}",
    }
    root = Element("testsuites", totals)
    suite = SubElement(root, "testsuite", totals)
    for case in cases:
        names = {"classname": one_line(f"{name}.{case.step}"), "name": one_line(case.name)}
        element = SubElement(suite, "testcase", names, time=f"{case.seconds:.3f}")
        if case.status in _TAGS:
            SubElement(element, _TAGS[case.status], message=one_line(case.message)).text = one_line(case.message)
        if case.values:
            SubElement(element, "system-out").text = case.values
    if notes:
        SubElement(suite, "system-out").text = "\n".join(map(one_line, notes))
    indent(root)
    document: bytes = tostring(root, encoding="utf-8", xml_declaration=True)
    return document + b"\n"
