# SPDX-License-Identifier: Apache-2.0
"""The dict-like views that keys(), items() and values() return, over all keys or a range.

A view reflects the database at the time it is read. These methods used to return iterators, so for
compatibility, calling next() on a view turns it into one.
"""
import collections.abc
import typing

if typing.TYPE_CHECKING:
    from firn._engine import Reader, Scan

Text = bytes | bytearray | memoryview | str


def _bytes_of(text: typing.Any) -> bytes | None:
    if isinstance(text, str):
        return text.encode("utf-8", "surrogatepass")
    return bytes(text) if isinstance(text, (bytes, bytearray, memoryview)) else None


class _View:
    """A range of keys, whose entries a subclass reads."""
    _method = "scan"

    def __init__(self, reader: "Reader", lower: Text | None = None, upper: Text | None = None,
                 prefix: Text | None = None, reverse: bool = False) -> None:
        self._mapping = reader
        self._range = (lower, upper)
        self._prefix = prefix
        self._reverse = reverse
        self._iterator: "Scan[typing.Any] | None" = None

    def _read(self, reverse: bool) -> "Scan[typing.Any]":
        return getattr(self._mapping, self._method)(*self._range, prefix=self._prefix,
                                                    reverse=reverse)

    def _in_range(self, key: bytes) -> bool:
        lower, upper = map(_bytes_of, self._range)
        return ((lower is None or lower <= key) and (upper is None or key < upper)
                and key.startswith(_bytes_of(self._prefix) or b""))

    def _value(self, key: typing.Any) -> bytes | None:
        """Returns None if the key is not in the view, whatever its type."""
        text = _bytes_of(key)
        return None if text is None or not self._in_range(text) else self._mapping.get(text)

    def __len__(self) -> int:
        return self._mapping._count(*self._range, self._prefix)  # pylint: disable=protected-access

    def __iter__(self) -> "Scan[typing.Any]":
        return self._read(self._reverse) if self._iterator is None else self._iterator

    def __reversed__(self) -> "Scan[typing.Any]":
        return self._read(not self._reverse)

    def __next__(self) -> typing.Any:
        if self._iterator is None:
            self._iterator = self._read(self._reverse)
        return next(self._iterator)


class Keys(_View, collections.abc.KeysView):
    _method = "_scan_keys"

    def __contains__(self, key: object) -> bool:
        return self._value(key) is not None


class Items(_View, collections.abc.ItemsView):
    def __contains__(self, item: object) -> bool:
        if not isinstance(item, tuple) or len(item) != 2:
            return False
        value = self._value(item[0])
        return value is not None and value == _bytes_of(item[1])


class Values(_View, collections.abc.ValuesView):
    _method = "_scan_values"

    def __contains__(self, value: object) -> bool:
        text = _bytes_of(value)
        return any(text == each for each in self._read(False))


def are_equal(reader: "Reader", other: object) -> bool:
    """Like Mapping.__eq__, but without copying all entries into memory."""
    if reader is other:
        return True
    if not isinstance(other, collections.abc.Mapping):
        return NotImplemented
    count = 0
    for key, value in reader.scan():
        if other.get(key) != value:
            return False
        count += 1
    return count == len(other)
