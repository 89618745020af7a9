"""Workers that start at once, for tests that need many real processes."""

from multiprocessing import get_context

from stowplan_autoscaling.questions.runs.executors import forking, worker


def fork_workers(monkeypatch):
    """Where a worker would be a fresh process, as beside another test's thread, fork it from a server with the imports.

    A worker is still a process of its own, with its pipe and its signals. But it has the environment, the output and
    the hash seed of the server, which stays until pytest ends. A test of those needs the product's own workers.
    """
    if forking.is_safe_to_fork():
        return
    context = get_context("forkserver")
    context.set_forkserver_preload([worker.__name__])
    monkeypatch.setattr(forking, "CAN_FORK", False)
    monkeypatch.setattr(worker, "get_context", lambda _: context)
