"""Text encodings of input files: UTF-8, and UTF-16 or UTF-32 as PowerShell's `>` and Excel write them."""

from __future__ import annotations

import codecs
import re
from typing import Final

from stowplan_autoscaling.inputs.errors import InputError

_BYTE_ORDER_MARKS: Final = (
    (codecs.BOM_UTF32_LE, "utf-32"),  # before UTF-16, whose mark it starts with
    (codecs.BOM_UTF32_BE, "utf-32"),
    (codecs.BOM_UTF16_LE, "utf-16"),
    (codecs.BOM_UTF16_BE, "utf-16"),
)
_SPREADSHEETS: Final = (".xlsx", ".xlsm", ".ods")
"""These are zip archives too, and nobody should unpack them."""
_ARCHIVES: Final = {
    "a tar archive": rb"(?s:.{257})ustar(\x00|  \x00)",
    "a zip archive": rb"PK\x03\x04|PK\x05\x06",
    "a 7z archive": rb"7z\xbc\xaf\x27\x1c",
    "a RAR archive": rb"Rar!\x1a\x07",
    "compressed with bzip2": rb"BZh[1-9]1AY&SY",
    "compressed with xz": rb"\xfd7zXZ\x00",
    "compressed with zstd": rb"\x28\xb5\x2f\xfd",
    "compressed with lz4": rb"\x04\x22\x4d\x18",
    "compressed with gzip twice": rb"\x1f\x8b",
}


def wide_encoding(start: bytes) -> str:
    """The codec of a file that starts with these bytes if it is UTF-16 or UTF-32, else the empty string."""
    for mark, codec in _BYTE_ORDER_MARKS:
        if start.startswith(mark):
            return codec
    # Without a mark: ASCII characters in which every second byte is zero.
    even, odd = start[0:16:2], start[1:16:2]
    for text, zeros, codec in ((even, odd, "utf-16-le"), (odd, even, "utf-16-be")):
        if len(zeros) >= 2 and not any(zeros) and all(byte in b"\t\n\r" or 32 <= byte < 127 for byte in text):
            return codec
    return ""


def to_utf8(data: bytes, source: str) -> bytes:
    """The bytes as UTF-8 without a byte order mark. Raises InputError for broken UTF-16 or UTF-32."""
    if codec := wide_encoding(data):
        try:
            data = data.decode(codec).encode()
        except UnicodeDecodeError as error:
            raise broken_encoding(source, error) from None
    return data.removeprefix(codecs.BOM_UTF8)


def refuse_archive(start: bytes, source: str) -> None:
    """Raise InputError if the bytes, after one layer of gzip, begin an archive such as a support bundle."""
    if source.lower().endswith(_SPREADSHEETS):
        return
    for description, signature in _ARCHIVES.items():
        if re.match(signature, start):
            raise InputError(source, "", "", f"is {description}: unpack it, and name the file or folder that it holds")


def refuse_spreadsheet(start: bytes, source: str) -> None:
    """Raises InputError for a file that starts like .xlsx, .ods or .xls."""
    if start.startswith((b"PK\x03\x04", b"\xd0\xcf\x11\xe0")):
        raise InputError(source, "", "", "is a spreadsheet or a zip archive: export the sheet as CSV")


def broken_encoding(source: str, error: UnicodeDecodeError) -> InputError:
    """The error for a file that starts as UTF-16 or UTF-32 and does not continue so."""
    name = error.encoding[:6].upper()
    return InputError(source, "", "", f"starts as {name} but is not valid {name} ({error.reason}): save it as UTF-8")
