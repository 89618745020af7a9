"""The notes of a release stay as they were published."""

import hashlib
import re

RELEASED = {
    "0.18.0": "f99eb125a961",
    "0.17.0": "0c5b06c306f7",
    "0.16.0": "e316ea06bf3a",
    "0.15.0": "2603443ce66d",
    "0.14.0": "44ace144d132",
    "0.13.0": "bd36d2f5a972",
    "0.12.0": "cad555a12d72",
    "0.11.0": "a2ca5ec90bfc",
    "0.10.0": "122ac19aa4f6",
    "0.9.0": "36f006474e02",
    "0.8.0": "c59f7f6cf23d",
    "0.7.0": "1b850ccd0b59",
    "0.6.0": "dbf27e31d3ed",
    "0.5.0": "d2555d8056d4",
    "0.4.0": "45b3209c426f",
    "0.3.0": "8d51a67a123c",
    "0.2.0": "2b6fd47a636f",
    "0.1.0": "24239bc9ac9c",
}
"""The digest of each released section. Add one after a release, and change one only to correct or shorten its notes."""


def digests(changelog):
    """Return the digest of each version's section, without the addresses of its links, since pages move."""
    sections = re.split(r"^## ", re.sub(r"\]\([^)]*\)", "]", changelog), flags=re.MULTILINE)[1:]
    return {section.split()[0]: hashlib.sha256(section.strip().encode()).hexdigest()[:12] for section in sections}


def test_released_sections_do_not_change(repository):
    found = digests((repository / "CHANGELOG.md").read_text(encoding="utf-8"))
    assert {version: found[version] for version in RELEASED} == RELEASED


def test_every_section_below_the_newest_version_has_a_digest(repository):
    versions = list(digests((repository / "CHANGELOG.md").read_text(encoding="utf-8")))
    assert set(versions[1:]) <= set(RELEASED)


def test_a_pasted_note_changes_a_digest_and_a_moved_page_does_not():
    published = "## 0.1.0 (2026-01-01)\n\n- See [the rules](docs/rules.md).\n"
    assert digests(published.replace("docs/", "docs/reference/")) == digests(published)
    assert digests(published + "- A note of a later release.\n") != digests(published)
