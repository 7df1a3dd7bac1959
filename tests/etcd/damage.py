# SPDX-License-Identifier: Apache-2.0
"""Damages etcd's files as disks do, in the places that are in use."""
import pathlib
import random
import struct
from collections.abc import Iterator

SECTOR = 512
HEAD = ELEMENT = 16


def _used_bytes(db: bytes, start: int, page_bytes: int) -> Iterator[range]:
    """Yields the used part of the page at `start`, and of every page below it."""
    kind, count = struct.unpack_from("<HH", db, start + 8)
    end = start + HEAD
    for at in range(start + HEAD, start + HEAD + count * ELEMENT, ELEMENT):
        if kind == 1:
            offset, key, child = struct.unpack_from("<IIQ", db, at)
            end = at + offset + key
        else:
            is_bucket, offset, key, value = struct.unpack_from("<IIII", db, at)
            child = is_bucket and struct.unpack_from("<Q", db, at + offset + key)[0]
            end = at + offset + key + value
        if child:
            yield from _used_bytes(db, child * page_bytes, page_bytes)
    yield range(start, end)


def damage_a_file(member: pathlib.Path, rng: random.Random) -> str:
    """Returns what it did to the database or the WAL."""
    in_wal = rng.random() < 0.15
    path = max(member.glob("wal/*.wal")) if in_wal else member / "snap/db"
    with path.open("r+b") as file:
        content = file.read(8 << 20)
        if in_wal:
            places = [range(len(content.rstrip(b"\0")))]
        else:
            [page_bytes] = struct.unpack_from("<I", content, 24)
            meta = max((0, page_bytes), key=lambda at: struct.unpack_from("<Q", content, at + 64))
            [root] = struct.unpack_from("<Q", content, meta + 32)
            places = list(_used_bytes(content, root * page_bytes, page_bytes))
            # The root holds the small buckets.
            places += [places[-1]] * (len(places) // 3) + [range(80), range(page_bytes, page_bytes + 80)]
        place, other = rng.choice(places), rng.choice(places)
        at, early = rng.choice(place), rng.choice(place[:HEAD + 2 * ELEMENT])
        sector = at - at % SECTOR
        what, offset, data = rng.choice([
            *[("a flipped bit", each, bytes([content[each] ^ 1 << rng.randrange(8)]))
              for each in (at, at, early)],
            ("a zeroed sector", sector, bytes(SECTOR)),
            ("a sector of noise", sector, rng.randbytes(SECTOR)),
            ("another page", place.start, content[other.start:other.stop]),
            ("an earlier use of the page", place.start + 8, content[other.start + 8:other.stop]),
            ("the end", sector, None)])
        file.seek(offset)
        if data is None:
            file.truncate()
        else:
            file.write(data)
    return f"{what} at {offset} of {path.name}, after {content[max(0, offset - 24):offset]!r}"
