"""The step of `make demo-cluster` in which a gate passes one profile and refuses the next."""

GATE = "examples/gate"


def show_gate(kubectl, show, repository):
    """`show` runs kubectl and prints it. Raises KubectlError."""
    print("\n== A gate: each generation of a profile is simulated before it becomes Active ==")
    show(kubectl, "apply", "--filename", str(repository / GATE))
    show(kubectl, "wait", "--for=condition=Ready", "sprof/packer", "--timeout=55s")
    print("\n== A valid edit that spreads pods, and so would cost more ==")
    show(kubectl, "apply", "--filename", str(repository / GATE / "refused"))
    show(kubectl, "wait", "--for=jsonpath={.status.gate.verdict}=Failed", "sprof/packer", "--timeout=55s")
    print("$ kubectl describe sprof packer    # the condition Degraded")
    (degraded,) = (
        each for each in kubectl.get("sprof", "packer")["status"]["conditions"] if each["type"] == "Degraded"
    )
    print(degraded["message"])
