"""Adding a finalizer to an object in the API server's protobuf encoding, without decoding the object.

JSON cannot do that for every object: the server compacts embedded raw JSON, such as the opaque parameters of a resource
claim, and then refuses the result as a change of an immutable spec. In protobuf, a field that is appended to a message
is merged into it, and all other bytes stay as they are.
"""

from __future__ import annotations

from typing import Final

PROTOBUF: Final = "application/vnd.kubernetes.protobuf"

_MAGIC: Final = b"k8s\x00"
_RAW, _METADATA, _FINALIZERS = 2, 1, 14
"""Field numbers in runtime.Unknown, in any object, and in ObjectMeta."""


def with_finalizer(body: bytes, finalizer: str) -> bytes:
    """The encoded object with one more finalizer. Raises ValueError if the body is no such object."""
    if not body.startswith(_MAGIC):
        raise ValueError("the answer is not protobuf")
    result, at = _MAGIC, len(_MAGIC)
    while at < len(body):  # every field of the envelope has a length
        tag, at = _varint_at(body, at)
        size, at = _varint_at(body, at)
        content, at = body[at : at + size], at + size
        if tag >> 3 == _RAW:
            content += _field(_METADATA, _field(_FINALIZERS, finalizer.encode()))
        result += _field(tag >> 3, content)
    return result


def _field(number: int, content: bytes) -> bytes:
    head, size = [number << 3 | 2], len(content)
    while size >= 0x80:
        head.append(size & 0x7F | 0x80)
        size >>= 7
    return bytes([*head, size]) + content


def _varint_at(body: bytes, start: int) -> tuple[int, int]:
    value = 0
    for count, byte in enumerate(body[start : start + 10]):
        value |= (byte & 0x7F) << 7 * count
        if byte < 0x80:
            return value, start + count + 1
    raise ValueError("the protobuf answer is cut off")
