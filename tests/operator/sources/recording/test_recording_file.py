"""The recording's format: what is written is read, and any other file gets one clear error."""

import random
from dataclasses import replace
from zipfile import ZIP_DEFLATED, ZipFile

import numpy as np
import pytest

from stowplan_autoscaling.inputs.errors import InputError
from stowplan_autoscaling.inputs.formats.sources import input_limit
from stowplan_autoscaling.inputs.spec.recording import Gap
from stowplan_autoscaling.questions.fitting import History, Series, Signal
from stowplan_autoscaling.questions.fitting.lookback.reducing import LongHistory
from stowplan_operator.planning import Inputs
from stowplan_operator.planning.recorder import record
from stowplan_operator.sources.recording import Contents, Days, Usage, anonymized, write_recording
from stowplan_operator.sources.snapshot.writing import SnapshotResult

END, DAY = 1_767_600_000, 86_400
GAP = Gap(code="partial-data", reason="history: thanos.internal warned", remedy="run again")


def history(end, signals):
    series = Series({"pod": "größe\n"}, end - np.array([900.0, 600, 0]), np.array([1 / 3, 0, end + 0.001]))
    steps = {"step": 300, "coarse_step": 600, "rate_window": 360, "scrape_interval": 60}
    found = {signal: [series] for signal in signals}
    return History(start=end - DAY, end=end, **steps, signals=found, warnings=("a text", GAP.text), gaps=(GAP,))


def contents(signals=(Signal.CPU,)):
    histories = [history(END - ago * DAY, signals) for ago in (0, 1, 3)]
    usage = LongHistory(**dict.fromkeys(LongHistory._fields, histories[0].of(Signal.CPU)) | {"owners": histories[0]})
    days = Days(first=END - 5 * DAY, typical=END - DAY, peak=END - 3 * DAY)
    return Contents(
        taken=END,
        objects=[{"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "shop"}}],
        listing=SnapshotResult(forbidden=["poddisruptionbudgets"]),
        histories=histories,
        usage=Usage(lookback=7 * DAY, days=days, history=usage),
    )


def written(path, what):
    with path.open("wb") as file:
        write_recording(what, file)
    return path


@pytest.fixture
def path(tmp_path):
    return written(tmp_path / "day.stowplan", contents())


def read(path):
    return record(Inputs(snapshot=str(path)))


def edit(path, old, new):
    with ZipFile(path) as archive:
        members = {name: archive.read(name) for name in archive.namelist()}
    with ZipFile(path, "w", ZIP_DEFLATED) as archive:
        for name, data in members.items():
            archive.writestr(name, data.replace(old.encode(), new.encode()))


def test_every_signal_day_and_gap_is_read_as_it_was_written(path, tmp_path):
    before = contents(Signal)
    after = read(written(path, before))
    for one, other in zip(before.histories, after.histories, strict=True):
        np.testing.assert_equal(other.signals, one.signals)
        assert replace(other, signals={}) == replace(one, signals={})
    assert written(tmp_path / "again", after).read_bytes() == path.read_bytes()


def test_a_signal_of_a_later_release_is_skipped(path):
    edit(path, '"cpu":', '"gpu_watts": "elsewhere", "cpu":')
    assert list(read(path).histories[0].signals) == [Signal.CPU]


def test_anonymizing_keeps_a_gap_without_the_name_of_the_server():
    shared = anonymized(contents()).histories[0]
    assert [each.code for each in shared.gaps] == [GAP.code]
    assert "thanos" not in repr(shared)


@pytest.mark.parametrize(
    ("old", "new", "message"),
    [
        ("recording/v1", "recording/v2", "recording/v2.*upgrade Stowplan"),
        ('"step": 300', '"step": 0', r"damaged.*windows\[0\].step"),
        (f'"start": {END - DAY}', f'"start": {END}', "1 to 100,000 steps"),
        ("history-0/cpu", "../cpu", "cpu.jsonl is missing"),
        ('"values":[', '"values":[1,', "one time for each value"),
        ('"values":[', '"values":[-', "damaged.*values"),
        ('"kind":"Namespace"', '"kind":1', "has no kind"),
        ('"bearsOn": "Any"', '"bearsOn": 1', "damaged"),
    ],
)
def test_a_newer_or_edited_file_is_refused(path, old, new, message):
    edit(path, old, new)
    with pytest.raises(InputError, match=f"day.stowplan: .*{message}"):
        read(path)


@pytest.mark.parametrize(
    ("data", "message"),
    [(b"", "damaged"), (b"PK\3\4", "not a complete zip"), (b"version https://git-lfs.github.com/spec/v1", "lfs pull")],
)
def test_a_failed_download_is_named(path, data, message):
    path.write_bytes(data)
    with pytest.raises(InputError, match=message):
        read(path)


def test_a_ci_artifact_around_a_recording_is_named(path, tmp_path):
    with ZipFile(tmp_path / "artifact.zip", "w") as archive:
        archive.write(path, path.name)
    with pytest.raises(InputError, match="unpack it"):
        read(tmp_path / "artifact.zip")


def test_the_size_limit_is_on_the_unpacked_bytes(path):
    with input_limit(50_000):
        read(path)
        edit(path, '"items"', " " * 50_000 + '"items"')
        with pytest.raises(InputError, match=r"larger than 50,000 bytes unpacked.*--max-input"):
            read(path)


def test_a_flipped_bit_is_an_error_or_changes_nothing(path, tmp_path):
    whole, rng = path.read_bytes(), random.Random(0)
    for _ in range(150):
        data = bytearray(whole)
        data[rng.randrange(len(data))] ^= 1 << rng.randrange(8)
        path.write_bytes(data)
        try:
            found = read(path)
        except InputError:
            continue
        assert written(tmp_path / "again", found).read_bytes() == whole
