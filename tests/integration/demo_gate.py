"""The step of `make demo-cluster` in which a gate passes one profile and refuses the next."""

from integration.simulation_bench import PATIENCE


def wait_for_run(operator, status, is_done, what):
    """Wait for as long as the status of a run keeps changing. Raises ProcessError."""
    while not is_done():
        seen = status()
        operator.until(lambda seen=seen: is_done() or status() != seen, what, PATIENCE)


def show_gate(kubectl, show, operator, example):
    """`show` runs kubectl and prints it. Raises KubectlError, ProcessError."""

    def gate():
        return kubectl.get("sprof", "packer").get("status", {}).get("gate")

    def explain(type):
        def condition():
            found = kubectl.get("sprof", "packer").get("status", {}).get("conditions", ())
            return next((each for each in found if each["type"] == type and each["status"] == "True"), None)

        wait_for_run(operator, gate, lambda: condition() is not None, f"the profile packer is {type}")
        columns = "NAME:.metadata.name,GENERATION:.metadata.generation,RUNNING:.status.lastGood.generation"
        show(kubectl, "get", "sprof", "packer", f"--output=custom-columns={columns},GATE:.status.gate.verdict")
        print(f"{type}: {condition()['message']}")

    print("\n== A gate: each generation of a profile is simulated before it becomes Active ==")
    show(kubectl, "apply", "--filename", str(example))
    explain("Ready")
    print("\n== A valid edit that spreads pods, and so would cost more ==")
    show(kubectl, "apply", "--filename", str(example / "refused"))
    explain("Degraded")
