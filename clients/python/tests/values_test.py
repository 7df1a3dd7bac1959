# SPDX-License-Identifier: Apache-2.0
"""Tests that no key or value changes on its way, and that no repr shows a secret."""
import array
import ctypes
import decimal
import enum
import fractions

import pytest

import firn


class Point(ctypes.Structure):
    _fields_ = [("Owner", ctypes.c_int32), ("zw", ctypes.c_float)]


class Labelled(ctypes.Structure):
    _fields_ = [("number", ctypes.c_int32), ("label", ctypes.c_char_p)]


class Time(bytearray):
    """Like numpy.datetime64, it is a single item that exports an array of bytes."""
    ndim = 0


class Masked(array.array):
    """Like numpy.ma.MaskedArray, it exports its numbers without its mask."""
    filled = array.array.tolist

    def __new__(cls, mask):
        masked = super().__new__(cls, "d", range(len(mask)))
        masked.mask = bytes(mask)
        return masked


OBJECTS = (ctypes.py_object * 2)("tea", "cake")
REFUSED = [(OBJECTS, "addresses"), (memoryview(OBJECTS), "addresses"), (Labelled(), "addresses"),
           (ctypes.c_char_p(b"tea"), "addresses"), ((ctypes.c_wchar_p * 1)("tea"), "addresses"),
           (ctypes.pointer(Point()), "addresses"), (ctypes.c_int64(18), "single number"),
           (ctypes.c_uint8(1), "single number"), (memoryview(b"1").cast("B", []), "single number"),
           (Time(8), "single number"), (array.array("w", "tea"), "not UTF-8"),
           (Masked([False, True]), "masked items")]


@pytest.fixture(name="database")
def open_in_memory():
    with firn.open("db", in_memory=True) as database:
        yield database


@pytest.mark.parametrize("buffer, reason", REFUSED)
def test_a_buffer_whose_bytes_are_not_its_data_is_refused(buffer, reason, database):
    with firn.SyncClient("127.0.0.1:1") as client:  # It refuses before it connects.
        for call in (lambda: database.put("k", buffer), lambda: database.put(buffer, "v"),
                     lambda: database.update(k=buffer), lambda: database.get(buffer),
                     lambda: database.multi_get([buffer]), lambda: database.scan(prefix=buffer),
                     lambda: database.keys(buffer), lambda: database.keyspace(buffer),
                     lambda: database.batch().append("k", buffer),
                     lambda: database.transaction().put("k", buffer),
                     lambda: database.bulk_load().put("k", buffer),
                     lambda: client.Put(key="k", value=buffer)):
            with pytest.raises(TypeError, match=reason):
                call()
    assert not database and not database.keyspaces()


@pytest.mark.parametrize("buffer", [
    array.array("f", [1, 2]), memoryview(array.array("q", range(6)))[::2], memoryview(b"abcd")[::-1],
    memoryview(b"abcd").cast("B", [2, 2]), Point(1, 2), (Point * 2)(), ctypes.create_string_buffer(b"tea"),
    Masked([False, False])])
def test_an_array_or_a_record_is_stored_as_its_bytes(buffer, database):
    database[buffer] = buffer
    assert database == {bytes(buffer): bytes(buffer)} and buffer in database.keys()


@pytest.mark.parametrize("number", [1.5, decimal.Decimal("19.99"), fractions.Fraction(1, 2)])
def test_add_cuts_off_no_fraction(number, database):
    for target in database, database.batch(), database.transaction():
        with pytest.raises(TypeError):
            target.add("k", number)


def test_any_integer_is_a_part_of_a_tuple_key_or_a_number_to_add(database):
    class Seven:
        def __index__(self):
            return 7

    assert firn.tuple_key(Seven(), enum.IntEnum("Size", "SMALL").SMALL) == firn.tuple_key(7, 1)
    database.add("k", Seven())
    assert database["k"] == b"7"


def test_no_repr_of_a_client_shows_a_secret():
    pem = "-----BEGIN PRIVATE KEY-----\nsecret"
    for options in (firn.Options(token="secret"), firn.Options(user="ann", password="secret"),
                    firn.Options(tls=firn.Tls(certificate=pem, key=pem))):
        assert "secret" not in repr(options)


def test_a_wrong_call_for_a_copy_quotes_no_key(database):
    for copy in database.backup, database.checkpoint:
        with pytest.raises(TypeError, match="incompatible") as refusal:
            copy("folder", archive_key=b"secret")
        assert "secret" not in repr(refusal.value)
