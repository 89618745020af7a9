"""Judge a change at the usual peak of two weeks. docs/reference/rules/verdicts.md has the rules."""
