"""Workers that start at once, for tests that need many real processes."""

from multiprocessing import get_context

from stowplan_autoscaling.runs.executors import worker


def fork_workers(monkeypatch):
    """Fork each worker from a server that has imported Stowplan, which takes a new process about a second.

    A worker is still a process of its own, with its pipe and its signals. But it has the environment, the output and
    the hash seed of the server, which stays until pytest ends. A test of those needs the product's own workers.
    """
    context = get_context("forkserver")
    context.set_forkserver_preload([worker.__name__])
    monkeypatch.setattr(worker, "get_context", lambda _: context)
