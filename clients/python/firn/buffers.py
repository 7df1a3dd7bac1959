# SPDX-License-Identifier: Apache-2.0
"""Decides which buffers can be a key, a value or a name, for the engine and the cluster's client.

The bytes of a buffer must be its data. NumPy and ctypes also export buffers of memory addresses,
of single numbers in the machine's byte order, and of text in UTF-32. The buffer of a masked array
has arbitrary numbers in place of the missing ones.
"""
import functools
import re
from collections.abc import Buffer

# PEP 3118 defines the formats. "Z" is a pointer in ctypes, unless it begins a complex number.
_FIELD_NAME = re.compile(r":[^:]*:")
_ADDRESS = re.compile(r"[OPzX&]|Z(?![efdg])")
_WIDE_CHARACTER = re.compile(r"[uw]")


@functools.lru_cache
def _problem_of(item_format: str, is_single: bool) -> str | None:
    codes = _FIELD_NAME.sub("", item_format)
    if _ADDRESS.search(codes):
        return "holds the addresses of objects, and not their data: serialize it, as with json.dumps"
    if codes.startswith("T{"):  # The program has chosen the layout of a record.
        return None
    if _WIDE_CHARACTER.search(codes):
        return "holds text that is not UTF-8: pass a str"
    if is_single and not codes.endswith(("s", "c")):
        return "is a single number: convert it with str, firn.tuple_key or struct.pack"
    return None


def _problem_with_mask(buffer: Buffer) -> str | None:
    mask = getattr(buffer, "mask", None) if hasattr(type(buffer), "filled") else None
    if isinstance(mask, Buffer) and any(memoryview(mask).tobytes()):
        return "has masked items, which would be stored as numbers: pass the result of its filled()"
    return None


def bytes_of_buffer(buffer: Buffer) -> bytes:
    """Copies the items in row-major order. Raises TypeError if their bytes are not their data."""
    with memoryview(buffer) as view:
        # A single time of NumPy exports an array of eight bytes.
        is_single = getattr(buffer, "ndim", view.ndim) == 0
        if problem := _problem_of(view.format, is_single) or _problem_with_mask(buffer):
            raise TypeError("keys, values and names must be bytes, str or an array of numbers, but "
                            f"this '{type(buffer).__name__}' object {problem}")
        return view.tobytes()
