# SPDX-License-Identifier: Apache-2.0
"""Damages a node's file in place. Trailing zeros are preallocated space, and are left alone."""
import shutil
import struct

# docs/internals/format/wal.md
FIRST_RECORD = 4096
RECORD_HEADER = struct.Struct("<8xI11xB")  # The length and the kind.
MARKER = 2


def synced_writes(segment):
    """Returns, for each sync in the content of a Raft log segment, the offsets of its records. Damage
    to the rest need not be noticed: it is padding, or was never acknowledged."""
    writes, records, at = [], [], FIRST_RECORD
    while at + RECORD_HEADER.size <= len(segment):
        length, kind = RECORD_HEADER.unpack_from(segment, at)
        end = at + RECORD_HEADER.size + length
        if not kind:
            break
        if kind != MARKER:
            records.append(range(at, end))
        elif records:
            writes.append(records)
            records = []
        at = end + -end % 8
    return writes


def flip(path):
    content = bytearray(path.read_bytes())
    if path.suffix == ".wal" and (writes := synced_writes(content)):
        record = writes[len(writes) * 2 // 3][0]
        at = record[len(record) * 2 // 3]
    else:  # Zeros may be padding, which no checksum covers.
        last_third = content[len(content.rstrip(b"\0")) * 2 // 3:]
        at = len(content) - len(last_third.lstrip(b"\0"))
    content[at] ^= 1
    with path.open("r+b") as file:
        file.write(content)


def truncate(path):
    with path.open("r+b") as file:
        file.truncate(len(file.read().rstrip(b"\0")) // 2)


def delete(path):
    shutil.rmtree(path) if path.is_dir() else path.unlink()
