# SPDX-License-Identifier: Apache-2.0
"""Damages a node's file in place. Trailing zeros are preallocated space, and are left alone."""
import shutil


def flip(path):
    content = bytearray(path.read_bytes())
    content[len(content.rstrip(b"\0")) * 2 // 3] ^= 1
    with path.open("r+b") as file:
        file.write(content)


def truncate(path):
    with path.open("r+b") as file:
        file.truncate(len(file.read().rstrip(b"\0")) // 2)


def delete(path):
    shutil.rmtree(path) if path.is_dir() else path.unlink()
