# SPDX-License-Identifier: Apache-2.0
"""The dict-like views that keys(), items() and values() return, over all keys or a range.

A view reflects the database at the time it is read.
"""
import collections.abc
import typing

from firn.buffers import bytes_of_buffer

# The cluster client needs no engine. Only the stub's Scan is generic, so its uses are quoted.
lazy from firn._engine import Reader, Scan

Text = bytes | bytearray | memoryview | str


def _bytes_of(text: object) -> bytes | None:
    if isinstance(text, bytes):
        return text
    if isinstance(text, str):
        return text.encode("utf-8", "surrogatepass")
    return bytes_of_buffer(text) if isinstance(text, collections.abc.Buffer) else None


def _frozen(bound: Text | None) -> Text | None:
    """Copies a buffer, which the caller may reuse before the view is read."""
    return bound if bound is None or isinstance(bound, (str, bytes)) else bytes_of_buffer(bound)


class _View[Item]:
    """A range of keys, whose entries a subclass reads."""
    _method = "scan"

    def __init__(self, reader: Reader, lower: Text | None = None, upper: Text | None = None,
                 prefix: Text | None = None, reverse: bool = False) -> None:
        self._mapping = reader
        self._range = (_frozen(lower), _frozen(upper))
        self._prefix = _frozen(prefix)
        self._reverse = reverse

    def _read(self, reverse: bool) -> "Scan[Item]":
        read: "collections.abc.Callable[..., Scan[Item]]" = getattr(self._mapping, self._method)
        return read(*self._range, prefix=self._prefix, reverse=reverse)

    def _in_range(self, key: bytes) -> bool:
        lower, upper = map(_bytes_of, self._range)
        return ((lower is None or lower <= key) and (upper is None or key < upper)
                and key.startswith(_bytes_of(self._prefix) or b""))

    def _key(self, key: object) -> bytes | None:
        """Returns None if the key is outside the view's range, whatever its type."""
        text = _bytes_of(key)
        return text if text is not None and self._in_range(text) else None

    def __len__(self) -> int:
        return self._mapping._count(*self._range, self._prefix)  # pylint: disable=protected-access

    def __iter__(self) -> "Scan[Item]":
        return self._read(self._reverse)

    def __reversed__(self) -> "Scan[Item]":
        return self._read(not self._reverse)


class Keys(_View[bytes], collections.abc.KeysView[bytes]):
    """The view of keys that `Reader.keys` returns. It reads the database each time that you use
    it."""
    _method = "_scan_keys"

    def __contains__(self, key: object) -> bool:
        text = self._key(key)
        return text is not None and text in self._mapping


class Items(_View[tuple[bytes, bytes]], collections.abc.ItemsView[bytes, bytes]):
    """The view of `(key, value)` pairs that `Reader.items` returns. It reads the database each time
    that you use it."""
    def __contains__(self, item: object) -> bool:
        if not isinstance(item, tuple) or len(item) != 2:
            return False
        key = self._key(item[0])
        value = None if key is None else self._mapping.get(key)
        return value is not None and value == _bytes_of(item[1])


class Values(_View[bytes], collections.abc.ValuesView[bytes]):
    """The view of values that `Reader.values` returns. It reads the database each time that you use
    it."""
    _method = "_scan_values"

    def __contains__(self, value: object) -> bool:
        text = _bytes_of(value)
        return any(text == each for each in self._read(False))


def are_equal(reader: Reader, other: object) -> bool:
    """Like Mapping.__eq__, but without copying all entries into memory."""
    if reader is other:
        return True
    if not isinstance(other, collections.abc.Mapping):
        return typing.cast(bool, NotImplemented)  # As __eq__ is declared.
    count = 0
    for key, value in reader.scan():
        if other.get(key) != value:
            return False
        count += 1
    return count == len(other)
