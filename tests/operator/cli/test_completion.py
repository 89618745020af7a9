"""What the shell is told when a user presses Tab."""

import pytest

from support.commands import invoke


@pytest.mark.parametrize(
    ("typed", "offered"),
    [
        ("plan -f cha", "file,cha"),
        ("drill --snapshot cha", "file,cha"),
        ("tune --merge-into cha", "file,cha"),
        ("profile diff cha", "file,cha"),
        ("plan --fail-on harm,not-e", "plain,harm,not-evaluated"),
        ("drill upg", "plain,upgrade"),
        ("plan --namespace cha", ""),
    ],
)
def test_completion(typed, offered):
    words = {"COMP_WORDS": f"stowplan {typed}", "COMP_CWORD": str(len(typed.split()))}
    assert invoke(env={"_STOWPLAN_COMPLETE": "bash_complete", **words}).stdout.strip() == offered
