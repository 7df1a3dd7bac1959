# SPDX-License-Identifier: Apache-2.0
"""Order-preserving composite keys, compatible with firn/tuple_key.h:

    database[firn.tuple_key("order", customer, -3.5)] = "…"
    for key, value in database.scan(*firn.tuple_range("order", customer)):
        _, _, price = firn.parse_tuple_key(key)

The encoding is FoundationDB's tuple layer. None sorts first, integers sort before floats, and
numbers of the same type sort by value.
"""
import operator
import struct
import typing

Part = None | bool | int | float | str | bytes

_NULL, _BYTES, _TEXT, _ZERO, _DOUBLE, _FALSE, _TRUE = 0x00, 0x01, 0x02, 0x14, 0x21, 0x26, 0x27
_INTEGER_BYTES_MAX = 8
_ALL_BITS = (1 << 64) - 1
_SIGN = 1 << 63


def _encode(part: Part | typing.SupportsIndex) -> bytes:
    if part is None:
        return bytes([_NULL])
    if isinstance(part, bool):
        return bytes([_TRUE if part else _FALSE])
    if isinstance(part, int):
        size = (part.bit_length() + 7) // 8
        if size > _INTEGER_BYTES_MAX:
            raise ValueError(f"{part} does not fit in 64 bits")
        encoded = part if part >= 0 else part + (1 << 8 * size) - 1
        return bytes([_ZERO + size if part >= 0 else _ZERO - size]) + encoded.to_bytes(size, "big")
    if isinstance(part, float):
        bits = int.from_bytes(struct.pack(">d", part), "big")
        return bytes([_DOUBLE]) + (bits ^ (_ALL_BITS if bits & _SIGN else _SIGN)).to_bytes(8, "big")
    if isinstance(part, str):
        return bytes([_TEXT]) + part.encode().replace(b"\0", b"\0\xff") + b"\0"
    if isinstance(part, bytes):
        return bytes([_BYTES]) + part.replace(b"\0", b"\0\xff") + b"\0"
    if hasattr(part, "__index__"):
        return _encode(operator.index(part))
    raise TypeError(f"a key part must be None, bool, int, float, str or bytes, not {part!r}")


def _decode(key: bytes, at: int) -> tuple[Part, int]:
    """Returns the part that starts at `at`, and its end offset."""
    code, begin = key[at], at + 1
    if code == _NULL:
        return None, begin
    if code in (_FALSE, _TRUE):
        return code == _TRUE, begin
    if abs(code - _ZERO) <= _INTEGER_BYTES_MAX:
        size = abs(code - _ZERO)
        number = int.from_bytes(key[begin:begin + size], "big")
        return number if code >= _ZERO else number - (1 << 8 * size) + 1, begin + size
    if code == _DOUBLE:
        bits = int.from_bytes(key[begin:begin + 8], "big")
        double = (bits ^ (_SIGN if bits & _SIGN else _ALL_BITS)).to_bytes(8, "big")
        return struct.unpack(">d", double)[0], begin + 8
    if code in (_BYTES, _TEXT):
        end = key.index(b"\0", begin)
        while key[end + 1:end + 2] == b"\xff":
            end = key.index(b"\0", end + 2)
        content = key[begin:end].replace(b"\0\xff", b"\0")
        return content if code == _BYTES else content.decode(), end + 1
    raise ValueError(f"malformed tuple key: unknown type code {code:#04x}")


def tuple_key(*parts: Part | typing.SupportsIndex) -> bytes:
    """Encodes the parts as one key that sorts by its parts, as in `tuple_key("order", 7, -3.5)`.

    A part is `None`, a `bool`, an integer such as an `int` or a `numpy.int64`, a `float`, a `str`
    or `bytes`. Numbers of one type sort by their value, and all integers sort before all floats.
    The key has the same bytes in every language.
    """
    return b"".join(map(_encode, parts))


def tuple_range(*parts: Part | typing.SupportsIndex) -> tuple[bytes, bytes]:
    """Returns the lower and upper bound of all tuple keys that begin with these parts, as in
    `database.scan(*tuple_range("order"))`."""
    lower = tuple_key(*parts)
    return lower, lower + b"\xff"


def parse_tuple_key(key: bytes) -> tuple[Part, ...]:
    """Returns the parts of a key that `tuple_key` has encoded. It raises `ValueError` if the key is
    malformed."""
    parts: list[Part] = []
    at = 0
    while at < len(key):
        part, at = _decode(key, at)
        parts.append(part)
    if at > len(key):
        raise ValueError("malformed tuple key: truncated number")
    return tuple(parts)
